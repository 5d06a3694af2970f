conclave_fuzzer(fuzz_marathon SOURCES fuzz_marathon.c LIBS conclave_marathon)
