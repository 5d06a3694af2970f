conclave_fuzzer(fuzz_schedule SOURCES fuzz_schedule.c LIBS conclave_spec)
