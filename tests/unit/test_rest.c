/* SPDX-License-Identifier: Apache-2.0
 * A leader is stopped while its pool or its planner is at work. The linker gives them this file's clock to time it. */
#include "../lib/cmocka_all.h"

#include "scheduler/offers/planning.h"
#include "scheduler/planner/planner.h"
#include "state_world.h"

#define STOPPED_US UINT64_C(600000000)
#define TURNS_MAX  10000 /* of a millisecond or more */

static uint64_t stopped_us, skipped_us;

uint64_t __real_clock_mono_us(void);
uint64_t __wrap_clock_mono_us(void);
uint64_t __wrap_clock_mono_us(void) {
    skipped_us += stopped_us;
    return __real_clock_mono_us() + skipped_us;
}

static void on_beat(uv_timer_t *timer) {
    (void)timer;
}

/* Gives both something to do, and turns the loop until they have done it. */
static void work(uv_loop_t *loop, struct offers *offers, struct planning *planning) {
    struct pool *pool = offers_pool(offers);
    struct planner *planner = planning_planner(planning);
    pool_state_replaced(pool);
    planner_state_replaced(planner);
    assert_true(pool_busy(pool) && planner_busy(planner));
    offers_wake(offers);
    planning_wake(planning);
    for (unsigned turns = 0; pool_busy(pool) || planner_busy(planner); turns++) {
        assert_true(turns < TURNS_MAX);
        (void)uv_run(loop, UV_RUN_ONCE);
    }
}

static void both_go_on_soon_after_a_long_stop(void **unused) {
    (void)unused;
    static struct master_config config;
    struct world w;
    struct leader lead;
    struct offers *offers;
    struct planning *planning;
    uv_loop_t loop;
    uv_timer_t beat;
    world_start(&w);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_timer_init(&loop, &beat), 0);
    assert_int_equal(uv_timer_start(&beat, on_beat, 1, 1), 0);
    assert_int_equal(leader_init(&lead, &config), 0);
    lead.state = w.state;
    assert_int_equal(offers_new(&lead, &loop, NULL, NULL, &offers), 0);
    assert_int_equal(planning_new(&lead, &loop, NULL, offers, NULL, &planning), 0);

    stopped_us = STOPPED_US;
    work(&loop, offers, planning);
    assert_true(skipped_us >= 4 * STOPPED_US);
    stopped_us = 0;
    work(&loop, offers, planning);

    planning_close(planning);
    offers_close(offers);
    uv_close((uv_handle_t *)&beat, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    planning_free(planning);
    offers_free(offers);
    leader_done(&lead);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(both_go_on_soon_after_a_long_stop)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
