conclave_test(test_compose SOURCES test_compose.c LIBS conclave_services)
