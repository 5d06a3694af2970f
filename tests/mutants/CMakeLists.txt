# The program with planted bugs; see program.c.
add_executable(conclave_mutant "${PROJECT_SOURCE_DIR}/src/main.c" program.c program_product.c program_services.c
  program_year.c)
target_link_libraries(conclave_mutant PRIVATE conclave_commands conclave_replica_mutants)
target_link_options(conclave_mutant PRIVATE
  LINKER:--wrap=fence_judge,--wrap=hello_make,--wrap=replica_read,--wrap=state_admit,--wrap=state_apply
  LINKER:--wrap=replica_clock_agreed,--wrap=replica_clock_follow
  LINKER:--wrap=services_begin_incarnation,--wrap=dns_cache_get,--wrap=spec_read
  LINKER:--wrap=state_follow,--wrap=volume_install,--wrap=apply_service_restart,--wrap=deployment_put_check
  LINKER:--wrap=service_health_of,--wrap=http_reply_text,--wrap=caller_runs,--wrap=interface_remove
  LINKER:--wrap=run_wait,--wrap=order_wish_of,--wrap=backup_worker_start,--wrap=message_event_of
  LINKER:--wrap=masters_health_survives)
set_target_properties(conclave_mutant PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
