conclave_directory(conclave_host_step LIBS conclave_base conclave_wire)
set_source_files_properties(runner.c PROPERTIES COMPILE_DEFINITIONS "STEP_SCRIPT=\"${CMAKE_CURRENT_SOURCE_DIR}/step.sh\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/step.sh")
