set(shared drbd_status.c heartbeat.c kernel.c metadata.c resync_rate.c side.c side_actions.c side_checks.c
  side_proof.c side_state.c stuck_io.c) # with the worker and the simulator
conclave_library(conclave_replica_common SOURCES ${shared} LIBS conclave_agent_common conclave_container_request)

# The worker is a program of its own, carried inside the binary, so that the agent never waits for a device.
add_executable(conclave_replicator worker/backing.c worker/device.c worker/drbd.c worker/files.c worker/flushes.c
  worker/fsck.c worker/helper.c worker/link.c worker/main.c worker/tools.c worker/users.c)
target_link_libraries(conclave_replicator PRIVATE conclave_replica_common conclave_prepare_common conclave_volume_disk)
target_link_options(conclave_replicator PRIVATE -s -Wl,--as-needed)
set_source_files_properties(worker_process.c PROPERTIES
  COMPILE_DEFINITIONS "WORKER_PATH=\"${CMAKE_CURRENT_BINARY_DIR}/conclave_replicator\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/conclave_replicator")

conclave_directory(conclave_agent_replicas EXCEPT ${shared}
  LIBS conclave_replica_common conclave_agent_host conclave_volume_disk conclave_agent_store PkgConfig::UV)
add_dependencies(conclave_agent_replicas conclave_replicator)
