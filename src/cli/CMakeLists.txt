# A program with all commands links conclave_commands. Nothing refers to the file of a command (CLI_COMMAND in
# term/usage.h), so the linker would not take it from a static library.
add_library(conclave_commands INTERFACE)
target_link_libraries(conclave_commands INTERFACE conclave_cli)
target_sources(conclave_commands INTERFACE $<TARGET_OBJECTS:conclave_cli>)

# From the bottom up: each directory uses only those before it.
foreach(directory term client output image service operation log backup convert secret site stats volume offsite cluster access proxy setup mesos dev task compose run slurm batch slurm_commands slurm_step)
  add_subdirectory(${directory})
  target_sources(conclave_commands INTERFACE $<TARGET_OBJECTS:conclave_cli_${directory}>)
endforeach()
conclave_directory(conclave_cli LIBS conclave_backup conclave_cli_compose conclave_cli_slurm_step conclave_cli_slurm_commands conclave_cli_batch conclave_cli_run conclave_cli_dev conclave_cli_setup conclave_cli_proxy conclave_cli_mesos conclave_cli_secret conclave_cli_site conclave_cli_stats conclave_cli_operation conclave_cli_volume conclave_cli_convert)
