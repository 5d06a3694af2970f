conclave_test(test_pattern SOURCES test_pattern.c LIBS conclave_pattern)
conclave_test(test_offer_rules SOURCES test_offer_rules.c LIBS conclave_scheduler)
