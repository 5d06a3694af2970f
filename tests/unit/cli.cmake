conclave_test(test_cli_log SOURCES test_cli_log.c ../lib/sim_disk.c ../lib/store_node.c
  LIBS conclave_cli conclave_command_make)
conclave_test(test_cli_incarnation SOURCES test_cli_incarnation.c LIBS conclave_cli conclave_command_make)
conclave_test(test_cli_swap SOURCES test_cli_swap.c LIBS conclave_cli)
target_link_options(test_cli_swap PRIVATE -Wl,--wrap=rename)
conclave_test(test_cli_print SOURCES test_cli_print.c LIBS conclave_cli)
conclave_test(test_cli_shortage SOURCES test_cli_shortage.c LIBS conclave_cli)
conclave_test(test_log_archive SOURCES test_log_archive.c LIBS conclave_cli)
conclave_test(test_cli_doctor SOURCES test_cli_doctor.c LIBS conclave_cli)
