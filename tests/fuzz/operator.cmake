conclave_fuzzer(fuzz_operator SOURCES fuzz_operator.c LIBS conclave_operator)
