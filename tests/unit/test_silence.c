/* SPDX-License-Identifier: Apache-2.0
 * What becomes of copies on a machine that no master hears (scheduler/state/silence.h). */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"
#include "scheduler/state/silence.h"

#define WEB        (char *)"web"
#define SPEC(more) "{'command':'v1'" more "}"
#define CHECKED    SPEC(",'health':{'command':'true'}")

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 3, machine);
    return 0;
}

static int set_up_level_2(void **unused) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    seed.has_level = 1;
    seed.level = 2;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), 3, machine);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct slot *first_slot(const char *name) {
    return service_slot_after(state_service_by_name(rig.w.state, name), NULL);
}

/* Returns its first copy. */
static const struct task *serve(const char *name, uint32_t count, const char *json) {
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
    rig_run(&rig, 20000);
    return state_task(rig.w.state, first_slot(name)->task);
}

static uint64_t early_ms(const char *name, uint32_t count, const char *json) {
    return copy_early_ms(rig.w.state, serve(name, count, json));
}

static enum outcome_code silence(uint32_t agent, uint64_t ms) {
    rig.silent = agent;
    return rig_apply(&rig, make_silent(agent, state_agent(rig.w.state, agent)->since, ms));
}

static void come_back(uint32_t agent) {
    rig.silent = 0;
    assert_int_equal(rig_apply(&rig, make_returned(agent)), OUTCOME_OK);
}

static void configure(bool level, uint64_t value) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = level;
    config.has_agent_timeout_ms = !level;
    config.agent_timeout_ms = config.level = (uint32_t)value;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
}

static void only_what_is_cheap_to_replace_is_early_by_default(void **unused) {
    (void)unused;
    assert_int_equal(early_ms("several", 2, SPEC("")), SILENCE_EARLY_MS);
    assert_int_equal(early_ms("single", 1, SPEC("")), UINT64_MAX);
    assert_int_equal(early_ms("once", 2, SPEC(",'restart':{'condition':'none'}")), UINT64_MAX);
    assert_int_equal(early_ms("delayed", 2, SPEC(",'restart':{'unreachable_ms':0}")), UINT64_MAX);
    assert_int_equal(early_ms("kept", 2, SPEC(",'restart':{'unreachable_kept':true}")), UINT64_MAX);
    assert_int_equal(early_ms("chosen", 1, SPEC(",'restart':{'unreachable_after_ms':7000}")), 7000);
    assert_int_equal(rig_put(&rig, "both", 1, SPEC(",'restart':{'unreachable_after_ms':7000,'unreachable_ms':1}")),
                     OUTCOME_REFUSED);
}

static void a_timeout_that_an_operator_has_set_comes_first(void **unused) {
    (void)unused;
    const struct task *copy = serve(WEB, 2, SPEC(""));
    configure(false, state_config(rig.w.state)->agent_timeout_ms);
    assert_int_equal(copy_early_ms(rig.w.state, copy), UINT64_MAX);
    assert_int_equal(early_ms("chosen", 2, SPEC(",'restart':{'unreachable_after_ms':7000}")), 7000);
}

static void a_service_from_before_the_level_keeps_the_timeout_until_it_changes(void **unused) {
    (void)unused;
    const struct task *copy = serve(WEB, 2, SPEC(""));
    configure(true, SILENCE_LEVEL);
    assert_int_equal(rig_put(&rig, WEB, 2, SPEC("")), OUTCOME_NO_CHANGE);
    assert_int_equal(copy_early_ms(rig.w.state, copy), UINT64_MAX);
    assert_int_equal(early_ms(WEB, 2, "{'command':'v2'}"), SILENCE_EARLY_MS);
}

static void a_timeout_from_before_the_level_comes_first_too(void **unused) {
    (void)unused;
    configure(false, 120000);
    configure(true, SILENCE_LEVEL);
    assert_int_equal(early_ms(WEB, 2, SPEC("")), UINT64_MAX);
}

static void an_early_copy_is_replaced_while_its_neighbours_wait(void **unused) {
    (void)unused;
    const struct task *single = serve("single", 1, SPEC(""));
    uint32_t agent = single->agent;
    (void)serve(WEB, 3, SPEC(""));
    const struct service *web = state_service_by_name(rig.w.state, WEB);
    assert_int_equal(silence(agent, SILENCE_EARLY_MS - 1), OUTCOME_NO_CHANGE);
    assert_int_equal(silence(agent, SILENCE_EARLY_MS), OUTCOME_OK);
    assert_int_equal(web->counts.serving, 2);
    rig_run(&rig, 1000);
    assert_int_equal(web->counts.serving, 3);
    assert_int_equal(service_copies_on(web, agent), 0);
    assert_int_equal(single->state, TASK_RUNNING);
    assert_int_equal(state_agent(rig.w.state, agent)->status, AGENT_ACTIVE);
    come_back(agent);
    assert_int_equal(world_effects(&rig.w, EFFECT_KILL), 1);
}

static void an_early_copy_without_a_replacement_stays_listed_and_is_taken_back(void **unused) {
    (void)unused;
    const struct task *copy = serve(WEB, 3, SPEC(",'max_per_machine':1"));
    assert_int_equal(silence(copy->agent, SILENCE_EARLY_MS), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_null(slot_endpoint(rig.w.state, first_slot(WEB)));
    assert_ptr_equal(slot_listed(rig.w.state, first_slot(WEB)), copy);
    assert_true(listed_in_doubt(copy));
    come_back(copy->agent);
    assert_ptr_equal(slot_endpoint(rig.w.state, first_slot(WEB)), copy);
}

static void a_time_beyond_the_timeout_counts_too(void **unused) {
    (void)unused;
    const struct task *copy = serve(WEB, 2, SPEC(",'restart':{'unreachable_after_ms':100000}"));
    rig.silent = copy->agent;
    assert_int_equal(rig_apply(&rig, make_unreachable(copy->agent, state_agent(rig.w.state, copy->agent)->since)),
                     OUTCOME_OK);
    rig_run(&rig, 24000);
    assert_int_equal(copy->state, TASK_UNREACHABLE);
    rig_run(&rig, 2000);
    assert_int_equal(copy->state, TASK_LOST);
}

/* Returns a healthy copy whose replacement runs, and has not passed its check. */
static const struct task *replace_slowly(void) {
    const struct task *copy = serve(WEB, 2, CHECKED);
    rig_health(&rig, copy, true);
    assert_int_equal(silence(copy->agent, SILENCE_EARLY_MS), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_equal(copy->state, TASK_LOST);
    assert_ptr_equal(slot_listed(rig.w.state, first_slot(WEB)), copy);
    return copy;
}

static void a_lost_copy_is_listed_until_its_replacement_serves(void **unused) {
    (void)unused;
    (void)replace_slowly();
    const struct task *next = state_task(rig.w.state, first_slot(WEB)->task);
    rig_health(&rig, next, true);
    assert_ptr_equal(slot_listed(rig.w.state, first_slot(WEB)), next);
    rig_health(&rig, next, false);
    assert_null(slot_listed(rig.w.state, first_slot(WEB)));
}

static void a_lost_copy_is_not_listed_once_its_machine_is_back(void **unused) {
    (void)unused;
    come_back(replace_slowly()->agent);
    assert_null(slot_listed(rig.w.state, first_slot(WEB)));
}

static void nor_once_its_machine_is_given_up(void **unused) {
    (void)unused;
    assert_int_equal(rig_apply(&rig, make_gone(replace_slowly()->agent)), OUTCOME_OK);
    assert_null(slot_listed(rig.w.state, first_slot(WEB)));
}

static void a_copy_that_never_served_is_not_listed(void **unused) {
    (void)unused;
    assert_int_equal(silence(serve(WEB, 2, CHECKED)->agent, SILENCE_EARLY_MS), OUTCOME_OK);
    assert_null(slot_listed(rig.w.state, first_slot(WEB)));
    rig_run(&rig, 1000);
    assert_null(slot_listed(rig.w.state, first_slot(WEB)));
}

#define TEST(name)            cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define TEST_AT_LEVEL_2(name) cmocka_unit_test_setup_teardown(name, set_up_level_2, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(only_what_is_cheap_to_replace_is_early_by_default),
        TEST(a_timeout_that_an_operator_has_set_comes_first),
        TEST_AT_LEVEL_2(a_service_from_before_the_level_keeps_the_timeout_until_it_changes),
        TEST_AT_LEVEL_2(a_timeout_from_before_the_level_comes_first_too),
        TEST(an_early_copy_is_replaced_while_its_neighbours_wait),
        TEST(an_early_copy_without_a_replacement_stays_listed_and_is_taken_back),
        TEST(a_time_beyond_the_timeout_counts_too),
        TEST(a_lost_copy_is_listed_until_its_replacement_serves),
        TEST(a_lost_copy_is_not_listed_once_its_machine_is_back),
        TEST(nor_once_its_machine_is_given_up),
        TEST(a_copy_that_never_served_is_not_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
