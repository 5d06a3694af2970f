conclave_directory(conclave_agent_common LIBS conclave_base)
# The child of host/spawn.c runs this file too, so it takes no sanitizer for the same reason.
set_source_files_properties(crash_point.c PROPERTIES COMPILE_OPTIONS -fno-sanitize=all)
