conclave_test(test_zone SOURCES test_zone.c LIBS conclave_spec)
conclave_test(test_cron SOURCES test_cron.c LIBS conclave_spec)
