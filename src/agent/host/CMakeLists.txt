conclave_directory(conclave_agent_host LIBS conclave_agent_store conclave_agent_shim conclave_volume_disk conclave_net)

set(shim "${PROJECT_BINARY_DIR}/src/agent/shim/conclave_shim")
set(preparer "${PROJECT_BINARY_DIR}/src/agent/prepare/conclave_preparer")
set_source_files_properties(shim_image.c PROPERTIES
  COMPILE_DEFINITIONS "SHIM_IMAGE_PATH=\"${shim}\";PREPARER_PATH=\"${preparer}\"" OBJECT_DEPENDS "${shim};${preparer}")
add_dependencies(conclave_agent_host conclave_shim conclave_preparer)

# Its child leaves its stack by exec, never by return. AddressSanitizer would keep the marks of that memory for the next one.
set_source_files_properties(spawn.c spawn_mounts.c PROPERTIES COMPILE_OPTIONS -fno-sanitize=all)
