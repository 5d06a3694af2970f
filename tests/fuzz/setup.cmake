conclave_fuzzer(fuzz_setup SOURCES fuzz_setup.c LIBS conclave_net)
conclave_fuzzer(fuzz_instance_data SOURCES fuzz_instance_data.c LIBS conclave_agent)
