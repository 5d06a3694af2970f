conclave_test(test_compose SOURCES test_compose.c LIBS conclave_compose)
conclave_test(test_stack SOURCES test_stack.c LIBS conclave_stack)
