/* SPDX-License-Identifier: Apache-2.0
 * What the planner and apply make of the reports of a host that shuts down. Agent 1 is that host. */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"

#define SERVER(more) "{'command':'v1','port_names':['http']" more "}"
#define GLOBAL       SERVER(",'stack':'s','stack_service':'web','global':true")

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 2, machine);
    return 0;
}

static void reopen_at_level(uint32_t level) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    rig_close(&rig);
    seed.has_level = true;
    seed.level = level;
    make_time(1000, 1000);
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), 0, machine);
    for (uint8_t i = 1; i <= 2; i++)
        assert_int_equal(world_apply(&rig.w, make_agent(i, machine)), OUTCOME_OK);
}

static int set_up_at_level_1(void **unused) {
    (void)set_up(unused);
    reopen_at_level(1);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *web(void) {
    return state_service_by_name(rig.w.state, "web");
}

static const struct slot *first_slot(void) {
    return service_slot_after(web(), NULL);
}

static unsigned serving(void) {
    unsigned count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(web(), slot));)
        count += slot_endpoint(rig.w.state, slot) != NULL;
    return count;
}

static void start_on_agent_1(uint32_t count, const char *json) {
    rig.full = 2;
    assert_int_equal(rig_put(&rig, "web", count, json), OUTCOME_OK);
    rig_run(&rig, 500);
    assert_int_equal(service_copies_on(web(), 1), count);
    rig.full = 1;
}

static void all_report(uint32_t state) {
    for (const struct task *t = NULL; (t = state_task_next(rig.w.state, t ? t->number : 0));)
        if (t->agent == 1 && !t->completed) rig_report(&rig, t, state);
}

static void copies_leave_discovery_and_all_start_elsewhere_before_they_have_ended(void **unused) {
    (void)unused;
    start_on_agent_1(4, SERVER(""));
    all_report(TASK_KILLING);
    assert_int_equal(serving(), 0);
    rig_run(&rig, 300);
    assert_int_equal(serving(), 4);
    assert_int_equal(service_copies_on(web(), 1), 4);
    all_report(TASK_GONE);
    rig_run(&rig, 10000);
    assert_true(serving() == 4 && service_copies_on(web(), 2) == 4 && web()->replacing == 0);
}

static void a_copy_that_stops_first_is_replaced_at_its_end(void **unused) {
    (void)unused;
    start_on_agent_1(1, SERVER(",'update':{'order':'stop-first'}"));
    rig.deaf = first_slot()->task;
    all_report(TASK_KILLING);
    rig_run(&rig, 60000);
    assert_int_equal(service_copies_on(web(), 2), 0);
    all_report(TASK_GONE);
    rig_run(&rig, 300);
    assert_int_equal(serving(), 1);
}

static void a_copy_without_another_machine_starts_when_its_host_is_back(void **unused) {
    (void)unused;
    start_on_agent_1(2, SERVER(""));
    rig.silent = 2;
    all_report(TASK_KILLING);
    rig_run(&rig, 10000);
    all_report(TASK_GONE);
    rig_run(&rig, 1000000);
    rig.full = 0;
    rig_run(&rig, 300);
    assert_true(serving() == 2 && web()->phase == SERVICE_STEADY);
}

static void a_copy_without_another_machine_does_not_fail_an_update(void **unused) {
    (void)unused;
    assert_int_equal(rig_put(&rig, "web", 2, SERVER(",'max_per_machine':1")), OUTCOME_OK);
    rig_run(&rig, 500);
    rig.full = 1;
    all_report(TASK_KILLING);
    rig_run(&rig, 1000);
    all_report(TASK_GONE);
    rig_run(&rig, 1000);
    assert_int_equal(rig_put(&rig, "web", 2, SERVER(",'max_per_machine':1,'user':'other'")), OUTCOME_OK);
    rig_run(&rig, 1000000);
    assert_true(serving() == 1 && web()->phase == SERVICE_STEADY);
    assert_int_equal(state_version(rig.w.state, web()->version)->ordinal, 2);
}

static void a_new_copy_that_halts_does_not_fail_its_update(void **unused) {
    (void)unused;
    start_on_agent_1(1, SERVER(""));
    assert_int_equal(rig_put(&rig, "web", 1, SERVER(",'user':'other'")), OUTCOME_OK);
    rig_run(&rig, 500);
    const struct task *fresh = state_task(rig.w.state, first_slot()->task);
    rig_report(&rig, fresh, TASK_KILLING);
    rig_run(&rig, 1000000);
    rig_report(&rig, fresh, TASK_GONE);
    rig_run(&rig, 60000);
    assert_true(web()->phase == SERVICE_STEADY && state_version(rig.w.state, web()->version)->ordinal == 2);
}

static void a_halt_uses_up_no_attempt_and_brings_no_delay(void **unused) {
    (void)unused;
    start_on_agent_1(1, SERVER(",'restart':{'condition':'on-failure','delay_ms':30000}"));
    all_report(TASK_GONE);
    rig_run(&rig, 300);
    assert_true(serving() == 1 && first_slot()->failures == 0);
}

static void a_copy_that_never_restarts_is_lost(void **unused) {
    (void)unused;
    start_on_agent_1(1, SERVER(",'restart':{'condition':'none'}"));
    all_report(TASK_KILLING);
    rig_run(&rig, 300);
    all_report(TASK_GONE);
    rig_run(&rig, 10000);
    assert_true(first_slot()->result == SLOT_LOST && serving() == 0);
}

static void at_level_1_a_copy_is_replaced_after_its_end_and_its_delay(void **unused) {
    (void)unused;
    start_on_agent_1(1, SERVER(",'restart':{'condition':'on-failure','delay_ms':30000}"));
    all_report(TASK_KILLING);
    rig_run(&rig, 1000);
    assert_true(serving() == 0 && service_copies_on(web(), 2) == 0);
    all_report(TASK_GONE);
    rig_run(&rig, 29000);
    assert_int_equal(serving(), 0);
    rig_run(&rig, 2000);
    assert_int_equal(serving(), 1);
}

/* The copy of a global service fails twice, and then works until its machine is drained. */
static uint32_t failures_after_a_drain(void) {
    assert_int_equal(rig_put(&rig, "web", 1, GLOBAL), OUTCOME_OK);
    for (unsigned i = 0; i < 2; i++) {
        rig_run(&rig, 5000);
        rig_report(&rig, state_task(rig.w.state, first_slot()->task), TASK_FAILED);
    }
    rig_run(&rig, 5000);
    assert_true(first_slot()->failures == 2 && first_slot()->ready_ms);
    const uint64_t slot = first_slot()->number;
    const struct task *copy = state_task(rig.w.state, first_slot()->task);
    rig.deaf = copy->number;
    assert_int_equal(RIG_DO(&rig, agent_drain, .agent_id = state_agent(rig.w.state, copy->agent)->id), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_true(copy->kill_wanted);
    return state_slot(rig.w.state, slot)->failures;
}

static void a_drain_of_a_working_copy_ends_its_row_of_failures_from_level_6(void **unused) {
    (void)unused;
    assert_int_equal(failures_after_a_drain(), 0);
    reopen_at_level(5);
    assert_int_equal(failures_after_a_drain(), 2);
}

static void the_mark_of_a_shutdown_ends_with_the_next_registration(void **unused) {
    (void)unused;
    const struct agent *agent = state_agent(rig.w.state, state_agent_next(rig.w.state, 0)->number);
    uint8_t uuid[16];
    uint64_t registered = agent->registered;
    memcpy(uuid, agent->uuid, sizeof uuid);
    assert_int_equal(RIG_DO(&rig, agent_shutdown, .agent = 1, .registered = registered, .begun = true), OUTCOME_OK);
    assert_true(agent->shutdown_wall_ms && agent->status == AGENT_ACTIVE);
    assert_int_equal(rig_apply(&rig, make_agent_uuid(uuid, machine)), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, agent_shutdown, .agent = 1, .registered = registered, .begun = true),
                     OUTCOME_NO_CHANGE);
    assert_int_equal(agent->shutdown_wall_ms, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(copies_leave_discovery_and_all_start_elsewhere_before_they_have_ended),
        TEST(a_copy_that_stops_first_is_replaced_at_its_end),
        TEST(a_copy_without_another_machine_starts_when_its_host_is_back),
        TEST(a_copy_without_another_machine_does_not_fail_an_update),
        TEST(a_new_copy_that_halts_does_not_fail_its_update),
        TEST(a_halt_uses_up_no_attempt_and_brings_no_delay),
        TEST(a_copy_that_never_restarts_is_lost),
        cmocka_unit_test_setup_teardown(at_level_1_a_copy_is_replaced_after_its_end_and_its_delay, set_up_at_level_1,
                                        tear_down),
        TEST(a_drain_of_a_working_copy_ends_its_row_of_failures_from_level_6),
        TEST(the_mark_of_a_shutdown_ends_with_the_next_registration),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
