/* SPDX-License-Identifier: Apache-2.0
 * Where the copies of a stack go: one on each machine for a global service, and all to one machine for a volume. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/planner/global.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/volumes.h"

#define SPEC(more)   "{'stack':'s','stack_service':'k','update':{'monitor_ms':100}," more "}"
#define GLOBAL(more) SPEC("'global':true," more)
#define MOUNTS(list) SPEC("'command':'v1','volumes':[" list "]")

static const struct make_amount machine = {.cpus = 4, .mem = 4000};
static struct rig rig;

static void volumes_report(uint32_t number) {
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = number, .capabilities = CAPABILITY_KEEPS_VOLUMES,
                            .registered = state_agent(rig.w.state, number)->registered),
                     OUTCOME_OK);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 3, machine);
    for (uint32_t number = 1; number <= 3; number++)
        volumes_report(number);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static void put(const char *name, uint32_t count, const char *json, uint64_t then_ms) {
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
    rig_run(&rig, then_ms);
}

static void change(struct made command) {
    assert_int_equal(rig_apply(&rig, command), OUTCOME_OK);
    rig_run(&rig, 3000);
}

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

/* Returns a digit for each machine: the copies of the wanted version that serve there. */
static const char *spread(const char *name) {
    static char text[8];
    memset(text, 0, sizeof text);
    for (const struct agent *a = NULL; (a = state_agent_next(rig.w.state, a ? a->number : 0));)
        text[a->number - 1] = '0';
    for (const struct slot *slot = NULL; (slot = service_slot_after(service(name), slot));) {
        const struct task *copy = slot_endpoint(rig.w.state, slot);
        if (copy && slot->version == service(name)->version) text[copy->agent - 1]++;
    }
    return text;
}

static uint64_t launches(const char *name) {
    uint64_t count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service(name), slot));)
        count += slot->attempt;
    return count;
}

static void machine_add(uint8_t number) {
    change(make_agent_uuid((const uint8_t[16]){number}, machine));
}

static void a_global_service_follows_the_machines_and_disturbs_no_other_copy(void **unused) {
    (void)unused;
    put("g", 1, GLOBAL("'command':'v1'"), 2000);
    assert_string_equal(spread("g"), "111");
    machine_add(4);
    assert_string_equal(spread("g"), "1111");
    change(make_drain(1, -1));
    assert_string_equal(spread("g"), "0111");
    assert_int_equal(service_copies_on(service("g"), 1), 0);
    assert_int_equal(launches("g"), 4);
    unsigned spare = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service("g"), slot));)
        spare += slot_is_spare(rig.w.state, slot);
    assert_int_equal(service("g")->count - spare, 3);
    machine_add(5);
    assert_string_equal(spread("g"), "01111");
    assert_int_equal(service("g")->count, 4);
    change(make_undrain(1));
    assert_string_equal(spread("g"), "11111");
    assert_int_equal(launches("g"), 6);
}

static void a_spare_slot_does_not_take_the_machine_of_an_update(void **unused) {
    (void)unused;
    put("g", 1, GLOBAL("'command':'v1'"), 2000);
    change(make_drain(state_task(rig.w.state, service_slot_after(service("g"), NULL)->task)->agent, -1));
    char before[8];
    memcpy(before, spread("g"), sizeof before);
    put("g", 3, GLOBAL("'command':'v2'"), 5000);
    assert_int_equal(service("g")->phase, SERVICE_STEADY);
    assert_string_equal(state_version(rig.w.state, service("g")->version)->parsed->command, "v2");
    assert_string_equal(spread("g"), before);
    assert_int_equal(launches("g"), 5);
}

static void a_global_service_leaves_the_machines_that_a_new_constraint_excludes(void **unused) {
    (void)unused;
    char id[MAKE_AGENT_ID], json[300];
    put("g", 1, GLOBAL("'command':'v1'"), 2000);
    (void)snprintf(json, sizeof json, GLOBAL("'command':'v1','constraints':['node.id != %s']"), make_agent_id(2, id));
    put("g", 3, json, 5000);
    assert_int_equal(service("g")->phase, SERVICE_STEADY);
    assert_string_equal(spread("g"), "101");
    assert_int_equal(service_copies_on(service("g"), 2), 0);
}

static void the_copy_of_an_unreachable_machine_waits_for_it(void **unused) {
    (void)unused;
    put("g", 1, GLOBAL("'command':'v1','volumes':['v:/v']"), 2000);
    change(make_unreachable(2, state_agent(rig.w.state, 2)->registered));
    machine_add(4);
    volumes_report(4);
    rig_run(&rig, 2000);
    assert_string_equal(spread("g"), "1011");
    assert_int_equal(launches("g"), 4);
    assert_int_equal(service("g")->count, 4);
}

static void copies_that_end_do_not_make_a_global_service_grow(void **unused) {
    (void)unused;
    put("g", 1, GLOBAL("'command':'exit'"), 10000);
    put("h", 1, GLOBAL("'command':'true','restart':{'condition':'none'}"), 10000);
    assert_int_equal(service("g")->count, 3);
    assert_int_equal(service("h")->count, 3);
    assert_true(launches("g") > 6);
    assert_int_equal(launches("h"), 3);
}

static void all_copies_go_to_a_shared_volume_and_those_with_their_own_spread(void **unused) {
    (void)unused;
    put("a", 3, MOUNTS("'v:/v'"), 0);
    put("b", 4, SPEC("'command':'v1','volumes':['w:/w'],'per_copy':['w']"), 3000);
    assert_non_null(strchr(spread("a"), '3'));
    assert_string_equal(spread("b"), "111");
}

/* Without `beside`, a and b would go to two machines, and c could never start. */
static void volumes_that_one_service_joins_are_made_on_one_machine(void **unused) {
    (void)unused;
    put("a", 1, SPEC("'command':'v1','volumes':['v:/v'],'beside':['w']"), 0);
    put("b", 1, SPEC("'command':'v1','volumes':['w:/w'],'beside':['v']"), 3000);
    put("c", 1, MOUNTS("'v:/v:ro','w:/w:ro'"), 3000);
    assert_non_null(strchr(spread("c"), '1'));
    assert_int_equal(state_volume_count(rig.w.state), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_global_service_follows_the_machines_and_disturbs_no_other_copy),
        TEST(a_spare_slot_does_not_take_the_machine_of_an_update),
        TEST(a_global_service_leaves_the_machines_that_a_new_constraint_excludes),
        TEST(the_copy_of_an_unreachable_machine_waits_for_it),
        TEST(copies_that_end_do_not_make_a_global_service_grow),
        TEST(all_copies_go_to_a_shared_volume_and_those_with_their_own_spread),
        TEST(volumes_that_one_service_joins_are_made_on_one_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
