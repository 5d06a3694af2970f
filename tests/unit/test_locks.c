/* SPDX-License-Identifier: Apache-2.0
 * Exclusive copies and their locks (scheduler/state/services/locks.h). The simulator's mode h has the leases. */
#include "../lib/cmocka_all.h"

#include "base/lease.h"
#include "planner_rig.h"
#include "scheduler/state/services/locks.h"

#define DB              (char *)"db"
#define SPEC(version)   "{'command':'" version "','exclusive':true,'update':{'order':'start-first','deadline_ms':9000}}"
#define APPLY(...)      assert_int_equal(RIG_DO(&rig, __VA_ARGS__), OUTCOME_OK)
#define RESTORE_WAIT_MS lease_wait_ms(LEASE_MOST_MS)

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;

static void capabilities_tell(uint64_t capabilities) {
    for (uint32_t agent = 1; agent <= 3; agent++)
        (void)RIG_DO(&rig, agent_inventory, .agent = agent, .capabilities = capabilities,
                     .registered = state_agent(rig.w.state, agent)->registered);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 3, machine);
    capabilities_tell(CAPABILITY_HOLDS_LEASES);
    return 0;
}

static int set_up_level_2(void **unused) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    seed.has_level = 1;
    seed.level = 2;
    make_time(1000, 1000); /* or the cluster would begin where the last test has ended */
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), 3, machine);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *db(void) {
    return state_service_by_name(rig.w.state, DB);
}

static const struct task *copy(void) {
    const struct slot *slot = service_slot_last(db());
    return slot ? state_task(rig.w.state, slot->task) : NULL;
}

static const struct task *serve(const char *json) {
    assert_int_equal(rig_put(&rig, DB, 1, json), OUTCOME_OK);
    rig_run(&rig, 8000);
    return copy();
}

static void successor_awaits_the_end_of(uint64_t holder) {
    rig_run(&rig, 20000);
    assert_null(copy());
    APPLY(lease_end, .task = holder);
    rig_run(&rig, 1000);
    assert_int_equal(copy()->state, TASK_RUNNING);
    assert_int_equal(state_lock_named(rig.w.state, "db.1")->number, copy()->number);
}

static void an_update_stops_first_and_needs_no_wait(void **unused) {
    (void)unused;
    const struct task *old = serve(SPEC("v1"));
    rig.deaf = old->number;
    assert_null(serve(SPEC("v2")));
    assert_true(old->kill_wanted && task_may_renew(rig.w.state, old));
    rig_report(&rig, old, TASK_KILLED);
    rig_run(&rig, 500);
    assert_int_equal(copy()->state, TASK_RUNNING);
}

static void both_changes_of_the_key_stop_first(void **unused) {
    (void)unused;
    static const char *const versions[] = {SPEC("v2"), "{'command':'v3'}"};
    const struct task *old = serve("{'command':'v1'}");
    for (size_t i = 0; i < 2; i++, old = copy()) {
        rig.deaf = old->number;
        assert_null(serve(versions[i]));
        rig_report(&rig, old, TASK_KILLED);
        rig_run(&rig, 8000);
        assert_int_equal(db()->phase, SERVICE_STEADY);
    }
    assert_int_equal(state_lock_count(rig.w.state), 0);
}

static void an_unreachable_copy_is_not_replaced_while_it_has_its_lease(void **unused) {
    (void)unused;
    const struct task *old = serve(SPEC("v1"));
    rig.silent = old->agent;
    assert_int_equal(rig_apply(&rig, make_unreachable(old->agent, state_agent(rig.w.state, old->agent)->since)),
                     OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_ptr_equal(copy(), old);
    APPLY(lease_end, .task = old->number);
    assert_false(task_may_renew(rig.w.state, old));
    rig_run(&rig, 500);
    assert_true(old->state == TASK_LOST && old->kill_wanted && copy()->state == TASK_RUNNING);
}

static void the_lock_outlives_agent_and_service(void **unused) {
    (void)unused;
    const struct task *old = serve(SPEC("v1"));
    uint64_t holder = old->number;
    assert_int_equal(rig_apply(&rig, make_gone(old->agent)), OUTCOME_OK);
    APPLY(service_remove, .name = DB);
    rig_run(&rig, 1000);
    assert_null(db());
    assert_null(serve("{'command':'v1','exclusive':true}"));
    successor_awaits_the_end_of(holder);
}

static void an_agent_that_has_lost_track_frees_nothing(void **unused) {
    (void)unused;
    const struct task *old = serve(SPEC("v1"));
    uint64_t holder = old->number;
    rig_report(&rig, old, TASK_LOST);
    successor_awaits_the_end_of(holder);
}

static void the_wait_does_not_fail_an_update(void **unused) {
    (void)unused;
    const struct task *old = serve(SPEC("v1"));
    uint64_t holder = old->number;
    rig.deaf = holder;
    assert_null(serve(SPEC("v2")));
    assert_int_equal(rig_apply(&rig, make_gone(old->agent)), OUTCOME_OK);
    successor_awaits_the_end_of(holder);
    rig_run(&rig, 8000);
    assert_int_equal(db()->phase, SERVICE_STEADY);
    assert_int_equal(state_version(rig.w.state, db()->version)->ordinal, 2);
}

static void the_runs_of_a_job_share_a_lock(void **unused) {
    (void)unused;
    const struct task *old = serve("{'command':'v1','exclusive':true,'schedule':{'overlap':'queue'}}");
    uint64_t holder = old->number;
    assert_int_equal(rig_apply(&rig, make_gone(old->agent)), OUTCOME_OK);
    APPLY(job_trigger, .name = DB);
    successor_awaits_the_end_of(holder);
}

static void restore(void) {
    state_begin_incarnation(rig.w.state, state_incarnation(rig.w.state) + 1, state_applied_index(rig.w.state));
    capabilities_tell(CAPABILITY_HOLDS_LEASES);
}

static void nothing_exclusive_starts_until_the_longest_lease_is_over(void) {
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v1")), OUTCOME_OK);
    assert_int_equal(rig_put(&rig, "plain", 1, "{'command':'v1'}"), OUTCOME_OK);
    rig_run(&rig, RESTORE_WAIT_MS - 1000);
    assert_null(copy());
    assert_int_equal(state_service_by_name(rig.w.state, "plain")->counts.serving, 1);
    rig_run(&rig, 2000);
    assert_int_equal(copy()->state, TASK_RUNNING);
}

static void a_restored_cluster_waits(void **unused) {
    (void)unused;
    restore();
    nothing_exclusive_starts_until_the_longest_lease_is_over();
}

static void it_also_waits_if_its_back_up_is_from_before_the_level(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v1")), OUTCOME_REFUSED);
    restore();
    assert_int_equal(state_locks_from_ms(rig.w.state), 0);
    config.has_level = 1;
    config.level = LOCKS_LEVEL;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    nothing_exclusive_starts_until_the_longest_lease_is_over();
}

static void only_a_holder_that_had_started_is_renewed_after_a_restore(void **unused) {
    (void)unused;
    const struct task *started = serve(SPEC("v1"));
    assert_int_equal(rig_put(&rig, DB, 2, SPEC("v1")), OUTCOME_OK);
    while (!copy() || copy() == started)
        rig_tick(&rig);
    const struct task *unstarted = copy();
    assert_true(!unstarted->confirmed && task_may_renew(rig.w.state, unstarted));
    restore();
    assert_true(task_may_renew(rig.w.state, started));
    assert_false(task_may_renew(rig.w.state, unstarted));
}

static void an_agent_without_leases_gets_no_exclusive_copy(void **unused) {
    (void)unused;
    capabilities_tell(0);
    assert_null(serve(SPEC("v1")));
}

static void a_lease_has_bounds_and_needs_the_key(void **unused) {
    (void)unused;
    assert_int_equal(rig_put(&rig, DB, 1, "{'command':'v1','exclusive':true,'lease_ms':1999}"), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, DB, 1, "{'command':'v1','exclusive':true,'lease_ms':60001}"), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, DB, 1, "{'command':'v1','lease_ms':5000}"), OUTCOME_REFUSED);
    assert_int_equal(lease_until_ms(100, 150, 2000), 2100);
    assert_int_equal(lease_until_ms(151, 150, 2000), 0);
}

int main(void) {
#define RIGGED(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        RIGGED(an_update_stops_first_and_needs_no_wait),
        RIGGED(both_changes_of_the_key_stop_first),
        RIGGED(an_unreachable_copy_is_not_replaced_while_it_has_its_lease),
        RIGGED(the_lock_outlives_agent_and_service),
        RIGGED(an_agent_that_has_lost_track_frees_nothing),
        RIGGED(the_wait_does_not_fail_an_update),
        RIGGED(the_runs_of_a_job_share_a_lock),
        RIGGED(a_restored_cluster_waits),
        cmocka_unit_test_setup_teardown(it_also_waits_if_its_back_up_is_from_before_the_level, set_up_level_2,
                                        tear_down),
        RIGGED(only_a_holder_that_had_started_is_renewed_after_a_restore),
        RIGGED(an_agent_without_leases_gets_no_exclusive_copy),
        RIGGED(a_lease_has_bounds_and_needs_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
