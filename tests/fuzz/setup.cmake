conclave_fuzzer(fuzz_setup SOURCES fuzz_setup.c LIBS conclave_net)
