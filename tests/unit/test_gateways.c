/* SPDX-License-Identifier: Apache-2.0
 * The life of the name servers at an agent's gateways. */
#include "../lib/cmocka_all.h"

#include "agent/network/gateways.h"

/* The agent's two timers may fire in one turn, so that one closes a server and the other reaps. */
static void a_closed_server_stays_until_the_loop_is_done_with_it(void **state) {
    (void)state;
    struct peer_block own = {.block = 0x7f4d0000, .host = 0x7f000001}; /* 127.77.0.0 on 127.0.0.1 */
    const struct topology topology = {.host = own.host, .peers = &own, .peer_count = 1};
    struct gateways gateways;
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    gateways_init(&gateways, &loop, &topology, NULL, (struct masters_source){0});
    gateways_follow(&gateways, true);
    gateways_follow(&gateways, false);
    gateways_reap(&gateways);
    assert_false(queue_empty(&gateways.closed));
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    gateways_reap(&gateways);
    assert_true(queue_empty(&gateways.closed));
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_closed_server_stays_until_the_loop_is_done_with_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
