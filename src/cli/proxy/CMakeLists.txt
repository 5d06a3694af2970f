conclave_directory(conclave_cli_proxy LIBS conclave_cli_cluster conclave_cli_access conclave_cli_task
  PkgConfig::JANSSON)
set(examples "${PROJECT_SOURCE_DIR}/examples")
file(GLOB embedded "${examples}/proxy/*.yaml" "${examples}/floating-ip/*.yaml" "${examples}/floating-ip/*.sh"
  "${examples}/floating-ip/hooks/*.sh")
set_source_files_properties(examples.c PROPERTIES COMPILE_DEFINITIONS "EXAMPLES_DIR=\"${examples}\""
  OBJECT_DEPENDS "${embedded}")
