conclave_test(test_dns_answers SOURCES test_dns_answers.c LIBS conclave_dns resolv)
conclave_test(test_dns_cache SOURCES test_dns_cache.c LIBS conclave_dns)
