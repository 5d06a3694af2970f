# Replicated volumes over a model of DRBD (model.h). It takes seconds, so it is among the unit tests.
conclave_test(test_replica_model SOURCES test_replica_model.c agents.c drbd.c faults.c masters.c
  restores.c rollbacks.c scenes.c LIBS conclave_replica_common conclave_state_world TIMEOUT 400)
target_link_options(test_replica_model PRIVATE "LINKER:--wrap=replica_step_is_timely" "LINKER:--wrap=volume_swap_hindrance"
  "LINKER:--wrap=timeline_lacks" "LINKER:--wrap=timeline_removed_epoch" "LINKER:--wrap=volume_is_disputed"
  "LINKER:--wrap=secondary_change_find")
