conclave_directory(conclave_cli_slurm LIBS conclave_cli_term conclave_body)
set_source_files_properties(script.c PROPERTIES COMPILE_DEFINITIONS "SLURM_DIR=\"${CMAKE_CURRENT_SOURCE_DIR}\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/wrapper.sh;${CMAKE_CURRENT_SOURCE_DIR}/srun.sh")
