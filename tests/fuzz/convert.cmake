conclave_fuzzer(fuzz_convert SOURCES fuzz_convert.c LIBS conclave_cli)
