conclave_fuzzer(fuzz_zookeeper SOURCES fuzz_zookeeper.c LIBS conclave_net)
