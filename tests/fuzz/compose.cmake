conclave_fuzzer(fuzz_compose SOURCES fuzz_compose.c LIBS conclave_compose)
conclave_fuzzer(fuzz_stack SOURCES fuzz_stack.c LIBS conclave_compose)
conclave_fuzzer(fuzz_storage_grants SOURCES fuzz_storage_grants.c LIBS conclave_compose)
conclave_fuzzer(fuzz_templates SOURCES fuzz_templates.c LIBS conclave_compose)
