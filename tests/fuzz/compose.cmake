conclave_fuzzer(fuzz_compose SOURCES fuzz_compose.c LIBS conclave_body)
conclave_fuzzer(fuzz_stack SOURCES fuzz_stack.c LIBS conclave_compose)
