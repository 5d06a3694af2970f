conclave_fuzzer(fuzz_dns SOURCES fuzz_dns.c LIBS conclave_dns)
