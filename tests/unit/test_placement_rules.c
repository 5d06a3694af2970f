/* SPDX-License-Identifier: Apache-2.0
 * A stack's volumes share a machine, constrained services go first, and stateless copies make room for them. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/pool/demand.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/volumes/volumes.h"

#define DIGEST              "@sha256:0000000000000000000000000000000000000000000000000000000000000000"
#define STORES(image, name) ",'image':'" image DIGEST "','volumes':['" name ":/data']"
#define NEEDS(name)         ",'depends_on':[{'service':'" name "','condition':'service_started'}]"
#define CHECKED             ",'health':{'command':'true'}"
#define ANYWHERE            0
#define UNSIZED             32
#define SETTLE_MS           15000
#define LONG_MS             60000

static const struct make_amount machine = {.cpus = 4, .mem = 4000};
static struct rig rig;

static void machine_add(uint32_t number, struct make_amount size) {
    uint8_t uuid[16] = {0};
    store_u32(uuid, number);
    assert_int_equal(rig_apply(&rig, make_agent_uuid(uuid, size)), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = number,
                            .registered = state_agent(rig.w.state, number)->registered,
                            .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_PINS_IMAGES | CAPABILITY_RUNS_STACKS),
                     OUTCOME_OK);
}

static void cluster_open_at(uint32_t level, uint32_t agents) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    seed.has_level = true;
    seed.level = level;
    make_time(1000, 1000);
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), 0, machine);
    rig.w.checked = agents < 10;
    for (uint32_t number = 1; number <= agents; number++)
        machine_add(number, machine);
}

static void cluster_open(uint32_t agents) {
    cluster_open_at(5, agents);
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static void put(const char *name, uint32_t count, unsigned memory, uint32_t agent, const char *more) {
    char json[1000], constraint[200] = "";
    if (agent)
        snprintf(constraint, sizeof constraint, ",'constraints':['node.id == %s']",
                 state_agent(rig.w.state, agent)->id);
    snprintf(json, sizeof json,
             "{'stack':'s','stack_service':'%s','command':'run','update':{'monitor_ms':100},"
             "'resources':'cpus:0.1;mem:%u'%s%s}",
             name, memory, constraint, more);
    if (rig_put(&rig, name, count, json) != OUTCOME_OK) fail_msg("%s was rejected", json);
}

static void deploy(const char *name, uint32_t count, unsigned memory, uint32_t agent, const char *more) {
    put(name, count, memory, agent, more);
    rig_run(&rig, SETTLE_MS);
}

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

static const struct slot *first_slot(const char *name) {
    return service_slot_after(service(name), NULL);
}

/* Returns the agent on which the first copy serves, or 0. */
static uint32_t where(const char *name) {
    const struct task *copy = slot_endpoint(rig.w.state, first_slot(name));
    return copy ? copy->agent : 0;
}

static uint64_t launches(const char *name) {
    uint64_t count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service(name), slot));)
        count += slot->attempt;
    return count;
}

static void assert_together(const char *a, const char *b) {
    if (!where(a) || where(a) != where(b)) fail_msg("%s is on %u, and %s on %u", a, where(a), b, where(b));
}

static void assert_apart(const char *a, const char *b) {
    if (!where(a) || !where(b) || where(a) == where(b)) fail_msg("%s is on %u, and %s on %u", a, where(a), b, where(b));
}

static void web_must_serve(struct rig *unused) {
    (void)unused;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service("web"), slot));)
        assert_non_null(slot_endpoint(rig.w.state, slot));
}

static void new_volumes_share_a_machine_in_a_large_cluster(void **unused) {
    (void)unused;
    cluster_open(600);
    put("db", 1, UNSIZED, ANYWHERE, STORES("db", "rows"));
    deploy("cache", 1, UNSIZED, ANYWHERE, STORES("cache", "keys"));
    deploy("files", 1, UNSIZED, ANYWHERE, STORES("files", "uploads"));
    deploy("web", 1, UNSIZED, ANYWHERE, "");
    assert_together("db", "cache");
    assert_together("db", "files");
    assert_apart("db", "web");
}

#define PUBLISHES    ",'network_mode':'host'"
#define CONNECTS(to) ",'environment':[{'key':'URL','value':'postgres://" to ":5432/shop'}]"

static void a_volume_that_is_not_needed_to_serve_stays_apart(void **unused) {
    (void)unused;
    static const struct {
        const char *name, *spec, *web;
    } cases[] = {
        {"dumps", STORES("dumper", "dumps") NEEDS("db"), PUBLISHES NEEDS("db") CONNECTS("cache")},
        {"dumps", STORES("dumper", "dumps"), PUBLISHES NEEDS("db") CONNECTS("cache")},
        {"dumps", STORES("dumper", "dumps") CONNECTS("db"), PUBLISHES},
        {"dumps", STORES("dumper", "dumps") NEEDS("db"), NEEDS("db") CONNECTS("cache")},
        {"backup", STORES("dumper", "dumps") NEEDS("db") PUBLISHES, PUBLISHES},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (i > 0) rig_close(&rig);
        cluster_open(4);
        put(cases[i].name, 1, UNSIZED, ANYWHERE, cases[i].spec);
        put("db", 1, UNSIZED, ANYWHERE, STORES("db", "rows"));
        put("cache", 1, UNSIZED, ANYWHERE, STORES("cache", "keys"));
        deploy("web", 1, UNSIZED, ANYWHERE, cases[i].web);
        assert_together("db", "cache");
        assert_apart("db", cases[i].name);
    }
}

static void the_volumes_behind_an_entry_share_a_machine(void **unused) {
    (void)unused;
    cluster_open(4);
    put("db", 1, UNSIZED, ANYWHERE, STORES("db", "rows"));
    put("app", 1, UNSIZED, ANYWHERE, STORES("app", "uploads") NEEDS("db"));
    put("admin", 1, UNSIZED, ANYWHERE, STORES("admin", "settings") NEEDS("db") PUBLISHES);
    deploy("web", 1, UNSIZED, ANYWHERE, PUBLISHES CONNECTS("app"));
    assert_together("db", "app");
    assert_together("db", "admin");
}

static void members_with_the_same_image_and_copies_with_their_own_volumes_spread(void **unused) {
    (void)unused;
    cluster_open(3);
    put("files", 1, UNSIZED, ANYWHERE, STORES("files", "uploads"));
    put("etcd1", 1, UNSIZED, ANYWHERE, STORES("etcd", "e1"));
    put("etcd2", 1, UNSIZED, ANYWHERE, STORES("etcd", "e2"));
    put("etcd3", 1, UNSIZED, ANYWHERE, STORES("etcd", "e3"));
    deploy("shard", 3, UNSIZED, ANYWHERE, STORES("shard", "part") ",'per_copy':['part']");
    assert_apart("etcd1", "etcd2");
    assert_apart("etcd1", "etcd3");
    assert_apart("etcd2", "etcd3");
    for (uint32_t agent = 1; agent <= 3; agent++)
        assert_int_equal(service_copies_on(service("shard"), agent), 1);
}

static void a_pinned_volume_attracts_others_but_a_constrained_one_does_not_follow(void **unused) {
    (void)unused;
    cluster_open(3);
    put("cache", 1, UNSIZED, ANYWHERE, STORES("cache", "keys"));
    deploy("db", 1, UNSIZED, 3, STORES("db", "rows"));
    deploy("logs", 1, UNSIZED, ANYWHERE, STORES("logs", "lines") ",'constraints':['node.hostname != other']");
    assert_together("db", "cache");
    assert_apart("db", "logs");
}

static void the_first_volume_leaves_room_for_the_others_and_a_full_machine_blocks_nobody(void **unused) {
    (void)unused;
    cluster_open(3);
    deploy("filler", 1, 2000, 1, "");
    put("db", 1, 1500, ANYWHERE, STORES("db", "rows"));
    deploy("cache", 1, 1500, ANYWHERE, STORES("cache", "keys"));
    assert_together("db", "cache");
    deploy("files", 1, 1500, ANYWHERE, STORES("files", "uploads"));
    const uint32_t home = where("files");
    deploy("files", 1, UNSIZED, ANYWHERE, STORES("files", "uploads"));
    assert_apart("db", "files");
    assert_int_equal(where("files"), home);
}

static void a_pinned_service_goes_before_the_spread_of_another(void **unused) {
    (void)unused;
    cluster_open(2);
    put("web", 2, 2000, ANYWHERE, "");
    deploy("db", 1, 2500, 1, "");
    assert_int_equal(where("db"), 1);
    assert_int_equal(service_copies_on(service("web"), 2), 2);
    assert_int_equal(launches("web"), 2);
}

static void a_dependency_avoids_the_machine_of_a_pinned_service(void **unused) {
    (void)unused;
    cluster_open(2);
    put("db", 1, 2500, ANYWHERE, STORES("db", "rows"));
    deploy("app", 1, 2500, 1, NEEDS("db"));
    assert_apart("db", "app");
}

static void a_global_service_goes_first_on_each_new_machine(void **unused) {
    (void)unused;
    cluster_open(0);
    put("web", 20, 1000, ANYWHERE, "");
    deploy("monitor", 1, 500, ANYWHERE, ",'global':true");
    for (uint32_t agent = 1; agent <= 3; agent++) {
        machine_add(agent, machine);
        rig_run(&rig, 3000);
        assert_int_equal(service_copies_on(service("monitor"), agent), 1);
        assert_int_equal(service_copies_on(service("web"), agent), 3);
    }
}

static void memory_limit(char *limit) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = "*";
    terms.limit = limit;
    assert_int_equal(RIG_DO(&rig, role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
}

static void a_rival_that_cannot_start_blocks_nobody(void **unused) {
    (void)unused;
    cluster_open(1);
    memory_limit("mem:3000");
    put("monitor", 1, 3500, ANYWHERE, ",'global':true");
    deploy("web", 1, 1000, ANYWHERE, "");
    assert_int_equal(where("web"), 1);
}

static void copies_make_room_without_an_outage_although_the_leader_keeps_changing(void **unused) {
    (void)unused;
    cluster_open_at(4, 1);
    deploy("web", 3, 1200, ANYWHERE, "");
    machine_add(2, machine);
    rig.watch = web_must_serve;
    rig.forgetful = true;
    deploy("db", 1, 2500, 1, "");
    rig_run(&rig, LONG_MS);
    assert_int_equal(where("db"), 1);
    assert_int_equal(launches("web"), 5);
}

/* Returns whether the old copy still serves 30 seconds after its replacement has started without a socket. */
static bool move_awaits_socket(enum port_fact old_fact) {
    cluster_open(1);
    deploy("web", 1, 2500, ANYWHERE, "");
    const struct slot *slot = first_slot("web");
    rig_port_fact(&rig, state_task(rig.w.state, slot->task), old_fact);
    machine_add(2, machine);
    put("db", 1, 2500, 1, "");
    while (!slot->old_task || !slot->ready_ms)
        rig_run(&rig, RIG_TICK_MS);
    rig_port_fact(&rig, state_task(rig.w.state, slot->task), PORT_NONE);
    rig_run(&rig, 30000);
    const bool awaits = where("web") == 1;
    rig_port_fact(&rig, state_task(rig.w.state, slot->task), PORT_FACTS);
    rig_run(&rig, SETTLE_MS);
    assert_int_equal(where("db"), 1);
    return awaits;
}

static void a_server_without_a_port_moves_only_when_its_replacement_listens(void **unused) {
    (void)unused;
    assert_true(move_awaits_socket(PORT_FACTS));
    rig_close(&rig);
    assert_false(move_awaits_socket(PORT_NONE));
}

/* The first old copy stops before its agent has been heard, so the surplus copies keep serving. */
static void fewer_but_larger_copies_replace_those_of_a_full_cluster(void **unused) {
    (void)unused;
    cluster_open(1);
    deploy("web", 4, 1000, ANYWHERE, "");
    rig.dead = 1;
    assert_int_equal(rig_put(&rig, "web", 1,
                             "{'stack':'s','stack_service':'web','command':'run','update':{'order':'stop-first'},"
                             "'resources':'cpus:0.1;mem:3500'}"),
                     OUTCOME_OK);
    rig_run(&rig, 1000);
    rig.dead = 0;
    rig_run(&rig, 30000);
    assert_int_equal(service("web")->phase, SERVICE_STEADY);
    assert_int_equal(service("web")->slot_count, 1);
    assert_int_equal(service("web")->counts.ready, 1);
    assert_int_equal(state_version(rig.w.state, first_slot("web")->version)->ordinal, 2);
}

static void a_global_service_and_a_large_one_get_room(void **unused) {
    (void)unused;
    cluster_open(1);
    deploy("web", 2, 2000, ANYWHERE, "");
    for (uint32_t agent = 2; agent <= 3; agent++)
        machine_add(agent, (struct make_amount){.cpus = 4, .mem = 2500});
    rig.watch = web_must_serve;
    deploy("monitor", 1, 500, ANYWHERE, ",'global':true");
    assert_int_equal(service("monitor")->counts.ready, 3);
    deploy("large", 1, 3000, ANYWHERE, "");
    assert_int_equal(where("large"), 1);
    assert_int_equal(launches("web"), 4);
}

static void growth_check(uint32_t level, uint32_t agent, const char *more) {
    cluster_open_at(level, 1);
    put("web", 1, 2000, ANYWHERE, "");
    deploy("db", 1, 1500, agent, more);
    machine_add(2, machine);
    rig.watch = web_must_serve;
    deploy("db", 1, 3000, agent, more);
    assert_int_equal(where("db"), 1);
    assert_int_equal(launches("db"), level < 5 ? 1 : 2);
    assert_int_equal(where("web"), level < 5 ? 1 : 2);
}

static void an_update_gets_room_from_level_5_on(void **unused) {
    (void)unused;
    growth_check(4, 1, "");
    rig_close(&rig);
    growth_check(5, 1, "");
    rig_close(&rig);
    growth_check(5, ANYWHERE, STORES("db", "rows"));
}

static void assert_web_stays(void) {
    deploy("db", 1, 2500, 1, "");
    assert_int_equal(where("db"), 0);
    assert_int_equal(where("web"), 1);
    assert_int_equal(launches("web"), 1);
    assert_int_equal(service("web")->replacing, 0);
}

static void copies_with_state_or_a_fixed_address_stay(void **unused) {
    (void)unused;
    static const char *const reasons[] = {STORES("web", "files"), STORES("web", "files") ",'caches':['files']",
                                          ",'image':'web" DIGEST "','network_mode':'host'",
                                          ",'restart':{'condition':'none'}"};
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        if (i > 0) rig_close(&rig);
        cluster_open(1);
        deploy("web", 1, 2500, ANYWHERE, reasons[i]);
        machine_add(2, machine);
        assert_web_stays();
    }
}

static void a_copy_of_another_role_stays(void **unused) {
    (void)unused;
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    spec.command = "run";
    spec.resources = "cpus:0.1;mem:2500";
    cluster_open(1);
    assert_int_equal(RIG_DO(&rig, service_put, .name = "web", .spec = &spec, .role = "other"), OUTCOME_OK);
    rig_run(&rig, SETTLE_MS);
    machine_add(2, machine);
    assert_web_stays();
}

static void a_copy_stays_until_capacity_and_quota_allow_its_replacement(void **unused) {
    (void)unused;
    cluster_open(1);
    deploy("web", 1, 2500, ANYWHERE, "");
    assert_web_stays();
    memory_limit("mem:4000");
    machine_add(2, machine);
    rig_run(&rig, SETTLE_MS);
    assert_int_equal(service("web")->replacing, 0);
    assert_int_equal(launches("web"), 1);
    memory_limit("mem:7500");
    rig_run(&rig, SETTLE_MS);
    assert_apart("web", "db");
}

static void a_copy_keeps_serving_until_its_replacement_is_healthy(void **unused) {
    (void)unused;
    cluster_open(1);
    deploy("web", 1, 2500, ANYWHERE, CHECKED);
    rig_health(&rig, state_task(rig.w.state, first_slot("web")->task), true);
    machine_add(2, machine);
    rig.watch = web_must_serve;
    deploy("db", 1, 2500, 1, "");
    rig_report(&rig, state_task(rig.w.state, first_slot("web")->task), TASK_FAILED);
    rig_run(&rig, LONG_MS);
    assert_int_equal(where("web"), 1);
    assert_int_equal(pool_slot_agent(rig.pool, first_slot("db")->number), 0);
    rig_health(&rig, state_task(rig.w.state, first_slot("web")->task), true);
    rig_run(&rig, SETTLE_MS);
    assert_apart("web", "db");
}

static void two_pinned_services_do_not_push_a_copy_back_and_forth(void **unused) {
    (void)unused;
    cluster_open(2);
    deploy("web", 1, 2500, ANYWHERE, "");
    rig.watch = web_must_serve;
    put("db", 1, 2500, where("web"), "");
    for (unsigned tick = 0; tick < SETTLE_MS / RIG_TICK_MS && launches("web") == 1; tick++)
        rig_run(&rig, RIG_TICK_MS);
    deploy("cache", 1, 2500, 3 - where("web"), "");
    const uint64_t commands = rig.commands;
    rig_run(&rig, LONG_MS);
    assert_int_equal(rig.commands, commands);
    assert_int_equal(launches("web"), 2);
    assert_apart("web", "db");
}

static void the_search_for_room_reaches_the_end_of_a_large_cluster(void **unused) {
    (void)unused;
    cluster_open(2500);
    deploy("web", 2500, 2000, ANYWHERE, "");
    deploy("db", 1, 2500, 2500, "");
    assert_int_equal(where("db"), 2500);
    assert_int_equal(launches("web"), 2501);
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(new_volumes_share_a_machine_in_a_large_cluster),
        TEST(a_volume_that_is_not_needed_to_serve_stays_apart),
        TEST(the_volumes_behind_an_entry_share_a_machine),
        TEST(members_with_the_same_image_and_copies_with_their_own_volumes_spread),
        TEST(a_pinned_volume_attracts_others_but_a_constrained_one_does_not_follow),
        TEST(the_first_volume_leaves_room_for_the_others_and_a_full_machine_blocks_nobody),
        TEST(a_pinned_service_goes_before_the_spread_of_another),
        TEST(a_dependency_avoids_the_machine_of_a_pinned_service),
        TEST(a_global_service_goes_first_on_each_new_machine),
        TEST(a_rival_that_cannot_start_blocks_nobody),
        TEST(copies_make_room_without_an_outage_although_the_leader_keeps_changing),
        TEST(a_server_without_a_port_moves_only_when_its_replacement_listens),
        TEST(fewer_but_larger_copies_replace_those_of_a_full_cluster),
        TEST(a_global_service_and_a_large_one_get_room),
        TEST(an_update_gets_room_from_level_5_on),
        TEST(copies_with_state_or_a_fixed_address_stay),
        TEST(a_copy_of_another_role_stays),
        TEST(a_copy_stays_until_capacity_and_quota_allow_its_replacement),
        TEST(a_copy_keeps_serving_until_its_replacement_is_healthy),
        TEST(two_pinned_services_do_not_push_a_copy_back_and_forth),
        TEST(the_search_for_room_reaches_the_end_of_a_large_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
