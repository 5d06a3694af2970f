add_subdirectory(disk)

# The copier is a program of its own, carried inside the binary, so that the agent does not load libarchive.
file(GLOB copier_sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" copier/*.c)
list(REMOVE_ITEM copier_sources copier/main.c)
conclave_library(conclave_copier_core SOURCES ${copier_sources} LIBS conclave_volume_disk conclave_wire PkgConfig::ARCHIVE)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set_source_files_properties(copier/wide_hash.c PROPERTIES COMPILE_OPTIONS -mavx2)
endif()
add_executable(conclave_copier copier/main.c)
target_link_libraries(conclave_copier PRIVATE conclave_copier_core)
target_link_options(conclave_copier PRIVATE -s -Wl,--as-needed)
if(CONCLAVE_ASAN OR CONCLAVE_TSAN)
  target_compile_definitions(conclave_copier PRIVATE CONCLAVE_SANITIZED)
endif()
set_source_files_properties(copier.c PROPERTIES
  COMPILE_DEFINITIONS "COPIER_PATH=\"${CMAKE_CURRENT_BINARY_DIR}/conclave_copier\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/conclave_copier")

conclave_directory(conclave_agent_volumes LIBS conclave_agent_replicas conclave_agent_host conclave_volume_disk conclave_agent_store conclave_backup conclave_net PkgConfig::UV)
add_dependencies(conclave_agent_volumes conclave_copier)
