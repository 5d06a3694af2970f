/* SPDX-License-Identifier: Apache-2.0
 * Elastic batches yield to the fair shares of other roles. Most tests count the evictions, because every eviction that
 * does not lead to the final state is lost work. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/rng.h"
#include "batch_rig.h"
#include "scheduler/pool/private.h"

#define ELASTIC   ",'elastic':true"
#define MANY      TIMES(1000)
#define SETTLE_MS (ELASTIC_WAIT_MS + BATCH_RIG_GRACE_MS + 2 * SECOND)
#define CALM_MS   (30 * SECOND) /* long enough for several further claims of each request */

static struct batch_rig b;

static int end(void **unused) {
    (void)unused;
    batch_rig_close(&b);
    return 0;
}

static void role_set(Conclave__Log__RoleTerms terms) {
    Conclave__Log__RoleTerms *list = &terms;
    assert_int_equal(RIG_DO(&b.rig, role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
}

static void weight_set(const char *role, uint32_t weight) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT;
    terms.role = (char *)role;
    terms.has_weight_milli = true;
    terms.weight_milli = weight * 1000;
    role_set(terms);
}

static const struct batch *start(const char *role, const char *members) {
    const struct batch *batch = batch_rig_put(&b, role, members);
    batch_rig_run(&b, SECOND);
    return batch;
}

static void leader_change(void) {
    planner_lead(b.rig.planner, false);
    batch_queue_lead(b.rig.queue, true);
    pool_term_ended(b.rig.pool);
    planner_lead(b.rig.planner, true);
}

static void two_roles_converge_to_their_weights_in_one_grace_period(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    weight_set("late", 3);
    const struct batch *early = start("early", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *late = batch_rig_put(&b, "late", RUNS(ever, 1) MANY ELASTIC);
    batch_rig_run(&b, ELASTIC_WAIT_MS - SECOND / 2);
    assert_int_equal(early->evictions, 0);
    batch_rig_run(&b, SECOND);
    assert_true(batch_queue_reclaims(b.rig.queue, late->number));
    batch_rig_run(&b, BATCH_RIG_GRACE_MS);
    assert_int_equal(late->running, 9);
    batch_rig_run(&b, CALM_MS);
    assert_false(batch_queue_reclaims(b.rig.queue, late->number));
    assert_int_equal(early->running, 3);
    assert_int_equal(early->evictions, 9);
    assert_int_equal(early->failures, 0);
    assert_int_equal(late->evictions, 0);
    assert_int_equal(pool_figures(b.rig.pool).share_evictions, 9);
}

static void only_elastic_batches_yield_and_a_role_sets_the_default(void **unused) {
    (void)unused;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT;
    batch_rig_open(&b, 1, 10);
    weight_set("late", 100);
    const struct batch *before = start("lab/x", RUNS(ever, 1) TIMES(2));
    terms.role = (char *)"lab";
    terms.has_elastic = terms.elastic = true;
    role_set(terms);
    const struct batch *by_role = start("lab/x", RUNS(ever, 1) TIMES(2));
    const struct batch *opted_out = start("lab/x", RUNS(ever, 1) TIMES(2) ",'elastic':false");
    const struct batch *once = start("lab/x", RUNS(ever, 1) TIMES(2) ",'no_requeue':true");
    const struct batch *executors = start("lab/x", RUNS(ever, 1) TIMES(2) ",'no_requeue':true" ELASTIC);
    const struct batch *late = start("late", RUNS(ever, 1) MANY);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(late->running, 4);
    assert_int_equal(by_role->evictions, 2);
    assert_int_equal(batch_cell(executors, 0).cause, CAUSE_PREEMPTED);
    assert_int_equal(before->evictions + opted_out->evictions + once->evictions, 0);
}

static void an_odd_slot_does_not_go_back_and_forth(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 5);
    const struct batch *first = start("a", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *second = start("b", RUNS(ever, 1) MANY ELASTIC);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(second->running, 2);
    assert_int_equal(first->evictions + second->evictions, 2);
}

static void nothing_is_evicted_for_work_that_could_not_start(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    batch_rig_quota(&b, "limited", NULL, "cpus:0.5");
    weight_set("large", 100);
    const struct batch *full = start("lab", RUNS(ever, 1) MANY ELASTIC);
    (void)start("large", RUNS(ever, 5));
    (void)start("limited", RUNS(ever, 1));
    (void)start("choosy", "'spec':{'command':'ever','resources':'cpus:1;mem:128','constraints':['node.id==none']}");
    (void)start("lab", RUNS(ever, 1));
    (void)players_add(&b.players, (struct player){.role = "idle"});
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(full->evictions, 0);
}

static void a_role_within_its_share_does_not_pay_for_one_that_is_not_elastic(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    (void)start("rigid", RUNS(ever, 1) TIMES(7));
    const struct batch *elastic = start("elastic", RUNS(ever, 1) MANY ELASTIC);
    (void)start("late", RUNS(ever, 1) MANY);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(elastic->running, 4);
    assert_int_equal(elastic->evictions, 1);
}

static void what_a_modest_role_leaves_is_divided_by_weight(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 13);
    weight_set("late", 2);
    weight_set("modest", 10);
    (void)start("modest", RUNS(ever, 1));
    const struct batch *early = start("early", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *late = start("late", RUNS(ever, 1) MANY ELASTIC);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(late->running, 8);
    assert_int_equal(early->evictions + late->evictions, 8);
}

static void the_role_that_asks_first_starts_nothing_that_the_next_would_evict(void **unused) {
    (void)unused;
    batch_rig_open(&b, 5, 4);
    weight_set("heavy", 3);
    const struct batch *early = start("early", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *light = batch_rig_put(&b, "light", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *heavy = batch_rig_put(&b, "heavy", RUNS(ever, 1) MANY ELASTIC);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(heavy->running, 12);
    assert_int_equal(light->launches, 4);
    assert_int_equal(early->evictions, 16);
}

static void nested_roles_yield_as_a_branch_and_keep_their_part_of_it(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    const struct batch *large = start("lab/large", RUNS(ever, 1) TIMES(13) ELASTIC);
    const struct batch *small = start("lab/small", RUNS(ever, 1) TIMES(3) ELASTIC);
    const struct batch *shop = start("shop", RUNS(ever, 1) MANY);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(shop->running, 8);
    assert_int_equal(large->evictions, 8);
    assert_int_equal(small->evictions, 0);
}

static void siblings_share_the_limit_of_their_parent(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    batch_rig_quota(&b, "lab", NULL, "cpus:8");
    const struct batch *first =
        start("lab/a", "'spec':{'command':'ever','resources':'cpus:1;mem:128','max_per_machine':2}" MANY ELASTIC);
    const struct batch *second = batch_rig_put(&b, "lab/b", RUNS(ever, 1) MANY ELASTIC);
    batch_rig_run(&b, ELASTIC_WAIT_MS + BATCH_RIG_GRACE_MS * 3 / 4);
    assert_int_equal(pool_figures(b.rig.pool).nominations, 4);
    batch_rig_run(&b, BATCH_RIG_GRACE_MS);
    assert_int_equal(second->running, 4);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(first->evictions + second->evictions, 4);
}

static void a_limit_bounds_the_claim_and_a_guarantee_bounds_the_loss(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    batch_rig_quota(&b, "lab", "cpus:7", NULL);
    batch_rig_quota(&b, "shop", NULL, "cpus:2");
    weight_set("shop", 100);
    const struct batch *lab = start("lab", RUNS(ever, 2) MANY ELASTIC);
    const struct batch *shop = start("shop", RUNS(ever, 1) MANY);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(lab->evictions, 1);
    batch_rig_quota(&b, "shop", NULL, "");
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(shop->running, 4);
    assert_int_equal(lab->evictions, 2);
}

static void dominant_shares_decide_between_different_resources(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 16);
    const struct batch *memory = start("a", "'spec':{'command':'ever','resources':'cpus:1;mem:2000'}" MANY ELASTIC);
    const struct batch *cpus = start("b", "'spec':{'command':'ever','resources':'cpus:2;mem:1000'}" MANY ELASTIC);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(memory->running, 5);
    assert_int_equal(cpus->running, 5);
    assert_int_equal(memory->evictions + cpus->evictions, 3);
}

static void a_gang_yields_only_as_a_whole_and_not_below_the_claim(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *large = start("lab", GANG(8, ever, 1) ELASTIC);
    const struct batch *small = start("lab", GANG(4, ever, 1) ELASTIC);
    const struct batch *shop = start("shop", RUNS(ever, 1) MANY);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(large->running, 8);
    assert_int_equal(large->launches, 8);
    assert_int_equal(small->launches, 4);
    assert_int_equal(shop->running, 4);
}

static void a_waiting_gang_evicts_for_all_its_members_or_for_none(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *lab = start("lab", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *greedy = start("shop", GANG(7, ever, 1));
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(lab->evictions, 0);
    const struct batch *fair = start("shop", GANG(3, ever, 2));
    batch_rig_await(&b, fair, SETTLE_MS);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(greedy->launches, 0);
    assert_int_equal(lab->evictions, 6);
}

static void the_highest_priority_gets_what_its_role_regains(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    (void)start("lab", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *low = start("shop", RUNS(ever, 1) MANY);
    const struct batch *high = start("shop", RUNS(ever, 1) TIMES(3) ",'priority':1");
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(high->running, 3);
    assert_int_equal(low->launches, 1);
}

static void a_framework_regains_its_share(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *lab = start("lab", RUNS(ever, 1) TIMES(11) ELASTIC);
    const struct player *shop =
        players_add(&b.players, (struct player){.role = "shop", .task = {.cpus = 1, .mem = 128}});
    batch_rig_run(&b, 2 * CALM_MS);
    assert_int_equal(shop->running, 6);
    assert_int_equal(lab->evictions, 5);
}

static void a_new_leader_uses_the_evictions_of_its_predecessor(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    const struct batch *lab = start("lab", RUNS(ever, 1) MANY ELASTIC);
    const struct batch *shop = batch_rig_put(&b, "shop", RUNS(ever, 4) MANY);
    batch_rig_run(&b, ELASTIC_WAIT_MS + SECOND / 2);
    assert_int_equal(lab->evictions, 8);
    leader_change();
    batch_rig_run(&b, SECOND / 4);
    assert_int_equal(pool_figures(b.rig.pool).nominations, 2);
    batch_rig_run(&b, CALM_MS);
    assert_int_equal(shop->running, 2);
    assert_int_equal(lab->evictions, 8);
}

static uint64_t evictions_sum(void) {
    uint64_t sum = 0;
    for (const struct batch *batch = NULL; (batch = state_batch_next(b.rig.w.state, batch ? batch->number : 0));)
        sum += batch->evictions;
    return sum;
}

static void random_batch_start(struct rng *rng, const char *role) {
    char members[256];
    const bool is_gang = rng_below(rng, 4) == 0;
    (void)snprintf(members, sizeof members, "'spec':{'command':'ever','resources':'cpus:%d;mem:%d'%s%s",
                   1 + (int)rng_below(rng, 3), 500 << rng_below(rng, 4),
                   is_gang ? ",'port_names':['gang']},'gang':3" : "}" TIMES(20), rng_below(rng, 5) ? ELASTIC : "");
    (void)start(role, members);
}

static void any_mix_of_endless_batches_comes_to_rest(void **unused) {
    (void)unused;
    static const char *const roles[] = {"a", "a/x", "a/y", "b", "b/z", "c"};
    uint64_t evictions = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct rng rng;
        rng_seed(&rng, seed);
        if (seed > 1) batch_rig_close(&b);
        batch_rig_open(&b, 3, 8);
        weight_set(roles[rng_below(&rng, 6)], 2 + (uint32_t)rng_below(&rng, 3));
        if (seed % 3 == 0) batch_rig_quota(&b, "a", NULL, "cpus:12");
        if (seed % 4 == 0) batch_rig_quota(&b, "b", "cpus:5", NULL);
        for (int i = 0; i < 6; i++)
            random_batch_start(&rng, roles[rng_below(&rng, 6)]);
        batch_rig_run(&b, 2 * CALM_MS);
        const uint64_t settled = evictions_sum();
        batch_rig_run(&b, CALM_MS);
        if (evictions_sum() != settled) fail_msg("seed %d keeps evicting", (int)seed);
        evictions += settled;
    }
    assert_true(evictions > 12);
}

/* ---- updates ---- */

#define UPDATE(of, ...) RIG_DO(&b.rig, batch_change, .batch = (of)->number, .what = (char *)"update", __VA_ARGS__)

static void a_lower_throttle_stops_nothing_and_a_higher_one_starts_more(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    const struct batch *batch = start("*", RUNS(ever, 1) MANY ",'max_running':4");
    assert_int_equal(UPDATE(batch, .has_max_running = true, .max_running = 2), OUTCOME_OK);
    batch_rig_run(&b, 2 * SECOND);
    assert_int_equal(batch->running, 4);
    assert_int_equal(batch->launches, 4);
    assert_int_equal(UPDATE(batch, .has_max_running = true, .max_running = 6), OUTCOME_OK);
    batch_rig_run(&b, SECOND);
    assert_int_equal(batch->running, 6);
    assert_int_equal(UPDATE(batch, .has_max_running = true), OUTCOME_OK);
    batch_rig_run(&b, SECOND);
    assert_int_equal(batch->running, 8);
    const struct batch *gang = start("*", GANG(3, ever, 1));
    assert_int_equal(UPDATE(gang, .has_max_running = true, .max_running = 2), OUTCOME_REFUSED);
}

static void only_an_operator_extends_a_time_limit(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    const struct batch *batch = start("*", RUNS(ever, 1) MANY);
    assert_int_equal(UPDATE(batch, .has_time_limit_ms = true, .time_limit_ms = 9000), OUTCOME_OK);
    assert_int_equal(UPDATE(batch, .has_time_limit_ms = true, .time_limit_ms = 9000), OUTCOME_NO_CHANGE);
    assert_int_equal(UPDATE(batch, .has_time_limit_ms = true, .time_limit_ms = 9001), OUTCOME_REFUSED);
    assert_int_equal(UPDATE(batch, .has_time_limit_ms = true), OUTCOME_REFUSED);
    batch_rig_run(&b, SECOND);
    assert_int_equal(UPDATE(batch, .has_time_limit_ms = true, .has_may_extend = true, .may_extend = true), OUTCOME_OK);
    assert_int_equal(batch_time_limit_ms(batch), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(two_roles_converge_to_their_weights_in_one_grace_period, end),
        cmocka_unit_test_teardown(only_elastic_batches_yield_and_a_role_sets_the_default, end),
        cmocka_unit_test_teardown(an_odd_slot_does_not_go_back_and_forth, end),
        cmocka_unit_test_teardown(nothing_is_evicted_for_work_that_could_not_start, end),
        cmocka_unit_test_teardown(a_role_within_its_share_does_not_pay_for_one_that_is_not_elastic, end),
        cmocka_unit_test_teardown(what_a_modest_role_leaves_is_divided_by_weight, end),
        cmocka_unit_test_teardown(the_role_that_asks_first_starts_nothing_that_the_next_would_evict, end),
        cmocka_unit_test_teardown(nested_roles_yield_as_a_branch_and_keep_their_part_of_it, end),
        cmocka_unit_test_teardown(siblings_share_the_limit_of_their_parent, end),
        cmocka_unit_test_teardown(a_limit_bounds_the_claim_and_a_guarantee_bounds_the_loss, end),
        cmocka_unit_test_teardown(dominant_shares_decide_between_different_resources, end),
        cmocka_unit_test_teardown(a_gang_yields_only_as_a_whole_and_not_below_the_claim, end),
        cmocka_unit_test_teardown(a_waiting_gang_evicts_for_all_its_members_or_for_none, end),
        cmocka_unit_test_teardown(the_highest_priority_gets_what_its_role_regains, end),
        cmocka_unit_test_teardown(a_framework_regains_its_share, end),
        cmocka_unit_test_teardown(a_new_leader_uses_the_evictions_of_its_predecessor, end),
        cmocka_unit_test_teardown(any_mix_of_endless_batches_comes_to_rest, end),
        cmocka_unit_test_teardown(a_lower_throttle_stops_nothing_and_a_higher_one_starts_more, end),
        cmocka_unit_test_teardown(only_an_operator_extends_a_time_limit, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
