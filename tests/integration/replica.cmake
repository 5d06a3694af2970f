# The replicated log alone, with the timers that masters have by default.
conclave_test(test_replica SOURCES test_replica.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
conclave_test(test_replica_kill SOURCES test_replica_kill.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
conclave_test(test_replica_directory SOURCES test_replica_directory.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
conclave_test(test_replica_members SOURCES test_replica_members.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
conclave_test(test_replica_hold SOURCES test_replica_hold.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
conclave_test(test_replica_history SOURCES test_replica_history.c LIBS conclave_consensus LABEL integration TIMEOUT 120)
set_tests_properties(test_replica test_replica_kill test_replica_directory test_replica_members test_replica_hold test_replica_history
  PROPERTIES LABELS "integration;timed")
