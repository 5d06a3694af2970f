# The preparer links this library too, so it must do without conclave_wire (../../prepare/CMakeLists.txt).
conclave_directory(conclave_volume_disk LIBS conclave_agent_common conclave_container_request conclave_resources
  conclave_wire_secrets)
