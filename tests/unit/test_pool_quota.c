/* SPDX-License-Identifier: Apache-2.0
 * Weights, limits and guarantees as claims about frameworks and services. The oracle judges each offer besides. */
#include "../lib/cmocka_all.h"

#include "../lib/resources_of.h"
#include "pool_players.h"
#include "scheduler/state/holdings.h"

#define SECOND     UINT64_C(1000)
#define SPEC(cpus) "{'command':'v1','resources':'cpus:" #cpus ";mem:128'}"
#define ADD(...)   players_add(&all, (struct player){__VA_ARGS__})
#define SET(...)                                                                                                       \
    set((Conclave__Log__RoleTerms){.base = PROTOBUF_C_MESSAGE_INIT(&conclave__log__role_terms__descriptor),            \
                                   __VA_ARGS__})
#define TEXT(text) (char *)(text)

static const struct make_amount small = {.cpus = 1, .mem = 128};
static struct rig rig;
static struct players all;

static void begin(uint32_t agents, double cpus) {
    rig_open(&rig, agents, (struct make_amount){.cpus = cpus, .mem = 16000});
    players_open(&all, &rig, 1);
}

static int end(void **unused) {
    (void)unused;
    players_close(&all);
    rig_close(&rig);
    return 0;
}

static void set(Conclave__Log__RoleTerms terms) {
    Conclave__Log__RoleTerms *list = &terms;
    assert_int_equal(RIG_DO(&rig, role_set, .n_roles = 1, .roles = &list, .has_force = true, .force = true),
                     OUTCOME_OK);
}

static void limit(const char *role, const char *amounts) {
    SET(.role = TEXT(role), .limit = TEXT(amounts));
}

static void guarantee(const char *role, const char *amounts) {
    SET(.role = TEXT(role), .guarantee = TEXT(amounts));
}

/* Services of the rig are in the role "*". */
static const struct service *put(const char *name, uint32_t count, const char *json, uint64_t then_ms) {
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
    players_run(&all, then_ms);
    return state_service_by_name(rig.w.state, name);
}

static const struct task *first_copy(const struct service *service) {
    return state_task(rig.w.state, service_slot_after(service, NULL)->task);
}

/* ---- weights ---- */

static void shares_follow_the_weights(void **unused) {
    (void)unused;
    begin(3, 8);
    SET(.role = TEXT("b"), .has_weight_milli = true, .weight_milli = 2000);
    SET(.role = TEXT("c"), .has_weight_milli = true, .weight_milli = 3000);
    const struct player *players[3];
    for (unsigned i = 0; i < 3; i++)
        players[i] = ADD(.role = (const char *[]){"a", "b", "c"}[i], .task = small, .run_ms = 500, .run_more_ms = 1000);
    players_run(&all, 3 * SECOND);
    unsigned sums[3] = {0};
    for (unsigned n = 0; n < 20; n++, players_run(&all, 100))
        for (unsigned i = 0; i < 3; i++)
            sums[i] += players[i]->running;
    for (unsigned i = 0; i < 3; i++) /* 4, 8 and 12 of 24, without those that are between two tasks */
        assert_in_range(sums[i], 20 * (4 * (i + 1) - 2), 20 * (4 * (i + 1) + 1));
}

/* ---- limits ---- */

static void an_offer_is_cut_to_the_limit_and_a_limit_of_0_bars_a_resource(void **unused) {
    (void)unused;
    rig_open(&rig, 1, (struct make_amount){.cpus = 8, .mem = 2000, .disk = 100, .port_begin = 1, .port_end = 9});
    players_open(&all, &rig, 1);
    limit("a", "cpus:2.5;disk:0");
    uint32_t framework = ADD(.role = "a/b", .mute = true)->number;
    players_run(&all, 200);
    assert_true(resources_are(&offer_held(&rig, framework)->resources, "cpus:2.5;mem:2000;ports:[1-9]"));
    assert_int_equal(pool_figures(rig.pool).offers, 1);
}

static void the_frameworks_below_a_limit_divide_it(void **unused) {
    (void)unused;
    begin(4, 16);
    limit("a", "cpus:8");
    const struct player *first = ADD(.role = "a/x", .task = small), *second = ADD(.role = "a/y", .task = small);
    players_run(&all, SECOND);
    assert_int_equal(first->running + second->running, 8);
    assert_in_range(first->running, 3, 5);
}

static void what_is_free_beyond_a_limit_makes_no_offer_below_it_larger(void **unused) {
    (void)unused;
    begin(40, 16);
    limit("a", "cpus:8");
    const struct player *first = ADD(.role = "a/x", .task = small), *second = ADD(.role = "a/y", .task = small);
    players_run(&all, SECOND);
    limit("a", "cpus:14");
    players_run(&all, SECOND);
    assert_int_equal(first->running + second->running, 14);
    assert_in_range(first->running, 6, 8);
}

static void what_roles_at_their_limits_leave_is_offered_in_whole_agents(void **unused) {
    (void)unused;
    begin(40, 16);
    for (unsigned i = 0; i < 6; i++) {
        const char *role = (const char *[]){"c", "d", "e", "f", "g", "h"}[i];
        limit(role, "cpus:0");
        (void)ADD(.role = role, .task = small);
    }
    limit("a", "cpus:2");
    const struct player *first = ADD(.role = "a/x", .task = small), *second = ADD(.role = "a/y", .task = small);
    players_run(&all, SECOND); /* the size of their tasks is known from here on */
    limit("a", "");
    players_run(&all, 5 * SECOND);
    assert_int_equal(first->running + second->running, 640);
    assert_in_range(first->running, 318, 322);
    assert_in_range(first->offers + second->offers, 40, 120);
}

static void a_lower_limit_rescinds_offers_and_kills_nothing_and_a_higher_one_is_used(void **unused) {
    (void)unused;
    begin(3, 4);
    struct player *p = ADD(.role = "a", .task = small, .tasks_max = 4);
    players_run(&all, 300);
    p->mute = true;
    p->tasks_max = 0;
    players_run(&all, 300);
    assert_int_equal(pool_figures(rig.pool).offers, 2);
    limit("a", "cpus:2");
    players_run(&all, 300);
    assert_int_equal(pool_figures(rig.pool).offers, 0);
    assert_int_equal(rig.rescinded, 2);
    assert_int_equal(p->running, 4);
    p->mute = false;
    limit("a", "cpus:9");
    players_run(&all, 500);
    assert_int_equal(p->running, 9);
}

static void refusals_of_cut_offers_hold_for_any_number_of_roles_until_a_limit_rises(void **unused) {
    (void)unused;
    static const char *const roles[] = {"a", "b", "c", "d", "e", "f"};
    static const char *const limits[] = {"cpus:1", "cpus:2", "cpus:3", "cpus:4", "cpus:5", "cpus:6"};
    struct player *players[6];
    begin(2, 32);
    for (unsigned i = 0; i < 6; i++) {
        limit(roles[i], limits[i]);
        players[i] = ADD(.role = roles[i], .task = {.cpus = 7, .mem = 128}, .refuse_ms = 600 * SECOND);
    }
    players_run(&all, 2 * SECOND);
    for (unsigned i = 0; i < 6; i++) /* each agent once, and once more if that offer was trimmed to the fair share */
        assert_in_range(players[i]->offers, 2, 4);
    uint64_t next = pool_next_offer(rig.pool);
    players_run(&all, 2 * SECOND);
    assert_int_equal(pool_next_offer(rig.pool), next);
    limit("a", "cpus:7");
    players_run(&all, SECOND);
    assert_int_equal(players[0]->running, 1);
}

static void a_choosy_framework_at_its_limit_sees_every_agent_without_a_filter(void **unused) {
    (void)unused;
    uint64_t seen = 0;
    begin(5, 8);
    limit("a", "cpus:1");
    uint32_t framework = ADD(.role = "a", .mute = true)->number;
    for (unsigned n = 0; n < 7; n++) {
        rig_run(&rig, RIG_TICK_MS);
        struct offer *offer = offer_held(&rig, framework);
        seen |= UINT64_C(1) << offer->agent;
        pool_declined(rig.pool, offer, 0);
    }
    assert_int_equal(seen, 0x3e);
}

static void an_unanswered_offer_does_not_keep_the_limit_from_the_others_of_its_role(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("a", "cpus:4");
    (void)ADD(.role = "a", .mute = true);
    players_run(&all, 200);
    const struct player *second = ADD(.role = "a", .task = small);
    players_run(&all, 6 * SECOND);
    assert_int_equal(second->running, 4);
}

static void copies_wait_at_the_limit_and_start_when_it_rises(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:3");
    const struct service *web = put("web", 5, SPEC(1), 3 * SECOND);
    assert_int_equal(web->counts.ready, 3);
    limit("*", "");
    players_run(&all, 500);
    assert_int_equal(web->counts.ready, 5);
}

static void a_copy_takes_its_part_of_the_limit_from_an_offer(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:4");
    struct player *idle = ADD(.refuse_ms = 0);
    players_run(&all, 200);
    idle->mute = true;
    players_run(&all, 200);
    assert_int_equal(put("web", 2, SPEC(2), 4 * SECOND)->counts.ready, 2);
}

static void a_copy_keeps_its_part_of_the_limit_until_it_starts_again(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:4");
    const struct service *web =
        put("web", 1, "{'command':'v1','resources':'cpus:2;mem:128','restart':{'delay_ms':2000}}", SECOND);
    const struct player *greedy = ADD(.task = small);
    players_run(&all, 500);
    rig_report(&rig, first_copy(web), TASK_FAILED);
    players_run(&all, 4 * SECOND);
    assert_int_equal(web->counts.ready, 1);
    assert_int_equal(greedy->running, 2);
}

#define START_FIRST(command, cpus)                                                                                     \
    "{'command':'" command "','resources':'cpus:" #cpus ";mem:128','update':{'order':'start-first','monitor_ms':100}}"

static void a_role_at_its_limit_is_updated_and_drained(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:2");
    (void)put("web", 1, START_FIRST("v1", 2), SECOND);
    const struct service *web = put("web", 1, START_FIRST("v2", 2), 15 * SECOND);
    assert_true(web->phase == SERVICE_STEADY && web->counts.ready == 1);
    assert_int_equal(state_version(rig.w.state, web->version)->ordinal, 2);
    uint32_t agent = first_copy(web)->agent;
    assert_int_equal(rig_apply(&rig, make_drain(agent, -1)), OUTCOME_OK);
    players_run(&all, 15 * SECOND);
    assert_true(web->counts.ready == 1 && first_copy(web)->agent != agent);
}

static void an_update_beyond_the_limit_leaves_the_old_copy_alone(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:2");
    const struct task *old = first_copy(put("web", 1, START_FIRST("v1", 2), SECOND));
    (void)put("web", 1, START_FIRST("v2", 3), 15 * SECOND);
    assert_true(old->holds && !old->kill_wanted);
}

static void a_role_at_its_limit_replaces_the_copy_of_a_lost_machine(void **unused) {
    (void)unused;
    begin(2, 8);
    limit("*", "cpus:2");
    const struct service *web = put("web", 1, SPEC(2), SECOND);
    uint32_t agent = rig.silent = first_copy(web)->agent;
    assert_int_equal(rig_apply(&rig, make_unreachable(agent, state_agent(rig.w.state, agent)->since)), OUTCOME_OK);
    players_run(&all, 3 * SECOND);
    assert_true(web->counts.ready == 1 && first_copy(web)->agent != agent);
}

/* ---- guarantees ---- */

static void a_role_that_comes_late_finds_its_guarantee_free(void **unused) {
    (void)unused;
    begin(3, 4);
    guarantee("*", "cpus:5;mem:1000");
    const struct player *greedy = ADD(.role = "batch", .task = small);
    players_run(&all, SECOND);
    assert_int_equal(greedy->running, 7);
    assert_int_equal(put("web", 6, SPEC(1), SECOND)->counts.ready, 5);
    assert_int_equal(greedy->running, 7);
}

static void a_guarantee_keeps_services_out_too_until_it_ends(void **unused) {
    (void)unused;
    begin(2, 4);
    guarantee("eng/db", "cpus:3");
    const struct service *web = put("web", 8, SPEC(1), 3 * SECOND);
    assert_int_equal(web->counts.ready, 5);
    guarantee("eng/db", "");
    players_run(&all, 500);
    assert_int_equal(web->counts.ready, 8);
}

static void a_guarantee_is_kept_inside_the_limit_above_it(void **unused) {
    (void)unused;
    begin(2, 16);
    limit("eng", "cpus:10");
    guarantee("eng/db", "cpus:4");
    const struct player *greedy = ADD(.role = "eng/batch", .task = small);
    players_run(&all, SECOND);
    const struct player *db = ADD(.role = "eng/db", .task = small);
    players_run(&all, SECOND);
    assert_true(greedy->running == 6 && db->running == 4);
}

static void a_guarantee_in_a_full_cluster_collects_what_ends_and_a_copy_still_restarts(void **unused) {
    (void)unused;
    begin(2, 4);
    const struct service *web = put("web", 1, SPEC(2), SECOND);
    const struct player *greedy = ADD(.role = "batch", .task = small, .run_ms = SECOND, .run_more_ms = SECOND);
    players_run(&all, 500);
    guarantee("db", "cpus:7");
    players_run(&all, 3 * SECOND);
    assert_int_equal(greedy->running, 0);
    rig_report(&rig, first_copy(web), TASK_FAILED);
    players_run(&all, 3 * SECOND);
    assert_int_equal(web->counts.ready, 1);
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(shares_follow_the_weights),
        TEST(an_offer_is_cut_to_the_limit_and_a_limit_of_0_bars_a_resource),
        TEST(the_frameworks_below_a_limit_divide_it),
        TEST(what_is_free_beyond_a_limit_makes_no_offer_below_it_larger),
        TEST(what_roles_at_their_limits_leave_is_offered_in_whole_agents),
        TEST(a_lower_limit_rescinds_offers_and_kills_nothing_and_a_higher_one_is_used),
        TEST(refusals_of_cut_offers_hold_for_any_number_of_roles_until_a_limit_rises),
        TEST(a_choosy_framework_at_its_limit_sees_every_agent_without_a_filter),
        TEST(an_unanswered_offer_does_not_keep_the_limit_from_the_others_of_its_role),
        TEST(copies_wait_at_the_limit_and_start_when_it_rises),
        TEST(a_copy_takes_its_part_of_the_limit_from_an_offer),
        TEST(a_copy_keeps_its_part_of_the_limit_until_it_starts_again),
        TEST(a_role_at_its_limit_is_updated_and_drained),
        TEST(an_update_beyond_the_limit_leaves_the_old_copy_alone),
        TEST(a_role_at_its_limit_replaces_the_copy_of_a_lost_machine),
        TEST(a_role_that_comes_late_finds_its_guarantee_free),
        TEST(a_guarantee_keeps_services_out_too_until_it_ends),
        TEST(a_guarantee_is_kept_inside_the_limit_above_it),
        TEST(a_guarantee_in_a_full_cluster_collects_what_ends_and_a_copy_still_restarts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
