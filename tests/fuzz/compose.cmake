conclave_fuzzer(fuzz_compose SOURCES fuzz_compose.c LIBS conclave_compose)
