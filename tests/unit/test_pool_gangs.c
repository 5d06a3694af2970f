/* SPDX-License-Identifier: Apache-2.0
 * Gangs and large tasks among small ones: what is collected for them, and what fills it meanwhile. */
#include "../lib/cmocka_all.h"

#include "batch_rig.h"

static struct batch_rig b;

static int end(void **unused) {
    (void)unused;
    batch_rig_close(&b);
    return 0;
}

static uint64_t nominations(void) {
    return pool_figures(b.rig.pool).nominations;
}

static void a_gang_that_fits_starts_at_once_and_spreads_without_a_size(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *gang = batch_rig_put(&b, "*", "'gang':6,'spec':{'command':'ever','port_names':['gang']}");
    const struct batch *apart = batch_rig_put(
        &b, "*",
        "'gang':3,'spec':{'command':'ever','resources':'cpus:1;mem:1','port_names':['gang'],'max_per_machine':1}");
    batch_rig_run(&b, RIG_TICK_MS);
    for (uint32_t agent = 1; agent <= 3; agent++) {
        assert_int_equal(batch_rig_tasks_on(&b, gang, agent), 2);
        assert_int_equal(batch_rig_tasks_on(&b, apart, agent), 1);
    }
}

static void a_gang_starts_among_a_stream_of_small_tasks(void **unused) {
    (void)unused;
    batch_rig_open(&b, 6, 4);
    const struct batch *stream = batch_rig_put(&b, "*", RUNS(1000, 1) TIMES(1000000));
    players_add(&b.players,
                (struct player){.role = "other", .task = {.cpus = 1, .mem = 128}, .run_ms = 1000, .run_more_ms = 1000});
    batch_rig_run(&b, 3 * SECOND);
    const struct batch *gang = batch_rig_put(&b, "third", GANG(8, ever, 2));
    batch_rig_await(&b, gang, 3 * SECOND);
    assert_int_equal(gang->running, 8);
    assert_int_equal(stream->evictions, 0);
    assert_int_equal(nominations(), 0);
}

static void gangs_that_each_need_most_of_the_cluster_take_turns(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    (void)batch_rig_put(&b, "a", RUNS(500, 1) TIMES(1000000));
    batch_rig_run(&b, SECOND);
    const struct batch *gangs[] = {batch_rig_put(&b, "a", GANG(3, 500, 4)), batch_rig_put(&b, "b", GANG(6, 500, 2)),
                                   batch_rig_put(&b, "b", GANG(6, 500, 2))};
    batch_rig_run(&b, 8 * SECOND);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(batch_phase(gangs[i]), BATCH_SUCCEEDED);
}

static void a_gang_that_can_never_fit_keeps_nothing(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    assert_int_equal(rig_put(&b.rig, "web", 1, "{'command':'v1','resources':'cpus:1;mem:128'}"), OUTCOME_OK);
    batch_rig_quota(&b, "limited", NULL, "cpus:3");
    batch_rig_run(&b, SECOND);
    const struct batch *stream = batch_rig_put(&b, "*", RUNS(200, 1) TIMES(1000000));
    (void)batch_rig_put(&b, "*", GANG(4, ever, 3));
    (void)batch_rig_put(&b, "*", GANG(3, ever, 4));
    (void)batch_rig_put(&b, "limited", GANG(2, ever, 2));
    for (unsigned tick = 0; tick < 40; tick++) {
        batch_rig_run(&b, RIG_TICK_MS);
        assert_int_equal(stream->running, 11);
        assert_int_equal(nominations(), 0);
    }
}

static void a_gang_collects_its_roles_limit_too(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    batch_rig_quota(&b, "a", NULL, "cpus:4");
    (void)batch_rig_put(&b, "a", RUNS(500, 1) TIMES(1000000));
    batch_rig_run(&b, SECOND);
    batch_rig_await(&b, batch_rig_put(&b, "a", GANG(4, ever, 1)), 2 * SECOND);
}

static void a_gang_that_comes_no_closer_gives_up_its_turn(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    batch_rig_await(&b, batch_rig_put(&b, "*", RUNS(ever, 1)), SECOND);
    const struct batch *hopeless = batch_rig_put(&b, "*", GANG(2, ever, 4));
    batch_rig_run(&b, SECOND);
    assert_int_equal(nominations(), 2);
    batch_rig_await(&b, batch_rig_put(&b, "*", GANG(2, ever, 2)), 31 * SECOND);
    batch_rig_change(&b, hopeless, "cancel");
    batch_rig_run(&b, 11 * SECOND);
    assert_int_equal(nominations(), 0);
}

static void a_gang_evicts_for_all_members_or_for_none(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 2);
    const struct batch *high = batch_rig_put(&b, "*", RUNS(ever, 2) ",'priority':9");
    const struct batch *low = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(99));
    batch_rig_run(&b, SECOND);
    (void)batch_rig_put(&b, "*", GANG(3, ever, 2) ",'priority':5");
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(low->evictions, 0);
    batch_rig_await(&b, batch_rig_put(&b, "*", GANG(3, ever, 1) ",'priority':5"), 2 * SECOND);
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(low->evictions, 3);
    assert_int_equal(high->evictions, 0);
}

static void one_evicted_gang_makes_room_for_many(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 1);
    const struct batch *one = batch_rig_put(&b, "*", GANG(2, ever, 1));
    const struct batch *other = batch_rig_put(&b, "*", GANG(2, ever, 1));
    batch_rig_run(&b, SECOND);
    const struct batch *urgent = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(2) ",'priority':1");
    batch_rig_run(&b, 4 * SECOND);
    assert_int_equal(urgent->running, 2);
    assert_int_equal(one->evictions, 0);
    assert_int_equal(other->launches, 2);
}

static void only_what_ends_in_time_fills_the_nominations(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    batch_rig_await(&b, batch_rig_put(&b, "*", RUNS(25000, 1) ",'time_limit_ms':60000"), SECOND);
    const struct batch *gang = batch_rig_put(&b, "*", GANG(2, ever, 4));
    batch_rig_run(&b, SECOND);
    const struct batch *endless = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(9));
    const struct batch *slow = batch_rig_put(&b, "*", RUNS(ever, 1) TIMES(9) ",'time_limit_ms':70000");
    const struct batch *quick = batch_rig_put(&b, "*", RUNS(1000, 1) TIMES(20) ",'time_limit_ms':5000");
    batch_rig_run(&b, SECOND);
    assert_int_equal(quick->running, 7);
    batch_rig_await(&b, gang, 50 * SECOND);
    assert_int_equal(quick->succeeded, 20);
    assert_int_equal(endless->launches + slow->launches, 0);
}

static void backfilled_tasks_go_when_nothing_else_is_in_the_way(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    const struct batch *blocker = batch_rig_put(&b, "*", RUNS(ever, 1));
    batch_rig_run(&b, SECOND);
    const struct batch *gang = batch_rig_put(&b, "*", GANG(2, ever, 4));
    const struct batch *backfilled = batch_rig_put(&b, "other", RUNS(ever, 1) TIMES(99));
    batch_rig_run(&b, 25 * SECOND);
    assert_int_equal(backfilled->running, 7);
    assert_int_equal(backfilled->evictions, 0);
    batch_rig_change(&b, blocker, "cancel");
    batch_rig_await(&b, gang, 2 * SECOND);
    assert_int_equal(backfilled->evictions, 7);
}

static void a_held_agent_is_filled_until_its_large_task_fits(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    const struct batch *blocker = batch_rig_put(&b, "a", RUNS(ever, 1));
    const struct batch *stream = batch_rig_put(&b, "a", RUNS(2000, 1) TIMES(1000));
    batch_rig_run(&b, SECOND);
    const struct batch *large = batch_rig_put(&b, "b", RUNS(ever, 4));
    batch_rig_run(&b, 19 * SECOND);
    assert_int_equal(pool_figures(b.rig.pool).reserved_machines, 1);
    assert_int_equal(stream->running, 0);
    batch_rig_run(&b, 3 * SECOND);
    assert_int_equal(stream->running, 3);
    batch_rig_change(&b, blocker, "cancel");
    batch_rig_await(&b, large, 3 * SECOND / 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_gang_that_fits_starts_at_once_and_spreads_without_a_size, end),
        cmocka_unit_test_teardown(a_gang_starts_among_a_stream_of_small_tasks, end),
        cmocka_unit_test_teardown(gangs_that_each_need_most_of_the_cluster_take_turns, end),
        cmocka_unit_test_teardown(a_gang_that_can_never_fit_keeps_nothing, end),
        cmocka_unit_test_teardown(a_gang_collects_its_roles_limit_too, end),
        cmocka_unit_test_teardown(a_gang_that_comes_no_closer_gives_up_its_turn, end),
        cmocka_unit_test_teardown(a_gang_evicts_for_all_members_or_for_none, end),
        cmocka_unit_test_teardown(one_evicted_gang_makes_room_for_many, end),
        cmocka_unit_test_teardown(only_what_ends_in_time_fills_the_nominations, end),
        cmocka_unit_test_teardown(backfilled_tasks_go_when_nothing_else_is_in_the_way, end),
        cmocka_unit_test_teardown(a_held_agent_is_filled_until_its_large_task_fits, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
