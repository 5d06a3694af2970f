conclave_directory(conclave_agent_shim EXCEPT program.c LIBS conclave_agent_common)
# The kernel's struct sched_param cannot stand beside that of glibc.
set_source_files_properties(time_slice.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

# The shim: a small static program on musl, carried inside the binary. Sanitizers and coverage cannot be static, so
# it takes none of the project's flags but its warnings.
get_target_property(sources conclave_agent_shim SOURCES)
set(common affinity.c cgroup.c cgroup_base.c cgroup_spares.c crash_point.c descendants.c freezer.c image_user.c last_line.c lease_file.c sealed.c socket_mark.c spec.c)
set(base buf.c check.c clock.c crc32c.c err.c number.c oom_score.c text_file.c)
list(TRANSFORM common PREPEND ../common/)
list(TRANSFORM base PREPEND ../../base/)
add_executable(conclave_shim program.c ${sources} ${common} ${base})
target_compile_features(conclave_shim PRIVATE c_std_23)
target_compile_definitions(conclave_shim PRIVATE _GNU_SOURCE)
target_include_directories(conclave_shim PRIVATE "${PROJECT_SOURCE_DIR}/src")
target_compile_options(conclave_shim PRIVATE -Os -Wall -Wextra -ffunction-sections -fdata-sections ${CONCLAVE_LIKE_AMD64}
  -include "${CMAKE_CURRENT_SOURCE_DIR}/musl_gaps.h")
target_link_options(conclave_shim PRIVATE -Wl,--gc-sections -s)
target_link_libraries(conclave_shim PRIVATE musl)
