/* SPDX-License-Identifier: Apache-2.0
 * The queue and the pool place the tasks of batches. The oracle judges each tick besides. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/rng.h"
#include "batch_rig.h"
#include "scheduler/pool/private.h"

static struct batch_rig b;

static int end(void **unused) {
    (void)unused;
    batch_rig_close(&b);
    return 0;
}

static void an_array_fills_the_cluster_in_one_command_and_runs_each_index_once(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(100, 1) TIMES(100));
    uint64_t commands = b.rig.commands;
    batch_rig_run(&b, RIG_TICK_MS);
    assert_int_equal(b.rig.commands, commands + 1);
    for (; batch_waiting(batch) > 0; batch_rig_run(&b, RIG_TICK_MS))
        assert_int_equal(batch->running, 12);
    batch_rig_run(&b, SECOND);
    assert_int_equal(batch_phase(batch), BATCH_SUCCEEDED);
    assert_int_equal(batch_queue_grants(b.rig.queue), 100);
    assert_int_equal(batch_queue_count(b.rig.queue), 0);
}

static void a_new_leader_after_each_command_starts_nothing_twice(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    b.rig.forgetful = true;
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(100, 1) TIMES(40));
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(batch->succeeded, 40);
    assert_int_equal(batch->launches, 40);
}

static void priority_comes_first_and_then_age(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 8);
    const struct batch *old = batch_rig_put(&b, "*", RUNS(ever, 2) TIMES(2));
    const struct batch *young = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(9));
    const struct batch *youngest = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(9));
    const struct batch *urgent = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(3) ",'priority':1");
    batch_rig_run(&b, RIG_TICK_MS);
    assert_int_equal(urgent->running, 3);
    assert_int_equal(old->running, 2);
    assert_int_equal(young->running, 1);
    assert_int_equal(youngest->running, 0);
}

static void roles_share_whatever_their_priorities_are(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *first = batch_rig_put(&b, "a", RUNS(200, 1) TIMES(1000000) ",'priority':9");
    batch_rig_run(&b, SECOND);
    const struct batch *second = batch_rig_put(&b, "b", RUNS(200, 1) TIMES(1000000));
    const struct player *third =
        players_add(&b.players, (struct player){.role = "c", .task = {.cpus = 1, .mem = 128}, .run_ms = 300});
    batch_rig_run(&b, 2 * SECOND);
    assert_in_range(first->running, 3, 5);
    assert_in_range(second->running, 3, 5);
    assert_in_range(third->launched, 12, 40);
    assert_int_equal(second->evictions, 0);
}

static void tasks_without_a_size_spread_and_others_are_packed(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 8);
    const struct batch *sized = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(3));
    batch_rig_run(&b, RIG_TICK_MS);
    assert_int_equal(batch_rig_tasks_on(&b, sized, 1), 3);
    const struct batch *unsized = batch_rig_put(&b, "*", "'spec':{'command':'ever'}" TIMES(30));
    batch_rig_run(&b, RIG_TICK_MS);
    for (uint32_t agent = 1; agent <= 3; agent++)
        assert_in_range(batch_rig_tasks_on(&b, unsized, agent), 8, 11);
}

static void each_bound_on_the_number_holds(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 16);
    b.rig.tasks_max = 8;
    batch_rig_quota(&b, "limited", NULL, "cpus:2");
    const struct batch *few = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(99) ",'max_running':3");
    const struct batch *apart = batch_rig_put(&b, "*", "'spec':{'command':'ever','max_per_machine':2}" TIMES(99));
    const struct batch *limited = batch_rig_put(&b, "limited", RUNS(ever, 1) TIMES(99));
    batch_rig_run(&b, SECOND);
    const struct batch *rest = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(99));
    batch_rig_run(&b, SECOND);
    assert_int_equal(few->running, 3);
    assert_int_equal(apart->running, 4);
    assert_int_equal(limited->running, 2);
    assert_int_equal(rest->running, 7);
    assert_int_equal(batch_queue_grants(b.rig.queue), 16);
}

static void a_batch_that_no_machine_takes_holds_up_no_other(void **unused) {
    (void)unused;
    char members[256];
    batch_rig_open(&b, 2, 4);
    (void)snprintf(members, sizeof members, "'spec':{'command':'ever','constraints':['node.id==%s']}" TIMES(5),
                   state_agent(b.rig.w.state, 2)->id);
    const struct batch *confined =
        batch_rig_put(&b, "*", "'spec':{'command':'ever','image':'busybox','confined':true}");
    const struct batch *bound = batch_rig_put(&b, "*", members);
    const struct batch *plain = batch_rig_put(&b, "*", "'spec':{'command':'ever'}");
    batch_rig_run(&b, SECOND);
    assert_int_equal(confined->launches, 0);
    assert_int_equal(batch_rig_tasks_on(&b, bound, 2), 5);
    assert_int_equal(plain->running, 1);
}

static void a_batch_waits_for_the_key_of_its_secrets(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    b.rig.keyless = true;
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(ever, 1));
    batch_rig_run(&b, 2 * SECOND);
    assert_int_equal(batch->launches, 0);
    b.rig.keyless = false;
    batch_rig_await(&b, batch, 2 * SECOND);
}

static void dependents_follow_without_any_poll(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 8);
    const struct batch *first = batch_rig_put(&b, "*", RUNS(200, 1) TIMES(8) ",'max_running':2");
    const struct batch *by_index =
        batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(8) ",'after':[{'batch':1,'condition':'SAME_INDEX'}]");
    const struct batch *failing =
        batch_rig_put(&b, "*", RUNS(exit, 1) ",'after':[{'batch':1,'condition':'SUCCEEDED'}]");
    const struct batch *in_vain =
        batch_rig_put(&b, "*", RUNS(ever, 1) ",'after':[{'batch':3,'condition':'SUCCEEDED'}]");
    for (unsigned tick = 0; tick < 60; tick++, batch_rig_run(&b, RIG_TICK_MS)) {
        assert_int_equal(by_index->running, first->succeeded);
        assert_int_equal(failing->launches, first->succeeded == 8);
    }
    assert_int_equal(in_vain->broken_by, failing->number);
}

static void a_large_batch_is_cancelled_and_removed_in_sweeps(void **unused) {
    (void)unused;
    batch_rig_open(&b, 20, 100);
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(1000000));
    batch_rig_run(&b, RIG_TICK_MS);
    assert_int_equal(batch->running, 2000);
    batch_rig_change(&b, batch, "cancel");
    batch_rig_run(&b, 2 * SECOND);
    assert_int_equal(batch_phase(batch), BATCH_CANCELLED);
    batch_rig_change(&b, batch, "remove");
    batch_rig_run(&b, SECOND);
    assert_int_equal(state_batch_count(b.rig.w.state), 0);
    assert_int_equal(batch_queue_count(b.rig.queue), 0);
}

static void refused_launches_are_repeated_ever_more_slowly(void **unused) {
    (void)unused;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    batch_rig_open(&b, 10, 1000);
    config.has_framework_bytes = true;
    config.framework_bytes = 1u << 20;
    assert_int_equal(rig_apply(&b.rig, make_config(&config)), OUTCOME_OK);
    const struct batch *batch =
        batch_rig_put(&b, "*", "'spec':{'command':'ever','resources':'cpus:0.5;mem:1'}" TIMES(20000));
    batch_rig_run(&b, 8 * SECOND);
    assert_in_range(batch->running, 1, 19999);
    uint64_t commands = b.rig.commands;
    batch_rig_run(&b, 13 * SECOND);
    assert_in_range(b.rig.commands - commands, 1, 3);
}

static void a_broken_machine_does_not_eat_the_array(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 2);
    b.broken = 1;
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(20000, 1) TIMES(1000));
    batch_rig_run(&b, 60 * SECOND);
    assert_in_range(batch->failed, 3, 2 + 3);
    assert_int_equal(batch_queue_excluded(b.rig.queue, batch->number, 0), 1);
    const struct batch *other = batch_rig_put(&b, "*", RUNS(20000, 1));
    batch_rig_await(&b, other, RIG_TICK_MS);
    b.broken = 0;
    batch_rig_run(&b, 110 * SECOND);
    assert_int_equal(batch_rig_tasks_on(&b, batch, 1), 2);
}

static void a_mended_machine_is_used_again_before_any_task_has_succeeded(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    b.broken = 1;
    b.announces = true;
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(100));
    batch_rig_run(&b, SECOND);
    b.broken = 0;
    batch_rig_run(&b, 7 * SECOND);
    assert_int_equal(batch_rig_tasks_on(&b, batch, 1), 1);
    batch_rig_run(&b, 10 * SECOND);
    assert_int_equal(batch_rig_tasks_on(&b, batch, 1), 4);
}

static void a_broken_machine_gets_three_trials_and_more_only_when_the_owner_says(void **unused) {
    uint32_t failures = 0;
    (void)unused;
    batch_rig_open(&b, 3, 4);
    b.broken = 2;
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(20000, 1) TIMES(100));
    batch_rig_run(&b, 160 * SECOND);
    assert_int_equal(batch->failed, 4 + 3);
    batch_rig_change(&b, batch, "hold");
    batch_rig_change(&b, batch, "release");
    while (!batch_has_ended(batch))
        batch_rig_run(&b, 10 * SECOND);
    assert_int_equal(batch->failed, 4 + 3 + 3);
    assert_int_equal(batch_queue_count(b.rig.queue), 0);
    assert_int_equal(batch_queue_failing(b.rig.queue, batch->number, 0, &failures), 2);
    assert_int_equal(failures, batch->failed);
    assert_int_equal(batch_queue_failing(b.rig.queue, batch->number, 2, &failures), 0);
}

static void tasks_that_fail_by_their_own_fault_cost_no_machine(void **unused) {
    (void)unused;
    for (uint32_t percent = 10; percent < 100; percent += 40) {
        batch_rig_open(&b, 8, 1);
        b.failing_percent = percent;
        const struct batch *batch = batch_rig_put(&b, "*", RUNS(500, 1) TIMES(1000));
        uint64_t begun_ms = b.rig.now_ms, least_ms = 1000 / 8 * (RIG_TICK_MS + 775 * (100 - percent) / 100);
        while (!batch_has_ended(batch) && b.rig.now_ms < begun_ms + 2 * least_ms)
            batch_rig_run(&b, SECOND);
        assert_in_range(b.rig.now_ms - begun_ms, least_ms / 2, least_ms * 5 / 4);
        if (percent < 90) batch_rig_close(&b);
    }
}

static void a_batch_that_fails_everywhere_is_not_slowed(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 2);
    const struct batch *batch = batch_rig_put(&b, "*", RUNS(exit, 1) TIMES(120));
    batch_rig_run(&b, 21 * RIG_TICK_MS);
    assert_int_equal(batch->failed, 120);
}

static void thousands_of_waiting_batches_add_no_work(void **unused) {
    (void)unused;
    char members[128];
    batch_rig_open(&b, 10, 1);
    for (unsigned i = 0; i < 2000; i++) {
        (void)snprintf(members, sizeof members, "'spec':{'command':'ever','resources':'cpus:2;mem:%u'}", 100 + i);
        (void)batch_rig_put(&b, "*", members);
    }
    for (unsigned i = 0; i < 2000; i++)
        (void)batch_rig_put(&b, "*", RUNS(50, 1));
    batch_rig_run(&b, SECOND);
    struct pool *pool = b.rig.pool;
    struct services_leaf *leaf = services_get(pool, state_batch(b.rig.w.state, 1)->framework);
    assert_int_equal(pending_batch_demands(&pool->demands), 2001);
    assert_int_equal(state_batch(b.rig.w.state, 2050)->succeeded, 1);
    pool->work = 0;
    assert_non_null(batch_order_next(pool, leaf, NULL, &(struct resources_size){{1500, 777000, 0}}));
    assert_int_equal(-pool->work, WORK_VISIT);
}

#define BY(user, command, cpus)                                                                                        \
    "'spec':{'user':'" #user "','command':'" #command "','resources':'cpus:" #cpus ";mem:128'}"
#define GANG_BY(user, command)                                                                                         \
    "'gang':2,'spec':{'user':'" #user "','command':'" #command "','resources':'cpus:1;mem:128','port_names':['gang']}"

static void users_share_resources_and_each_keeps_its_order(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 14);
    const struct batch *first = batch_rig_put(&b, "*", BY(ann, ever, 1) TIMES(3));
    const struct batch *second = batch_rig_put(&b, "*", BY(ann, ever, 0.5) TIMES(2000));
    const struct batch *third = batch_rig_put(&b, "*", BY(ann, ever, 1) TIMES(2000));
    const struct batch *large = batch_rig_put(&b, "*", BY(bob, ever, 2) TIMES(2000));
    const struct batch *urgent = batch_rig_put(&b, "*", BY(cid, ever, 1) TIMES(6) ",'priority':1");
    batch_rig_run(&b, SECOND);
    assert_int_equal(urgent->running, 6);
    assert_int_equal(large->running, 2);
    assert_int_equal(first->running, 3);
    assert_int_equal(second->running, 2);
    assert_int_equal(third->running, 0);
}

static void users_take_turns_on_a_single_slot(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 1);
    const struct batch *all[] = {batch_rig_put(&b, "*", BY(ann, 100, 1) TIMES(2000)),
                                 batch_rig_put(&b, "*", BY(bob, 100, 1) TIMES(2000)),
                                 batch_rig_put(&b, "*", BY(cid, 100, 1) TIMES(2000))};
    batch_rig_run(&b, 5 * SECOND);
    assert_true(all[2]->launches >= 5);
    for (unsigned i = 0; i < 2; i++)
        assert_in_range(all[i]->launches, all[2]->launches, all[2]->launches + 1);
}

static void a_new_leader_counts_the_tasks_that_already_run(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 8);
    b.rig.forgetful = true;
    batch_rig_await(&b, batch_rig_put(&b, "*", BY(ann, ever, 1) TIMES(3)), SECOND);
    const struct batch *more = batch_rig_put(&b, "*", BY(ann, ever, 1) TIMES(99));
    const struct batch *other = batch_rig_put(&b, "*", BY(bob, ever, 1) TIMES(99));
    batch_rig_run(&b, SECOND);
    assert_int_equal(more->running, 1);
    assert_int_equal(other->running, 4);
}

static void a_larger_task_of_a_colleague_starts_with_and_without_a_limit(void **unused) {
    (void)unused;
    for (int limited = 0; limited < 2; limited++) {
        batch_rig_open(&b, 1, limited ? 16 : 6);
        if (limited) batch_rig_quota(&b, "lab", NULL, "cpus:6");
        const struct batch *many = batch_rig_put(&b, "lab", BY(ann, 1000, 1) TIMES(2000));
        (void)batch_rig_put(&b, "lab", BY(cid, ever, 7)); /* It can never start, and must hold up nobody. */
        batch_rig_run(&b, 3 * SECOND);
        batch_rig_await(&b, batch_rig_put(&b, "lab", BY(bob, ever, 4)), POOL_STARVING_MS + 4 * SECOND);
        batch_rig_run(&b, 3 * SECOND);
        assert_int_equal(many->running, 2);
        assert_int_equal(many->evictions, 0);
        if (!limited) batch_rig_close(&b);
    }
}

static void a_queue_of_gangs_does_not_keep_a_colleague_waiting(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 2);
    for (unsigned i = 0; i < 40; i++)
        (void)batch_rig_put(&b, "*", GANG_BY(ann, 1000));
    batch_rig_run(&b, SECOND);
    batch_rig_await(&b, batch_rig_put(&b, "*", BY(bob, 100, 1)), 5 * SECOND);
    batch_rig_await(&b, batch_rig_put(&b, "*", GANG_BY(bob, 100)), 7 * SECOND);
}

static void hundreds_of_waiting_users_add_no_work(void **unused) {
    (void)unused;
    char members[128];
    batch_rig_open(&b, 1, 1);
    for (unsigned i = 0; i < 300; i++) {
        (void)snprintf(members, sizeof members, "'spec':{'user':'u%u','command':'ever','resources':'cpus:2;mem:9'}", i);
        (void)batch_rig_put(&b, "*", members);
    }
    const struct batch *small = batch_rig_put(&b, "*", BY(ann, 50, 1) TIMES(99));
    batch_rig_run(&b, SECOND);
    assert_true(small->succeeded > 0);
    struct pool *pool = b.rig.pool;
    pool->work = 0;
    assert_non_null(batch_order_next(pool, services_get(pool, small->framework), NULL,
                                     &(struct resources_size){{1500, 777000, 0}}));
    assert_int_equal(-pool->work, WORK_VISIT);
}

static void shortcuts_never_skip_an_entry_that_fits(void **unused) {
    static struct fit_order order;
    static struct fit_entry entries[60];
    struct rng rng;
    (void)unused;
    batch_rig_open(&b, 1, 1);
    rng_seed(&rng, 1);
    for (unsigned round = 0; round < 20000; round++) {
        struct fit_entry *entry = &entries[rng_below(&rng, 60)];
        const struct resources_size size = {{(int64_t)rng_below(&rng, 20), (int64_t)rng_below(&rng, 20), 0}};
        const struct resources_size room = {{(int64_t)rng_below(&rng, 8), (int64_t)rng_below(&rng, 8), 0}};
        if (round % 4 == 0)
            fit_order_remove(&order, entry);
        else
            fit_order_put(&order, entry, rng_below(&rng, 3), size);
        const struct ranked *at = ranking_from(&order.entries, 0);
        while (at && !resources_size_within(&fit_entry_of(at)->size, &room))
            at = ranked_next(at);
        assert_ptr_equal(fit_order_next(&order, NULL, &room, &(int64_t){0}), fit_entry_of(at));
    }
}

static void a_task_that_cannot_be_requeued_is_evicted_last(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 2);
    const struct batch *plain = batch_rig_put(&b, "*", RUNS(ever, 1));
    const struct batch *once = batch_rig_put(&b, "*", RUNS(ever, 1) ",'no_requeue':true");
    batch_rig_run(&b, SECOND);
    batch_rig_await(&b, batch_rig_put(&b, "*", RUNS(ever, 1) ",'priority':1"), 5 * SECOND);
    assert_true(plain->evictions == 1 && once->running == 1);
}

static void a_task_that_cannot_be_requeued_is_not_backfilled(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    batch_rig_await(&b, batch_rig_put(&b, "*", RUNS(ever, 1) ",'time_limit_ms':100000"), SECOND);
    (void)batch_rig_put(&b, "*", GANG(4, ever, 1));
    batch_rig_run(&b, SECOND);
    const struct batch *once = batch_rig_put(&b, "*", RUNS(ever, 1) ",'time_limit_ms':9000,'no_requeue':true");
    batch_rig_await(&b, batch_rig_put(&b, "*", RUNS(ever, 1) ",'time_limit_ms':9000"), 3 * SECOND);
    assert_int_equal(once->launches, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_array_fills_the_cluster_in_one_command_and_runs_each_index_once, end),
        cmocka_unit_test_teardown(a_new_leader_after_each_command_starts_nothing_twice, end),
        cmocka_unit_test_teardown(priority_comes_first_and_then_age, end),
        cmocka_unit_test_teardown(roles_share_whatever_their_priorities_are, end),
        cmocka_unit_test_teardown(tasks_without_a_size_spread_and_others_are_packed, end),
        cmocka_unit_test_teardown(each_bound_on_the_number_holds, end),
        cmocka_unit_test_teardown(a_batch_that_no_machine_takes_holds_up_no_other, end),
        cmocka_unit_test_teardown(a_batch_waits_for_the_key_of_its_secrets, end),
        cmocka_unit_test_teardown(dependents_follow_without_any_poll, end),
        cmocka_unit_test_teardown(a_large_batch_is_cancelled_and_removed_in_sweeps, end),
        cmocka_unit_test_teardown(refused_launches_are_repeated_ever_more_slowly, end),
        cmocka_unit_test_teardown(a_broken_machine_does_not_eat_the_array, end),
        cmocka_unit_test_teardown(a_mended_machine_is_used_again_before_any_task_has_succeeded, end),
        cmocka_unit_test_teardown(a_broken_machine_gets_three_trials_and_more_only_when_the_owner_says, end),
        cmocka_unit_test_teardown(tasks_that_fail_by_their_own_fault_cost_no_machine, end),
        cmocka_unit_test_teardown(a_batch_that_fails_everywhere_is_not_slowed, end),
        cmocka_unit_test_teardown(thousands_of_waiting_batches_add_no_work, end),
        cmocka_unit_test_teardown(users_share_resources_and_each_keeps_its_order, end),
        cmocka_unit_test_teardown(users_take_turns_on_a_single_slot, end),
        cmocka_unit_test_teardown(a_new_leader_counts_the_tasks_that_already_run, end),
        cmocka_unit_test_teardown(a_larger_task_of_a_colleague_starts_with_and_without_a_limit, end),
        cmocka_unit_test_teardown(a_queue_of_gangs_does_not_keep_a_colleague_waiting, end),
        cmocka_unit_test_teardown(hundreds_of_waiting_users_add_no_work, end),
        cmocka_unit_test_teardown(shortcuts_never_skip_an_entry_that_fits, end),
        cmocka_unit_test_teardown(a_task_that_cannot_be_requeued_is_evicted_last, end),
        cmocka_unit_test_teardown(a_task_that_cannot_be_requeued_is_not_backfilled, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
