# A cluster of real replicas in one thread. The linker puts the simulator between the replica and its store, and takes
# its event loop, clocks, peers and disk instead of the real ones (cluster.h).
add_library(conclave_cluster OBJECT agent.c cluster.c client.c copies.c exchange.c fates.c harm.c harm_agents.c host.c judge.c links.c
  order.c mutants_order.c conditions.c
  exclusive_judge.c exclusive_owner.c exclusive_scenes.c mutants_leases.c
  batches_judge.c batches_owner.c mutants_batches.c
  kept_agent.c kept_judge.c kept_owner.c restore.c mutants_volumes.c judge_pool.c mutants_pool.c ../../lib/pool_oracle.c ../../lib/pool_judged.c
  exchange_client.c health.c health_claims.c health_faults.c health_operator.c health_webhook.c mutants_health.c peers_switch.c
  incidents/blackouts.c incidents/history_judge.c incidents/mutants_history.c
  overload.c mutants_overload.c
  voters/placement.c voters/placement_judge.c voters/mutants_voters.c
  voters/rot.c voters/mutants_scrub.c
  damage/disasters.c damage/faults.c damage/mutants_repair.c
  operations/upkeep.c operations/runner.c operations/faults.c operations/oracle.c
  operations/forecast.c operations/mutants_operations.c operations/mutants_apply.c
  failover.c failover_images.c failover_volumes.c failover_workload.c mutants_failover.c
  revisions_judge.c revisions_owner.c mutants_revisions.c
  undo_agent.c undo_judge.c undo_owner.c mutants_undo.c
  backups/administrator.c backups/agent_jobs.c backups/checks.c backups/disasters.c backups/planted_bugs.c
  backups/storage.c
  maintenance.c mutants_maintenance.c networks.c
  quotas.c ../../lib/quota_model.c
  stock.c stock_judge.c mutants_stock.c ../../lib/stock_draw.c
  master.c medium.c members.c modes.c mutants.c mutants_services.c nemesis.c owner.c pipe.c shim.c shrink.c tasks.c wire.c wire_file.c wire_link.c work.c world.c
  ../../lib/child_run.c ../../lib/event_queue.c ../../lib/sim_disk.c ../../lib/command_make.c ../../lib/command_random.c)
target_include_directories(conclave_cluster PUBLIC ../../lib)
target_link_libraries(conclave_cluster PUBLIC conclave_scheduler_test conclave_agent conclave_options)
foreach(symbol store_append store_truncate store_set_vote store_bootstrap store_load store_snapshot_put
               store_snapshot_begin replica_open state_new rng_seed_system abort
               spec_read slot_step copy_ready slot_copy_ready job_clock placement_awaits_return replica_clock_agreed # mutants_services.c
               slot_home slot_may_start_at slot_earlier_writer volume_awaits_seal found_is_news # mutants_volumes.c
               apply_maintenance_follow task_set_generated placement_shelters agent_vacate_due # mutants_maintenance.c
               copy_address_next distributor_follow # networks.c
               batch_earlier batch_startable batch_sweep_due batch_cell_set # mutants_batches.c
               apply_task_evict apply_task_report apply_kill preemptibles_follow # likewise
               peers_open peers_close peers_member_set peers_members_keep peers_members_show # peers_switch.c
               peers_send peers_note peers_status peers_round_trip_ms peers_counters peers_check_slow_links # likewise
               masters_health_judge masters_health_survives master_silence_limit_ms # mutants_health.c
               member_change_check member_change_ask agents_here_set # likewise
               container_dir_text question_is_short # failover_images.c, failover.c
               contention_judge image_judge risk_of room_search successor_wait # mutants_failover.c
               wave_choose wave_work wave_hazard wave_copies_hazard host_fault host_ask # operations/
               hosts_check inbox_take # likewise
               workloads_review workloads_admit workloads_evacuation workloads_recovery volume_needing_hosts # likewise
               holds_check op_begin_is_blocked apply_cluster_op_step apply_cluster_op_control apply_drain_end # likewise
               state_op_holding_master planned_work_check removal_survey departure_advance # likewise
               roll_forecast_ask roll_forecast_take agents_here reader_forget reader_answer_release # likewise
               write_window_admits # mutants_overload.c
               replica_change voter_policy_next voter_policy_fatal_zone # voters/
               tracker_observe tracker_changes leader_gap_report incidents_group quorum_loss_view_add # incidents/
               keys_load # health_webhook.c
               store_scrub_begin store_scrub_step store_repair_step # voters/rot.c
               wal_extent_from file_repair_write file_check_read_back # voters/mutants_scrub.c
               wal_rewrite forced_snapshot_begin wal_segment_header_decode # likewise
               proof_read proof_write store_lost_extent repair_judge repair_trusts chain_plan # damage/mutants_repair.c
               order_clears # mutants_order.c
               service_restore restore_plan_new revision_end deployment_put_check # mutants_revisions.c
               restore_plan_of_command # likewise
               volume_job_plan volume_job_tell removal_origin_keep point_expiry_ms # mutants_undo.c
               rollback_trash_add rollback_continue # likewise
               hello_make # undo_agent.c
               replica_snapshot_wanted kept_snapshot_follow # backups/storage.c
               backup_job_lease agents_send_backup_orders volume_manifest_backup # backups/planted_bugs.c
               volume_backup_progress lost_volume_backup data_plan_of_recovery recovery_end # likewise
               lease_until_ms lease_wait_ms lease_book_grant lease_book_ends agents_leases_take replica_read # mutants_leases.c
               slot_locked apply_agent_forget service_drop locks_begin_incarnation # likewise
               leaf_view conversion_decide agent_fits agent_free_resources sessions_operations_redeliver # mutants_stock.c
               planner_new batch_queue_new offer_make # judge_pool.c, pool_judged.c
               pool_follow tree_invalidate tree_next client_wake machine_rescind_offers slot_next_ms slot_awaits_turn # mutants_pool.c
               quota_refusal headroom_cap ledger_headroom accounts_follow # likewise
               offers_accept offers_settle agents_merge report_send) # the last row: mutants.c
  target_link_options(conclave_cluster PUBLIC "LINKER:--wrap=${symbol}")
endforeach()

# All of it is linked, before any library: where the simulator has a function, the real one is passed over, also where it
# comes along with a function that the simulator does not have.
target_link_options(conclave_cluster PUBLIC "LINKER:-z,muldefs")

add_executable(conclave_sim main.c)
target_link_libraries(conclave_sim PRIVATE conclave_cluster conclave_replica_mutants conclave_state_mutants)
set_target_properties(conclave_sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

conclave_test(test_cluster SOURCES test_cluster.c LIBS conclave_cluster conclave_replica_mutants conclave_state_mutants LABEL sim TIMEOUT 600)
conclave_test(test_conditions SOURCES test_conditions.c LIBS conclave_cluster conclave_replica_mutants conclave_state_mutants LABEL sim TIMEOUT 300)

# A few seeds among the unit tests: whoever changes what the simulator stands in for hears of it at once.
add_test(NAME sim_smoke COMMAND conclave_sim --seeds 1..4 --mode b --voters 3)
add_test(NAME sim_smoke_tasks COMMAND conclave_sim --seeds 1..4 --mode d --voters 3)
add_dependencies(unit_targets conclave_sim)
set_tests_properties(sim_smoke sim_smoke_tasks PROPERTIES LABELS unit TIMEOUT 120)

# Over 300 valid seeds: every mode and size. A red one prints its seed; `./dev sim --seed N ... --trace` shows it.
foreach(mode a b c d e)
  add_test(NAME sim_${mode}_3 COMMAND conclave_sim --seeds 11..105 --mode ${mode} --voters 3)
  add_test(NAME sim_${mode}_5 COMMAND conclave_sim --seeds 1..20 --mode ${mode} --voters 5)
  set_tests_properties(sim_${mode}_3 sim_${mode}_5 PROPERTIES LABELS sim TIMEOUT 400)
endforeach()
add_test(NAME sim_f_3 COMMAND conclave_sim --seeds 11..25 --mode f --voters 3)
add_test(NAME sim_h_3 COMMAND conclave_sim --seeds 11..40 --mode h --voters 3)
add_test(NAME sim_g_3 COMMAND conclave_sim --seeds 11..40 --mode g --voters 3)
# A master goes down with a demotion in its log. No other may then lose its disk, because a majority would be gone.
add_test(NAME sim_demoted_and_down COMMAND conclave_sim --seed 2247 --mode d --voters 3)
set_tests_properties(sim_f_3 sim_g_3 sim_h_3 sim_demoted_and_down PROPERTIES LABELS sim TIMEOUT 400)

# The health checker.
add_test(NAME sim_i_3 COMMAND conclave_sim --seeds 1..30 --mode i --voters 3)
add_test(NAME sim_i_5 COMMAND conclave_sim --seeds 1..8 --mode i --voters 5)
# A full disk raises WORK_FAILS, and a restart of the repaired agent must clear it.
add_test(NAME sim_i_restart COMMAND conclave_sim --seed 381 --mode i --voters 3)
# The link of a second agent flaps, so the loss of a machine engages the brake.
add_test(NAME sim_i_flapping COMMAND conclave_sim --seed 310 --mode i --voters 3)
set_tests_properties(sim_i_3 sim_i_5 sim_i_restart sim_i_flapping PROPERTIES LABELS sim TIMEOUT 400)

# Limited bandwidth and a flooding client.
add_test(NAME sim_j_3 COMMAND conclave_sim --seeds 1..5 --mode j --voters 3)
add_test(NAME sim_j_5 COMMAND conclave_sim --seeds 1..2 --mode j --voters 5)
set_tests_properties(sim_j_3 sim_j_5 PROPERTIES LABELS sim TIMEOUT 400)

# Stack revisions.
add_test(NAME sim_k_3 COMMAND conclave_sim --seeds 1..10 --mode k --voters 3)
set_tests_properties(sim_k_3 PROPERTIES LABELS sim TIMEOUT 400)

# The promise of x-failover.
add_test(NAME sim_l_3 COMMAND conclave_sim --seeds 1..10 --mode l --voters 3)
set_tests_properties(sim_l_3 PROPERTIES LABELS sim TIMEOUT 400)

# Snapshots, restores, the trash and rollbacks with data.
add_test(NAME sim_m_3 COMMAND conclave_sim --seeds 1..10 --mode m --voters 3)
set_tests_properties(sim_m_3 PROPERTIES LABELS sim TIMEOUT 400)

# Backups, pruning and the recovery of lost volumes.
add_test(NAME sim_n_3 COMMAND conclave_sim --seeds 1..4 --mode n --voters 3)
set_tests_properties(sim_n_3 PROPERTIES LABELS sim TIMEOUT 400)

# Voter placement and scrubbing.
add_test(NAME sim_o_3 COMMAND conclave_sim --seeds 1..10 --mode o --voters 3)
add_test(NAME sim_o_5 COMMAND conclave_sim --seeds 1..3 --mode o --voters 5)
set_tests_properties(sim_o_3 sim_o_5 PROPERTIES LABELS sim TIMEOUT 400)

# Damaged logs on any number of masters.
add_test(NAME sim_p_3 COMMAND conclave_sim --seeds 1..30 --mode p --voters 3)
add_test(NAME sim_p_5 COMMAND conclave_sim --seeds 1..8 --mode p --voters 5)
set_tests_properties(sim_p_3 sim_p_5 PROPERTIES LABELS sim TIMEOUT 400)

# Rolls, upgrades and host removals.
add_test(NAME sim_q_3 COMMAND conclave_sim --seeds 1..12 --mode q --voters 3)
add_test(NAME sim_q_5 COMMAND conclave_sim --seeds 1..4 --mode q --voters 5)
set_tests_properties(sim_q_3 sim_q_5 PROPERTIES LABELS sim TIMEOUT 400)

# Every mutant at its known seed (tests/mutants/seeds.tsv).
add_test(NAME sim_mutants COMMAND python3 -B "${PROJECT_SOURCE_DIR}/tools/dev/sim.py" --mutants)
set_tests_properties(sim_mutants PROPERTIES LABELS sim TIMEOUT 900 ENVIRONMENT "CONCLAVE_SIM=$<TARGET_FILE:conclave_sim>")

# The short simulation of ./dev test: the first seeds of each mode.
foreach(mode a b c d e f g h)
  add_test(NAME sim_quick_${mode} COMMAND conclave_sim --seeds 1..10 --mode ${mode} --voters 3)
  set_tests_properties(sim_quick_${mode} PROPERTIES LABELS sim TIMEOUT 400)
endforeach()
