# The shim: a static program of a few hundred KB, carried inside the binary. Sanitizers and coverage cannot be static, so
# it takes none of the project's flags but its warnings.
add_executable(conclave_shim shim_program.c shim.c shim_check.c shim_child.c shim_init.c shim_prepare.c crash_point.c last_line.c spec.c cgroup.c cgroup_base.c descendants.c time_slice.c output_trim.c
  runtime_exec.c shim_nested.c switchboard.c terminal.c
  ../base/buf.c ../base/check.c ../base/clock.c ../base/crc32c.c ../base/err.c ../base/text_file.c sealed.c)
target_compile_features(conclave_shim PRIVATE c_std_11)
target_compile_definitions(conclave_shim PRIVATE _GNU_SOURCE)
target_include_directories(conclave_shim PRIVATE "${PROJECT_SOURCE_DIR}/src")
target_compile_options(conclave_shim PRIVATE -Os -Wall -Wextra -ffunction-sections -fdata-sections -fno-pie)
target_link_options(conclave_shim PRIVATE -static -no-pie -Wl,--gc-sections -s)

conclave_library(conclave_agent_files SOURCES crash_point.c disk_usage.c embedded.c last_line.c sealed.c tree.c LIBS conclave_base)
add_subdirectory(prepare)
add_subdirectory(volumes)

conclave_library(conclave_agent_core SOURCES fence.c health.c launch.c plan.c room.c spec.c status.c supervisor.c launch_key.c updates.c
  nested_frames.c task_check.c workload.c LIBS conclave_agent_files conclave_core conclave_wire)

set_target_properties(conclave_shim PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}")
set_source_files_properties(shim_image.c PROPERTIES
  COMPILE_DEFINITIONS "SHIM_IMAGE_PATH=\"${CMAKE_CURRENT_BINARY_DIR}/conclave_shim\";PREPARER_PATH=\"${CMAKE_CURRENT_BINARY_DIR}/prepare/conclave_preparer\""
  OBJECT_DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/conclave_shim;${CMAKE_CURRENT_BINARY_DIR}/prepare/conclave_preparer")
conclave_library(conclave_shim_lib SOURCES cgroup.c cgroup_base.c cgroup_host.c cgroup_kill.c clone_into.c containment.c descendants.c output_trim.c
  runtime_exec.c shim_nested.c switchboard.c terminal.c
  shim.c shim_check.c shim_child.c shim_image.c shim_init.c shim_prepare.c spawn.c spawn_mounts.c time_slice.c LIBS conclave_agent_core)
add_dependencies(conclave_shim_lib conclave_preparer)
# Its child leaves its stack by exec, never by return. AddressSanitizer would keep the marks of that memory for the next one.
set_source_files_properties(crash_point.c spawn.c spawn_mounts.c PROPERTIES COMPILE_OPTIONS -fno-sanitize=all)
conclave_library(conclave_agent_store SOURCES container_dir.c container_launch.c journal.c removal.c store.c strays.c task_dir.c task_table.c LIBS conclave_agent_core)
conclave_library(conclave_agent_engine
  SOURCES checkups.c command_check.c container_prepare.c disk_limits.c disk_scan.c engine.c holder.c host_watch.c lifecycle.c lost_shim.c recovery.c
  executor_calls.c executor_events.c executor_limits.c executor_tasks.c executors.c
  container_host.c container_order.c network_release.c reporter.c retention.c runner.c systemd_scope.c tasks_scope.c
  LIBS conclave_shim_lib conclave_agent_volumes conclave_agent_store conclave_net PkgConfig::UV)
conclave_library(conclave_agent
  SOURCES agent.c api.c config.c files.c hello.c master_link.c metrics.c names.c orders.c renewal.c search.c
  api_nested.c nested_line.c nested_files.c
  api_executor.c api_legacy.c api_operator.c inventory.c listings.c pace.c permit_cache.c permits.c task_usage.c
  LIBS conclave_agent_engine conclave_operator conclave_dns conclave_net)
