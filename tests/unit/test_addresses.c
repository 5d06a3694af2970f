/* SPDX-License-Identifier: Apache-2.0
 * Who gets which address, public port and host name: the planner and apply together. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/api/services/host_ports.h"
#include "scheduler/state/command.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/route_owners.h"
#include "services/spec/proxy_labels.h"

#define IN(stack, more) "{'command':'v1','stack':'" stack "','stack_service':'s','networks':['n']" more "}"
#define PORT(text)      ",'public_ports':['" text "']"
#define SERVICE_POOL    0x0ad00000u

static struct rig rig;

static void cluster_open(uint32_t agents, const char *pool) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = NETWORKS_LEVEL;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &config), agents,
                  (struct make_amount){.cpus = 64, .mem = 64000, .port_begin = 31000, .port_end = 31099});
    config.has_level = false;
    config.network_pool = (char *)pool;
    if (pool) assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    for (uint32_t i = 1; i <= agents; i++)
        assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = i,
                                .registered = state_agent(rig.w.state, i)->registered,
                                .capabilities = CAPABILITY_JOINS_NETWORKS),
                         OUTCOME_OK);
}

static int cluster_close(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static void put(const char *name, uint32_t count, const char *json) {
    if (rig_put(&rig, name, count, json) != OUTCOME_OK) fail_msg("%s", rig.w.outcome->reason);
    rig_run(&rig, 15000);
}

static void gone(const char *name) {
    assert_int_equal(RIG_DO(&rig, service_remove, .name = (char *)name), OUTCOME_OK);
    rig_run(&rig, 15000);
    assert_null(state_service_by_name(rig.w.state, name));
}

static void assert_refused(enum outcome_code code, const char *part) {
    assert_int_not_equal(code, OUTCOME_OK);
    if (!strstr(rig.w.outcome->reason, part)) fail_msg("'%s' lacks '%s'", rig.w.outcome->reason, part);
}

static const struct task *first_copy(const char *name) {
    return state_task(rig.w.state, service_slot_after(state_service_by_name(rig.w.state, name), NULL)->task);
}

static void a_new_copy_does_not_get_the_address_of_the_last(void **unused) {
    (void)unused;
    cluster_open(1, NULL);
    put("a-web", 1, IN("a", ""));
    uint32_t first = copy_address(rig.w.state, first_copy("a-web")->number);
    assert_int_equal(first, 0x0ac00002);
    gone("a-web");
    assert_null(state_lease_next(rig.w.state, 0));
    put("a-web", 1, IN("a", ""));
    assert_int_equal(copy_address(rig.w.state, first_copy("a-web")->number), first + 1);
    assert_int_equal(service_address(rig.w.state, "a", "a-web"), SERVICE_POOL + 2);
}

static void a_virtual_address_lasts_as_long_as_its_stack(void **unused) {
    (void)unused;
    cluster_open(1, NULL);
    put("a-web", 1, IN("a", ""));
    put("a-db", 1, IN("a", ""));
    gone("a-web");
    put("b-web", 1, IN("b", ""));
    put("a-web", 2, IN("a", PORT("80:80")));
    assert_int_equal(service_address(rig.w.state, "a", "a-web"), SERVICE_POOL + 1);
    assert_refused(rig_put(&rig, "a-web", 1, IN("b", "")), "in stack a");
    gone("a-web");
    gone("a-db");
    assert_int_equal(state_network_counts(rig.w.state).services, 1);
    assert_int_equal(service_address(rig.w.state, "b", "b-web"), SERVICE_POOL + 3);
}

static void copies_wait_when_the_pool_is_used_up(void **unused) {
    (void)unused;
    cluster_open(5, "10.9.0.0/24");
    rig.w.checked = false;
    put("a-web", 4 * BLOCK_COPIES + 3, IN("a", ""));
    const struct network_counts counts = state_network_counts(rig.w.state);
    assert_int_equal(counts.blocks, 4);
    assert_int_equal(counts.copies, 4 * BLOCK_COPIES);
    rig.w.checked = true;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.network_pool = (char *)"10.9.0.0/16";
    assert_refused(rig_apply(&rig, make_config(&config)), "in use by stacks such as a");
    rig.w.checked = false;
    gone("a-web");
    rig.w.checked = true;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    assert_null(state_block_next(rig.w.state, 0));
    config.network_pool = (char *)"10.208.0.0/12";
    assert_refused(rig_apply(&rig, make_config(&config)), "would overlap");
}

static void a_public_port_has_one_owner(void **unused) {
    (void)unused;
    cluster_open(1, NULL);
    put("a-web", 1, IN("a", PORT("80:80")));
    assert_refused(rig_put(&rig, "b-web", 1, IN("b", PORT("10.0.0.1:80:81"))), "Port 80 is already published by a-web");
    put("b-web", 1, IN("b", PORT("80:80/udp")));
    put("a-proxy", 1, IN("a", PORT("80:8080")));
    assert_refused(rig_put(&rig, "b-ssh", 1, IN("b", PORT("22:22"))), "not in the cluster's public_ports");
    assert_refused(rig_put(&rig, "b-own", 1, IN("b", PORT("5050:80"))), "reserved for Conclave");
    assert_refused(rig_put(&rig, "b-own", 1, IN("b", PORT("4789:80/udp"))), "reserved for Conclave");
    gone("a-web");
    gone("a-proxy");
    put("b-web", 1, IN("b", PORT("80:80")));
}

static enum outcome_code host_put(const char *name, const char *role, const char *rule) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Pair label = CONCLAVE__SERVICES__PAIR__INIT, *labels = &label;
    char *network = (char *)"n";
    label.key = (char *)"traefik.http.routers.web.rule";
    label.value = (char *)rule;
    spec.command = (char *)"v1";
    spec.stack = spec.stack_service = (char *)name;
    spec.networks = &network;
    spec.labels = &labels;
    spec.n_networks = spec.n_labels = 1;
    return RIG_DO(&rig, service_put, .name = (char *)name, .role = (char *)role, .spec = &spec);
}

static void a_host_name_belongs_to_one_role(void **unused) {
    (void)unused;
    cluster_open(1, NULL);
    assert_int_equal(host_put("a", "one", "Host(`a.example`) || Host(`shop.example`)"), OUTCOME_OK);
    assert_int_equal(host_put("b", "one", "Host(`shop.example`) && PathPrefix(`/api`)"), OUTCOME_OK);
    assert_refused(host_put("c", "two", "Host(`SHOP.example`)"), "is in use by another role");
    assert_int_equal(host_put("c", "two", "Host(`shop.example.org`) && Path(`a.example`)"), OUTCOME_OK);
}

static void from_level_3_on_that_holds_for_each_spelling_of_a_new_name(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    cluster_open(1, NULL);
    assert_int_equal(host_put("a", "one", "Host(`a.example`) || Host(`b.example`)"), OUTCOME_OK);
    assert_int_equal(host_put("old", "two", "Host (`b.example`)"), OUTCOME_OK);
    config.has_level = true;
    config.level = PROXY_RULES_LEVEL;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    assert_refused(host_put("c", "two", "Host (`b.example`)"), "b.example is in use by another role");
    assert_refused(host_put("old", "two", "Host(\"\\x61.example..\")"), "a.example is in use by another role");
    assert_int_equal(host_put("d", "two", "host /* */ (`d.example`)"), OUTCOME_OK);
    assert_refused(host_put("a", "one", "Host(`d.example`)"), "d.example is in use by another role");
    assert_int_equal(host_put("a", "one", "Host(`b.example`)"), OUTCOME_OK);
}

#define ROUTED ",'labels':[{'key':'traefik.http.routers.r.rule','value':'Host(`a.example`)'}]"

static int32_t rank_of(const char *name) {
    const struct service *service = state_service_by_name(rig.w.state, name);
    return service_route_rank(service, state_version(rig.w.state, service->version)->ingress.routes[0]);
}

static void a_stack_keeps_its_route_rank_through_renames_and_abandoned_updates(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    cluster_open(1, NULL);
    put("a-web", 1, IN("a", ROUTED));
    put("old-web", 1, IN("old", ROUTED));
    assert_int_equal(rank_of("old-web"), 0);
    config.has_level = true;
    for (config.level = NETWORKS_LEVEL + 1; config.level <= ROUTE_RANKS_LEVEL; config.level++)
        assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    put("b-web", 1, IN("b", ROUTED));
    assert_true(rank_of("b-web") < rank_of("a-web"));

    const struct version *stored = state_version(rig.w.state, state_service_by_name(rig.w.state, "b-web")->version);
    assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"b-web", .spec = stored->parsed, .has_take_route = true,
                            .take_route = true),
                     OUTCOME_OK);
    put("b-renamed", 1, IN("b", ROUTED));
    gone("b-web");
    assert_true(rank_of("b-renamed") > rank_of("a-web"));

    assert_int_equal(rig_put(&rig, "b-renamed", 1, IN("b", "")), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"b-renamed"), OUTCOME_OK);
    rig_run(&rig, 15000);
    assert_true(rank_of("b-renamed") > rank_of("a-web"));

    put("b-renamed", 1, IN("b", ""));
    rig_run(&rig, 60000);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"b-renamed"), OUTCOME_OK);
    assert_true(rank_of("b-renamed") < rank_of("a-web"));
}

static void a_guest_runs_beside_its_host_and_ends_with_it(void **unused) {
    (void)unused;
    cluster_open(3, NULL);
    put("a-guest", 1, "{'image':'i','command':'v1','stack':'a','stack_service':'guest','network_of':'a-vpn'}");
    assert_null(first_copy("a-guest"));
    put("a-vpn", 1, IN("a", ""));
    uint64_t guest = first_copy("a-guest")->number;
    assert_int_equal(first_copy("a-guest")->agent, first_copy("a-vpn")->agent);
    rig_report(&rig, first_copy("a-vpn"), TASK_FAILED);
    rig_run(&rig, 30000);
    assert_true(first_copy("a-guest")->number > guest && first_copy("a-guest")->state == TASK_RUNNING);
    assert_int_equal(first_copy("a-guest")->agent, first_copy("a-vpn")->agent);
}

static bool becomes_local(const char *name, const char *port) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    char *network = (char *)"n", *ports[] = {(char *)port};
    spec.command = (char *)"v1", spec.stack = (char *)"a", spec.stack_service = (char *)"s";
    spec.networks = &network, spec.port_names = ports;
    spec.n_networks = spec.n_port_names = 1;
    host_ports_settle(rig.w.state, name, &spec);
    return spec.ports_local;
}

static void a_fixed_port_that_no_agent_offers_is_a_local_one_from_level_3_on(void **unused) {
    (void)unused;
    static const char local[] = IN("a", ",'port_names':['80:80'],'ports_local':true");
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    cluster_open(2, NULL);
    assert_false(becomes_local("a-web", "80:80"));
    assert_refused(rig_put(&rig, "a-web", 1, local), "level 3");
    config.has_level = true;
    config.level = LOCAL_PORTS_LEVEL;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    assert_true(becomes_local("a-web", "80:80"));
    assert_false(becomes_local("a-web", "31000:80"));
    assert_false(becomes_local("a-web", "22:22"));
    assert_false(becomes_local("a-web", "5051:80"));
    assert_refused(rig_put(&rig, "a-web", 1, IN("a", ",'port_names':['22:22'],'ports_local':true")), "public_ports");
    put("a-web", 1, local);
    assert_null(first_copy("a-web"));
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = 2, .registered = state_agent(rig.w.state, 2)->registered,
                            .capabilities = CAPABILITY_JOINS_NETWORKS | CAPABILITY_OPENS_LOCAL_PORTS),
                     OUTCOME_OK);
    rig_run(&rig, 15000);
    assert_int_equal(first_copy("a-web")->agent, 2);
    assert_true(becomes_local("a-web", "31000:80"));
}

/* Replaces the only copy. Returns how long it ran after leaving discovery, if the routes lag for that time. */
static uint64_t drain_duration_ms(const char *from, const char *to, uint64_t lag_ms) {
    put("a-web", 1, from);
    const struct slot *slot = service_slot_last(state_service_by_name(rig.w.state, "a-web"));
    rig.routes_lag = lag_ms > 0;
    assert_int_equal(rig_put(&rig, "a-web", 1, to), OUTCOME_OK);
    while (!slot->old_stop_ms)
        rig_run(&rig, RIG_TICK_MS);
    const uint64_t left_ms = rig.now_ms;
    while (slot->old_task) {
        rig.routes_lag = rig.now_ms < left_ms + lag_ms;
        rig_run(&rig, RIG_TICK_MS);
    }
    const uint64_t took_ms = rig.now_ms - left_ms;
    rig.routes_lag = false;
    gone("a-web");
    return took_ms;
}

#define DRAINING(keys, lag_ms) drain_duration_ms(IN("a", keys), IN("a", keys ",'stop_grace_ms':9000"), (lag_ms))

static void a_draining_copy_waits_for_late_routes_up_to_a_limit(void **unused) {
    (void)unused;
    cluster_open(2, NULL);
    assert_in_range(DRAINING("", 0), 3000, 3200);
    assert_in_range(DRAINING("", 1000), 3000, 3200);
    assert_in_range(DRAINING("", 10000), 11500, 12200);
    assert_in_range(DRAINING("", 600000), 63000, 63500);
    assert_in_range(DRAINING(",'drain_ms':0", 10000), 0, 200);
    assert_in_range(DRAINING(",'update':{'order':'stop-first'}", 10000), 3000, 3200); /* No other copy serves. */
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_draining_copy_waits_for_late_routes_up_to_a_limit, cluster_close),
        cmocka_unit_test_teardown(a_new_copy_does_not_get_the_address_of_the_last, cluster_close),
        cmocka_unit_test_teardown(a_virtual_address_lasts_as_long_as_its_stack, cluster_close),
        cmocka_unit_test_teardown(copies_wait_when_the_pool_is_used_up, cluster_close),
        cmocka_unit_test_teardown(a_public_port_has_one_owner, cluster_close),
        cmocka_unit_test_teardown(a_host_name_belongs_to_one_role, cluster_close),
        cmocka_unit_test_teardown(a_stack_keeps_its_route_rank_through_renames_and_abandoned_updates, cluster_close),
        cmocka_unit_test_teardown(from_level_3_on_that_holds_for_each_spelling_of_a_new_name, cluster_close),
        cmocka_unit_test_teardown(a_guest_runs_beside_its_host_and_ends_with_it, cluster_close),
        cmocka_unit_test_teardown(a_fixed_port_that_no_agent_offers_is_a_local_one_from_level_3_on, cluster_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
