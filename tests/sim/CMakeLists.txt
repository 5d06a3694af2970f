# The bare simulator: the core, the guard with its test switches, and the store.
conclave_library(conclave_simulator SOURCES sim.c sim_check.c sim_log.c sim_net.c sim_node.c sim_run.c
  ../lib/child_run.c ../lib/event_queue.c ../lib/sim_disk.c
  LIBS conclave_consensus_test)
conclave_test(test_directed SOURCES test_directed.c LIBS conclave_simulator conclave_mutants LABEL sim)

add_subdirectory(cluster)
add_subdirectory(replicas)
