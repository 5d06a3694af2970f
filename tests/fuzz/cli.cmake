conclave_fuzzer(fuzz_cli_files SOURCES fuzz_cli_files.c LIBS conclave_cli)
conclave_fuzzer(fuzz_git_remote SOURCES fuzz_git_remote.c LIBS conclave_cli)
conclave_fuzzer(fuzz_log_archive SOURCES fuzz_log_archive.c LIBS conclave_cli)

conclave_fuzzer(fuzz_access SOURCES fuzz_access.c LIBS conclave_cli)
conclave_fuzzer(fuzz_local_keys SOURCES fuzz_local_keys.c LIBS conclave_spec)
