/* SPDX-License-Identifier: Apache-2.0
 * Idle guarantees are lent, and taken back. The services of a rig are in the role "*". */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "batch_rig.h"

#define PROMPT_MS (BATCH_RIG_GRACE_MS + 600)
#define SMALL                                                                                                          \
    { .cpus = 1, .mem = 128 }
#define ADD(...) players_add(&b.players, (struct player){__VA_ARGS__})

static struct batch_rig b;

static int end(void **unused) {
    (void)unused;
    batch_rig_close(&b);
    return 0;
}

static void service_put(const char *name, uint32_t count, unsigned cpus) {
    char spec[96];
    (void)snprintf(spec, sizeof spec, "{'command':'v1','resources':'cpus:%u;mem:128'}", cpus);
    assert_in_range(rig_put(&b.rig, name, count, spec), OUTCOME_OK, OUTCOME_NO_CHANGE);
}

static int64_t services_cpus(void) {
    const struct state *state = b.rig.w.state;
    return resources_amount(&state_framework(state, state_service_by_name(state, "web")->framework)->used, "cpus") /
           1000;
}

static const struct batch *filled_by(const char *role) {
    const struct batch *batch = batch_rig_put(&b, role, RUNS(ever, 1) TIMES(1000000));
    batch_rig_run(&b, SECOND);
    return batch;
}

/* ---- guarantees ---- */

static void services_get_their_guarantee_back_in_one_grace_period_and_no_more(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    batch_rig_quota(&b, "*", "cpus:12", NULL);
    service_put("web", 3, 2);
    batch_rig_run(&b, SECOND);
    const struct batch *batch = filled_by("lab");
    assert_int_equal(batch->running, 10);
    service_put("web", 4, 2);
    service_put("api", 1, 2);
    service_put("mail", 2, 1);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(services_cpus(), 12);
    service_put("web", 9, 2);
    batch_rig_run(&b, 5 * SECOND);
    assert_int_equal(batch->evictions, 6);
    assert_int_equal(batch->launches, 10);
    assert_int_equal(batch->failures, 0);
}

static void what_the_services_give_up_is_borrowed_again(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    batch_rig_quota(&b, "*", "cpus:8", NULL);
    const struct batch *batch = filled_by("lab");
    service_put("web", 1, 8);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(batch->running, 8);
    service_put("web", 0, 8);
    batch_rig_run(&b, SECOND);
    assert_int_equal(batch->running, 16);
}

static void thousands_of_copies_share_one_grace_period(void **unused) {
    (void)unused;
    batch_rig_open(&b, 100, 32);
    batch_rig_quota(&b, "*", "cpus:3000", NULL);
    const struct batch *batch = filled_by("lab");
    service_put("web", 3000, 1);
    batch_rig_run(&b, BATCH_RIG_GRACE_MS + 2 * SECOND);
    assert_int_equal(services_cpus(), 3000);
    assert_int_equal(batch->evictions, 3000);
}

static void a_new_leader_counts_on_the_victims_of_the_last(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    batch_rig_quota(&b, "*", "cpus:8", NULL);
    const struct batch *batch = filled_by("lab");
    b.rig.forgetful = true;
    service_put("web", 2, 2);
    batch_rig_run(&b, 4 * SECOND);
    assert_int_equal(services_cpus(), 4);
    assert_int_equal(batch->evictions, 4);
}

static void victims_are_the_lowest_then_the_youngest_and_none_is_needless(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 8);
    batch_rig_quota(&b, "*", "cpus:8", NULL);
    const struct batch *low = batch_rig_put(&b, "lab", RUNS(ever, 1) ",'priority':-1");
    batch_rig_run(&b, SECOND);
    const struct batch *old = batch_rig_put(&b, "lab", RUNS(ever, 3));
    const struct batch *young = batch_rig_put(&b, "lab", RUNS(ever, 3));
    const struct batch *youngest = batch_rig_put(&b, "lab", RUNS(ever, 1));
    batch_rig_run(&b, SECOND);
    service_put("web", 1, 1);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(low->evictions, 1);
    service_put("api", 1, 3);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(young->evictions, 1);
    assert_int_equal(old->evictions + youngest->evictions, 0);
}

static void nobody_is_evicted_where_the_copy_would_not_fit_even_so(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    batch_rig_quota(&b, "*", "cpus:4", NULL);
    batch_rig_quota(&b, "lab", "cpus:2", NULL);
    const struct batch *batch = filled_by("lab");
    service_put("web", 1, 3);
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(batch->evictions, 0);
}

static void batches_of_two_roles_settle_at_their_guarantees(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    batch_rig_quota(&b, "a", "cpus:7", NULL);
    batch_rig_quota(&b, "b", "cpus:7", NULL);
    const struct batch *first = filled_by("a");
    const struct batch *second = filled_by("b");
    batch_rig_run(&b, 10 * SECOND);
    assert_int_equal(second->running, 5);
    assert_int_equal(first->evictions, 5);
    assert_int_equal(second->evictions, 0);
}

static void siblings_do_not_evict_each_other_by_their_parents_guarantee(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    batch_rig_quota(&b, "a", "cpus:8", NULL);
    const struct batch *first = filled_by("a/x");
    (void)filled_by("a/y");
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(first->evictions, 0);
}

static void services_come_before_the_batches_of_their_own_role_at_its_limit(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    batch_rig_quota(&b, "*", "cpus:6", "cpus:6");
    const struct batch *batch = filled_by("*");
    service_put("web", 2, 2);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(services_cpus(), 4);
    assert_int_equal(batch->evictions, 4);
}

static void what_is_borrowed_keeps_nobody_from_what_is_not_guaranteed(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    batch_rig_quota(&b, "idle", "cpus:8;mem:30000", NULL);
    const struct batch *batch = batch_rig_put(&b, "lab", RUNS(200, 1) TIMES(1000000));
    batch_rig_run(&b, SECOND);
    const struct player *firm = ADD(.role = "other", .task = SMALL);
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(firm->running, 4);
    assert_int_equal(batch->running, 8);
}

/* ---- frameworks ---- */

static void an_active_framework_gets_its_guarantee_and_keeps_it_without_further_victims(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    batch_rig_quota(&b, "spark", "cpus:12", NULL);
    const struct batch *batch = filled_by("lab");
    const struct player *owner = ADD(.role = "spark", .task = SMALL, .run_ms = 500, .run_more_ms = 500);
    batch_rig_run(&b, 4 * PROMPT_MS);
    assert_int_equal(batch->running, 4);
    batch_rig_run(&b, 5 * SECOND);
    assert_in_range(owner->running, 9, 12);
    assert_int_equal(batch->evictions, 12);
}

static void a_framework_that_only_revives_evicts_ever_more_rarely(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 1);
    batch_rig_quota(&b, "spark", "cpus:2", NULL);
    const struct batch *batch = filled_by("lab");
    const struct player *idle = ADD(.role = "spark", .refuse_ms = 5000);
    for (unsigned i = 0; i < 120; i++, batch_rig_run(&b, SECOND))
        pool_revive(b.rig.pool, idle->number, 1);
    assert_in_range(batch->evictions, 2, 8);
}

static void only_what_a_framework_has_borrowed_is_revocable(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    batch_rig_quota(&b, "*", "cpus:10.5", NULL);
    const struct player *framework = ADD(.role = "lab", .task = SMALL, .borrows = true);
    batch_rig_run(&b, SECOND);
    assert_int_equal(framework->running, 16);
    unsigned revocable = 0;
    for (const struct task *task = NULL; (task = state_task_next(b.rig.w.state, task ? task->number : 0));)
        revocable += task->revocable;
    assert_int_equal(revocable, 11);
    service_put("web", 10, 1);
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(services_cpus(), 10);
    assert_int_equal(framework->running, 6);
    assert_int_equal(framework->launched, 16);
}

static void a_refusal_of_what_is_revocable_ends_when_that_is_firm(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 8);
    batch_rig_quota(&b, "*", "cpus:8", NULL);
    struct player *choosy = ADD(.role = "lab", .borrows = true, .refuse_ms = 3600 * SECOND);
    batch_rig_run(&b, SECOND);
    assert_int_equal(choosy->offers, 1);
    choosy->mute = true;
    batch_rig_quota(&b, "*", "cpus:1", NULL);
    batch_rig_run(&b, SECOND);
    assert_non_null(offer_held(&b.rig, choosy->number));
    assert_false(offer_held(&b.rig, choosy->number)->revocable);
}

/* ---- priorities ---- */

static void a_higher_priority_evicts_in_its_own_role_only(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    const struct batch *foreign = batch_rig_put(&b, "other", RUNS(ever, 1) TIMES(4) ",'priority':-5");
    batch_rig_run(&b, SECOND);
    const struct batch *low = filled_by("lab");
    const struct batch *high = batch_rig_put(&b, "lab", RUNS(ever, 2) TIMES(9) ",'priority':1");
    batch_rig_run(&b, PROMPT_MS);
    assert_int_equal(high->running, 2);
    batch_rig_run(&b, 5 * SECOND);
    assert_int_equal(low->evictions, 4);
    assert_int_equal(foreign->evictions + high->evictions, 0);
}

static void a_higher_priority_evicts_for_the_limit_of_its_role(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    batch_rig_quota(&b, "lab", NULL, "cpus:4");
    const struct batch *low = filled_by("lab");
    batch_rig_await(&b, batch_rig_put(&b, "lab", RUNS(ever, 3) ",'priority':1"), PROMPT_MS);
    assert_int_equal(low->evictions, 3);
    assert_int_equal(low->launches, 4);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(services_get_their_guarantee_back_in_one_grace_period_and_no_more, end),
        cmocka_unit_test_teardown(what_the_services_give_up_is_borrowed_again, end),
        cmocka_unit_test_teardown(thousands_of_copies_share_one_grace_period, end),
        cmocka_unit_test_teardown(a_new_leader_counts_on_the_victims_of_the_last, end),
        cmocka_unit_test_teardown(victims_are_the_lowest_then_the_youngest_and_none_is_needless, end),
        cmocka_unit_test_teardown(nobody_is_evicted_where_the_copy_would_not_fit_even_so, end),
        cmocka_unit_test_teardown(batches_of_two_roles_settle_at_their_guarantees, end),
        cmocka_unit_test_teardown(siblings_do_not_evict_each_other_by_their_parents_guarantee, end),
        cmocka_unit_test_teardown(services_come_before_the_batches_of_their_own_role_at_its_limit, end),
        cmocka_unit_test_teardown(what_is_borrowed_keeps_nobody_from_what_is_not_guaranteed, end),
        cmocka_unit_test_teardown(an_active_framework_gets_its_guarantee_and_keeps_it_without_further_victims, end),
        cmocka_unit_test_teardown(a_framework_that_only_revives_evicts_ever_more_rarely, end),
        cmocka_unit_test_teardown(only_what_a_framework_has_borrowed_is_revocable, end),
        cmocka_unit_test_teardown(a_refusal_of_what_is_revocable_ends_when_that_is_firm, end),
        cmocka_unit_test_teardown(a_higher_priority_evicts_in_its_own_role_only, end),
        cmocka_unit_test_teardown(a_higher_priority_evicts_for_the_limit_of_its_role, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
