conclave_test(test_marathon SOURCES test_marathon.c LIBS conclave_marathon)
conclave_test(test_apps SOURCES test_apps.c LIBS conclave_state_world conclave_marathon)
