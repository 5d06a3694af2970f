/* SPDX-License-Identifier: Apache-2.0
 * What becomes of tracked connections. This machine has the copy OWN, and another one has SERVING and DRAINING. */
#include "../lib/cmocka_all.h"

#include "agent/network/verdicts.h"

#define HOST     0x0a000001u
#define CLIENT   0xc0000207u
#define OWN      0x0ac00002u
#define SERVING  0x0ac00042u
#define DRAINING 0x0ac00043u
#define ENDED    0x0ac00044u
#define COMPANY  0x0ac80505u /* in the pool, and in no block */
#define VIRTUAL  0x0ad00001u
#define NOW_MS   100000

static struct topology topology;
static struct verdicts verdicts;
static Conclave__Networks__Attachment attachment = CONCLAVE__NETWORKS__ATTACHMENT__INIT;
static struct local_copy own = {.attachment = &attachment};

/* 5140/udp is public and leads to 514. 5141/udp is a local port of the other machine. */
static int set_up(void **unused) {
    (void)unused;
    struct netview view = {.settings = {{0x0ac00000, 12}, {0x0ad00000, 16}, 4789}};
    uint32_t serving = SERVING, others = DRAINING;
    Conclave__Networks__Route route = CONCLAVE__NETWORKS__ROUTE__INIT;
    Conclave__Networks__Service service = CONCLAVE__NETWORKS__SERVICE__INIT;
    struct buf frame;
    route.port = 5140, route.udp = true, route.inside = 514, route.serving = &serving, route.n_serving = 1;
    Conclave__Networks__Route local = route, *routes[] = {&route, &local};
    local.port = 5141;
    service.address = VIRTUAL, service.serving = &serving, service.others = &others;
    service.routes = routes, service.local_routes = routes + 1;
    service.n_serving = service.n_others = service.n_routes = service.n_local_routes = 1;
    netview_service_add(&view, &service);
    netview_peer_add(&view, (struct netview_peer){.block = block_of(OWN), .host = HOST, .publishes = true});
    netview_peer_add(&view, (struct netview_peer){.block = block_of(SERVING), .host = HOST + 1, .publishes = true});
    buf_init(&frame, NETVIEW_FRAME_MAX);
    topology_init(&topology, HOST);
    assert_int_equal(netview_print(NETWORK_PUBLIC, NULL, &view, &frame), 0);
    assert_int_equal(topology_take(&topology, frame.data, frame.len, NULL), 0);
    buf_done(&frame);
    netview_done(&view);
    attachment.address = OWN;
    topology_copy_add(&topology, &own, true);
    topology_settle(&topology);
    verdicts_init(&verdicts, &topology);
    (void)slab_put(&verdicts.own_addresses, HOST);
    verdicts_prepare(&verdicts);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    verdicts_done(&verdicts);
    topology_copy_remove(&topology, &own);
    topology_done(&topology);
    return 0;
}

static void flows_are_forgotten_if_the_rules_would_lead_elsewhere(void **unused) {
    (void)unused;
    static const struct {
        const char *what;
        struct socket_address client, called, server, seen;
        bool stale;
    } flows[] = {
        {"right", {CLIENT, 9}, {HOST, 5140}, {SERVING, 514}, {CLIENT, 9}, false},
        {"from before its port", {CLIENT, 9}, {HOST, 5140}, {HOST, 5140}, {CLIENT, 9}, true},
        {"from before its service", {OWN, 9}, {VIRTUAL, 53}, {VIRTUAL, 53}, {HOST, 7}, true},
        {"begun by the port's last program", {HOST, 5140}, {CLIENT, 9}, {CLIENT, 9}, {HOST, 5140}, true},
        {"to another port inside", {CLIENT, 9}, {HOST, 5140}, {SERVING, 515}, {CLIENT, 9}, true},
        {"to a copy that drains", {OWN, 9}, {VIRTUAL, 53}, {DRAINING, 53}, {OWN, 9}, true},
        {"to a port that is not published", {CLIENT, 9}, {HOST, 5142}, {SERVING, 514}, {CLIENT, 9}, true},
        {"to a local port of another machine", {CLIENT, 9}, {HOST, 5141}, {HOST, 5141}, {CLIENT, 9}, false},
        {"to a private address of the host", {HOST, 9}, {0x7f000035, 5140}, {0x7f000035, 5140}, {HOST, 9}, false},
        {"translated by another table", {CLIENT, 9}, {HOST, 5142}, {COMPANY, 514}, {CLIENT, 9}, false},
        {"to the outside", {OWN, 9}, {COMPANY, 53}, {COMPANY, 53}, {HOST, 7}, false},
        {"from while the table was flushed", {OWN, 9}, {COMPANY, 53}, {COMPANY, 53}, {OWN, 9}, true},
        {"to another copy", {OWN, 9}, {SERVING, 53}, {SERVING, 53}, {OWN, 9}, false},
        {"from before its block", {OWN, 9}, {SERVING, 53}, {SERVING, 53}, {HOST, 7}, true},
    };
    for (size_t i = 0; i < sizeof flows / sizeof *flows; i++) {
        const struct connection c = {flows[i].client, flows[i].called, flows[i].server, flows[i].seen, .udp = true};
        if (verdict_of(&verdicts, &c, NOW_MS) != (flows[i].stale ? VERDICT_FORGET : VERDICT_LEAVE))
            fail_msg("the flow %s", flows[i].what);
    }
}

static enum verdict verdict_to(uint32_t server, enum connection_phase phase) {
    const struct connection c = {{CLIENT, 9}, {HOST, 80}, {server, 80}, {CLIENT, 9}, .phase = phase};
    return verdict_of(&verdicts, &c, NOW_MS);
}

static void a_connection_stays_with_a_copy_that_the_views_have(void **unused) {
    (void)unused;
    topology_peer(&topology, SERVING)->unheard = true;
    assert_int_equal(verdict_to(SERVING, CONNECTION_IDLE), VERDICT_KEEP);
    assert_int_equal(verdict_to(DRAINING, CONNECTION_IDLE), VERDICT_KEEP);
    assert_int_equal(verdict_to(DRAINING, CONNECTION_BUSY), VERDICT_LEAVE);
    assert_int_equal(verdict_to(COMPANY, CONNECTION_IDLE), VERDICT_LEAVE);
}

static void a_copy_that_has_gone_has_a_grace_unless_its_machine_is_lost(void **unused) {
    (void)unused;
    uint64_t *departed_ms = slab_put(&verdicts.departures, ENDED);
    *departed_ms = NOW_MS - DEPARTURE_GRACE_MS;
    assert_int_equal(verdict_to(ENDED, CONNECTION_IDLE), VERDICT_RESET);
    assert_int_equal(verdict_to(ENDED, CONNECTION_OVER), VERDICT_LEAVE);
    ++*departed_ms;
    assert_int_equal(verdict_to(ENDED, CONNECTION_BUSY), VERDICT_LEAVE);
    topology_peer(&topology, ENDED)->unheard = true;
    assert_int_equal(verdict_to(ENDED, CONNECTION_BUSY), VERDICT_RESET);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(flows_are_forgotten_if_the_rules_would_lead_elsewhere, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_connection_stays_with_a_copy_that_the_views_have, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_copy_that_has_gone_has_a_grace_unless_its_machine_is_lost, set_up,
                                        tear_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
