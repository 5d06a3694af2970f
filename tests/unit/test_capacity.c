/* SPDX-License-Identifier: Apache-2.0 */
#include "../lib/cmocka_all.h"

#include "../lib/resources_of.h"
#include "scheduler/node/capacity.h"
#include "state_world.h"

static void agents_are_summed_in_pieces(void **unused) {
    (void)unused;
    struct world w;
    struct capacity c = {0};
    world_start(&w);
    capacity_refresh(&c, w.state, 2);
    assert_true(c.known && resources_empty(&c.total)); /* there is none */
    for (uint8_t who = 1; who <= 4; who++)
        (void)world_agent(&w, who);
    (void)world_running(&w, world_framework(&w, 0, 0), 1, "t");
    capacity_refresh(&c, w.state, 2);
    assert_true(resources_empty(&c.total)); /* half of a pass is not told */
    capacity_tick(&c, w.state, 2);
    capacity_tick(&c, w.state, 2);
    assert_true(resources_are(&c.total, "cpus:32;disk:4000;mem:32000") && resources_are(&c.used, "cpus:1;mem:100"));
    (void)world_agent(&w, 5);
    capacity_tick(&c, w.state, 100);
    assert_true(resources_are(&c.total, "cpus:32;disk:4000;mem:32000")); /* nobody has asked again */
    capacity_refresh(&c, w.state, 100);
    assert_true(resources_are(&c.total, "cpus:40;disk:5000;mem:40000"));
    capacity_done(&c);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(agents_are_summed_in_pieces)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
