/* SPDX-License-Identifier: Apache-2.0
 * What windows of maintenance and fault domains do to services: the planner and apply together. The rules of Mesos'
 * calls are in tests/conformance. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/services/slot_phase.h"

#define WEB          (char *)"web"
#define SERVER(more) "{'port_names':['http'],'command':'v1'" more "}"
#define GLOBAL       SERVER(",'stack':'s','stack_service':'web','global':true")
#define AGENTS       6
#define MINUTE_MS    60000

typedef Conclave__Log__MachineName MachineName;

static const struct make_amount machine = {.cpus = 8, .mem = 8000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;
static unsigned serving_least, live_most;

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

/* The agent registers again, with the host name mNUMBER. */
static void agent_place(uint32_t number, const char *region, const char *zone) {
    const struct agent *a = agent(number);
    char name[16];
    Conclave__Log__Resources *resources = resources_to_log(&a->total, NULL);
    (void)snprintf(name, sizeof name, "m%u", number);
    assert_int_equal(RIG_DO(&rig, agent_register, .uuid = {sizeof a->uuid, (uint8_t *)(uintptr_t)a->uuid},
                            .hostname = name, .http = a->http, .resources = resources, .version = a->version,
                            .info = {a->info.len, a->info.data}, .region = (char *)region, .zone = (char *)zone),
                     OUTCOME_OK);
    conclave__log__resources__free_unpacked(resources, NULL);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, AGENTS, machine);
    for (uint32_t number = 1; number <= AGENTS; number++)
        agent_place(number, NULL, NULL);
    rig_tick(&rig); /* sets the wall clock */
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static uint32_t on(uint32_t number) {
    return service_copies_on(state_service_by_name(rig.w.state, WEB), number);
}

static unsigned serving(void) {
    const struct service *web = state_service_by_name(rig.w.state, WEB);
    unsigned count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(web, slot));)
        count += slot_endpoint(rig.w.state, slot) != NULL;
    return count;
}

static void extremes_note(struct rig *unused) {
    struct state_counts counts;
    (void)unused;
    state_counts(rig.w.state, &counts);
    if (serving() < serving_least) serving_least = serving();
    if (counts.tasks_live > live_most) live_most = (unsigned)counts.tasks_live;
}

static void put(uint32_t count, const char *json) {
    assert_int_equal(rig_put(&rig, WEB, count, json), OUTCOME_OK);
    rig_run(&rig, 1000);
    serving_least = UINT32_MAX, live_most = 0;
    rig.watch = extremes_note;
}

/* The list lives until the next call. */
static MachineName **named(uint32_t number) {
    static MachineName name, *list = &name;
    conclave__log__machine_name__init(&name);
    name.hostname = agent(number)->hostname;
    return &list;
}

static enum outcome_code window_add(uint32_t number, int64_t minutes) {
    Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
    window.machines = named(number);
    window.n_machines = 1;
    window.start_ns = (RIG_WALL_S + 60 * minutes) * INT64_C(1000000000);
    return RIG_DO(&rig, maintenance_schedule, .windows = &windows, .n_windows = 1);
}

static void vacate(uint32_t number, int64_t minutes) {
    assert_int_equal(window_add(number, minutes), OUTCOME_OK);
    assert_string_equal(agent_maintenance_phase(agent(number)), "vacating");
}

static void assert_at_rest(void) {
    uint64_t commands = rig.commands;
    rig_run(&rig, MINUTE_MS / 2);
    assert_int_equal(rig.commands, commands);
}

/* ---- maintenance ---- */

static void copies_stay_until_the_lead_begins(void **unused) {
    (void)unused;
    put(AGENTS, SERVER(""));
    assert_int_equal(window_add(1, 61), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, agent_vacate, .agent = 1), OUTCOME_NO_CHANGE);
    assert_at_rest();
    rig_run(&rig, MINUTE_MS / 2);
    assert_int_equal(RIG_DO(&rig, agent_vacate, .agent = 1), OUTCOME_OK);
    assert_int_equal(window_add(1, 120), OUTCOME_OK);
    assert_string_equal(agent_maintenance_phase(agent(1)), "scheduled");
    assert_at_rest();
    assert_int_equal(on(1), 1);
}

static void half_of_the_machines_are_left(const char *json, unsigned least, unsigned most) {
    put(AGENTS, json);
    for (uint32_t number = 1; number <= 3; number++)
        vacate(number, 30);
    rig_run(&rig, MINUTE_MS);
    for (uint32_t number = 1; number <= AGENTS; number++)
        assert_int_equal(on(number), number <= 3 ? 0 : 2);
    assert_int_equal(serving_least, least);
    assert_int_equal(live_most, most);
}

static void copies_leave_one_at_a_time(void **unused) {
    (void)unused;
    half_of_the_machines_are_left(SERVER(""), AGENTS, AGENTS + 1);
}

static void as_many_copies_stop_first_as_in_an_update(void **unused) {
    (void)unused;
    half_of_the_machines_are_left(SERVER(",'update':{'order':'stop-first','parallelism':2}"), AGENTS - 2, AGENTS);
}

static void copies_move_only_to_a_later_window(void **unused) {
    (void)unused;
    put(AGENTS, SERVER(""));
    for (uint32_t number = 1; number <= AGENTS; number++)
        vacate(number, 30);
    assert_at_rest();
    assert_int_equal(window_add(5, 40), OUTCOME_OK);
    assert_int_equal(window_add(6, 40), OUTCOME_OK);
    rig_run(&rig, 2 * MINUTE_MS);
    assert_true(on(5) == 3 && on(6) == 3 && serving_least == AGENTS);
    assert_at_rest();
}

static void a_new_copy_takes_a_vacating_machine_last(void **unused) {
    (void)unused;
    vacate(1, 30);
    put(AGENTS, SERVER(""));
    assert_int_equal(on(1), 0);
    put(AGENTS, SERVER(",'max_per_machine':1"));
    rig_run(&rig, 3 * MINUTE_MS);
    assert_true(on(1) == 1 && serving() == AGENTS);
    assert_at_rest();
}

static void the_copy_of_a_machine_that_goes_down_starts_elsewhere(void **unused) {
    (void)unused;
    put(AGENTS, SERVER(""));
    assert_int_equal(window_add(2, 600), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, maintenance_down, .machines = named(2), .n_machines = 1), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_true(on(2) == 0 && agent_task_first(agent(2)) == NULL && serving() == AGENTS);
    assert_int_equal(RIG_DO(&rig, maintenance_cancel, .machines = named(2), .n_machines = 1), OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, maintenance_up, .machines = named(2), .n_machines = 1), OUTCOME_OK);
    put(AGENTS + 1, SERVER(""));
    assert_true(on(2) == 1 && agent_maintenance_phase(agent(2)) == NULL);
}

static void the_copy_of_a_global_service_stays_until_its_machine_goes_down(void **unused) {
    (void)unused;
    (void)rig_apply(&rig, make_drain(6, -1));
    put(1, GLOBAL);
    rig_run(&rig, 2000);
    uint64_t copy = agent_task_first(agent(1))->number;
    vacate(1, 30);
    (void)rig_apply(&rig, make_undrain(6));
    rig_run(&rig, MINUTE_MS);
    assert_true(serving() == AGENTS && state_task(rig.w.state, copy)->state == TASK_RUNNING);
    assert_int_equal(RIG_DO(&rig, maintenance_down, .machines = named(1), .n_machines = 1), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_true(on(1) == 0 && serving() == AGENTS - 1);
    assert_int_equal(RIG_DO(&rig, maintenance_up, .machines = named(1), .n_machines = 1), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_true(on(1) == 1 && serving() == AGENTS);
}

/* The first copy holds the turn of an update. The second has begun to leave its machine, and finds no other. */
static void a_move_that_an_update_overtakes_takes_no_second_turn(void **unused) {
    (void)unused;
    put(2, SERVER(",'max_per_machine':1"));
    const struct service *web = state_service_by_name(rig.w.state, WEB);
    uint32_t second = state_task(rig.w.state, service_slot_last(web)->task)->agent;
    put(2, SERVER(",'max_per_machine':1,'constraints':['node.hostname==none']"));
    for (uint32_t number = 1; number <= AGENTS; number++)
        (void)rig_apply(&rig, make_drain(number, -1));
    rig_run(&rig, 1000);
    assert_true(web->replacing == 2 && web->counts.moving == 1 && on(second) == 1);
    put(2, SERVER(",'stop_grace_ms':5000"));
    assert_true(web->replacing == 2 && web->counts.moving == 1);
    for (uint32_t number = 1; number <= AGENTS; number++)
        (void)rig_apply(&rig, make_undrain(number));
    rig_run(&rig, 3 * MINUTE_MS);
    assert_true(web->phase == SERVICE_STEADY && serving_least == 2);
    assert_int_equal(state_version(rig.w.state, web->version)->slots, 2);
}

/* All copies have come to the first machine. The others return after `away_ms`, and at once a restart follows. */
static void a_restart_spreads(uint32_t count, const char *json, uint64_t away_ms) {
    for (uint32_t number = count + 1; number <= AGENTS; number++)
        (void)rig_apply(&rig, make_drain(number, -1));
    put(count, json);
    for (uint32_t number = 2; number <= count; number++)
        (void)rig_apply(&rig, make_drain(number, -1));
    rig_run(&rig, away_ms);
    for (uint32_t number = 2; number <= count; number++)
        (void)rig_apply(&rig, make_undrain(number));
    assert_int_equal(RIG_DO(&rig, service_restart, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 2 * MINUTE_MS);
    for (uint32_t number = 1; number <= count; number++)
        if (on(number) != 1)
            fail_msg("%u of %u on m%u, after %u ms: %s", on(number), count, number, (unsigned)away_ms, json);
}

static void a_restart_after_a_drain_spreads_the_copies_again(void **unused) {
    const char *specs[] = {SERVER(""), SERVER(",'update':{'order':'stop-first'}"),
                           SERVER(",'resources':'cpus:1;mem:64'"),
                           SERVER(",'resources':'cpus:1;mem:64','update':{'parallelism':3}")};
    const uint64_t times_ms[] = {100, 8000, MINUTE_MS};
    for (unsigned i = 0; i < 4 * 3 * 2 * 2; i++) {
        uint32_t count = 2 + i / 12 % 2;
        for (uint32_t number = 1; i / 24 && number <= count; number++)
            agent_place(number, "default", number == 1 ? "a" : "b");
        a_restart_spreads(count, specs[i % 4], times_ms[i / 4 % 3]);
        (void)tear_down(unused);
        (void)set_up(unused);
    }
}

/* ---- fault domains ---- */

/* Zone a has four machines. Zones b and c have one each. */
static void zones_make(const char *region_of_c) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.region = (char *)"eu";
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    for (uint32_t number = 1; number <= AGENTS; number++)
        agent_place(number, number == 6 ? region_of_c : "eu", number <= 4 ? "a" : number == 5 ? "b" : "c");
    rig_run(&rig, 100);
}

static void assert_zones(uint32_t a, uint32_t b, uint32_t c) {
    assert_int_equal(on(1) + on(2) + on(3) + on(4), a);
    assert_int_equal(on(5), b);
    assert_int_equal(on(6), c);
}

static void copies_spread_over_zones_and_then_over_machines(void **unused) {
    (void)unused;
    zones_make("eu");
    put(3, SERVER(""));
    assert_zones(1, 1, 1);
    put(12, SERVER(""));
    assert_zones(4, 4, 4);
    assert_true(on(1) == 1 && on(2) == 1 && on(3) == 1);
}

static void the_spread_outlasts_updates_and_new_leaders(void **unused) {
    (void)unused;
    zones_make("eu");
    put(6, SERVER(""));
    rig.forgetful = true;
    put(6, SERVER(",'stop_grace_ms':5000"));
    rig_run(&rig, 3 * MINUTE_MS);
    assert_int_equal(state_service_by_name(rig.w.state, WEB)->phase, SERVICE_STEADY);
    assert_zones(2, 2, 2);
}

/* The agents are counted in several pieces. Only the last six have zones, and room for a copy. */
static void a_new_leader_of_a_large_cluster_finds_its_zones(void **unused) {
    const uint32_t small = 11000;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    rig_close(&rig);
    rig_open(&rig, small, (struct make_amount){.cpus = 1, .mem = 1});
    config.region = (char *)"eu";
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    for (uint8_t n = 1; n <= AGENTS; n++) {
        assert_int_equal(rig_apply(&rig, make_agent_uuid((uint8_t[16]){[15] = n}, machine)), OUTCOME_OK);
        agent_place(small + n, "eu", n <= 4 ? "a" : n == 5 ? "b" : "c");
    }
    planner_lead(rig.planner, false);
    planner_lead(rig.planner, true);
    put(6, SERVER(""));
    assert_int_equal(on(small + 5), 2);
    assert_int_equal(on(small + 6), 2);
}

static void scaling_down_keeps_a_copy_in_each_zone(void **unused) {
    (void)unused;
    zones_make("eu");
    put(9, SERVER(""));
    put(3, SERVER(""));
    rig_run(&rig, MINUTE_MS);
    assert_zones(1, 1, 1);
}

static void a_remote_machine_takes_only_a_service_that_asks_for_it(void **unused) {
    (void)unused;
    zones_make("us");
    put(6, SERVER(""));
    assert_zones(3, 3, 0);
    put(2, SERVER(",'constraints':['node.hostname==m6']"));
    rig_run(&rig, 2 * MINUTE_MS);
    assert_zones(0, 0, 2);
}

static void a_global_service_does_not_wait_for_a_remote_machine(void **unused) {
    (void)unused;
    zones_make("us");
    put(1, GLOBAL);
    rig_run(&rig, 2000);
    assert_zones(4, 1, 0);
    assert_int_equal(state_service_by_name(rig.w.state, WEB)->count, 5);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(copies_stay_until_the_lead_begins),
        TEST(copies_leave_one_at_a_time),
        TEST(a_move_that_an_update_overtakes_takes_no_second_turn),
        TEST(a_restart_after_a_drain_spreads_the_copies_again),
        TEST(as_many_copies_stop_first_as_in_an_update),
        TEST(copies_move_only_to_a_later_window),
        TEST(a_new_copy_takes_a_vacating_machine_last),
        TEST(the_copy_of_a_machine_that_goes_down_starts_elsewhere),
        TEST(the_copy_of_a_global_service_stays_until_its_machine_goes_down),
        TEST(copies_spread_over_zones_and_then_over_machines),
        TEST(the_spread_outlasts_updates_and_new_leaders),
        TEST(a_new_leader_of_a_large_cluster_finds_its_zones),
        TEST(scaling_down_keeps_a_copy_in_each_zone),
        TEST(a_remote_machine_takes_only_a_service_that_asks_for_it),
        TEST(a_global_service_does_not_wait_for_a_remote_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
