/* SPDX-License-Identifier: Apache-2.0
 * Where the copies of a stack go: one on each machine for a global service, and all to one machine for a volume.
 * Also when they take over during an update, which depends on what their agents report. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/planner/global.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/port_report.h"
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

static void an_update_continues_when_the_machine_of_its_first_copy_is_lost(void **unused) {
    (void)unused;
    put("g", 1, GLOBAL("'command':'v1'"), 2000);
    const struct slot *first = service_slot_after(service("g"), NULL);
    const uint32_t lost = state_task(rig.w.state, first->task)->agent;
    char expected[] = "111";
    expected[lost - 1] = '0';
    put("g", 3, GLOBAL("'command':'v2'"), 0);
    while (!first->replace_ms)
        rig_run(&rig, 10);
    change(make_unreachable(lost, state_agent(rig.w.state, lost)->registered));
    rig_run(&rig, 60000);
    assert_int_equal(service("g")->phase, SERVICE_STEADY);
    assert_string_equal(state_version(rig.w.state, service("g")->version)->parsed->command, "v2");
    assert_string_equal(spread("g"), expected);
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

/* Slots that are added during the update start in the old version. Among machines with equally few copies that stay,
 * they prefer by load, so the machine of the old copy is tried both as the busiest and as the idlest one. */
static void one_copy_becomes_global_whenever_its_old_copy_ends(void **unused) {
    for (unsigned variant = 0; variant < 2 * 13; variant++) {
        char id[MAKE_AGENT_ID], json[300];
        tear_down(unused);
        rig_open(&rig, 2, machine);
        put("g", 1, SPEC("'command':'v1'"), 500);
        const struct task *old = state_task(rig.w.state, service_slot_last(service("g"))->task);
        (void)snprintf(json, sizeof json,
                       "{'command':'v1','resources':'cpus:2;mem:2000','constraints':['node.id == %s']}",
                       make_agent_id(1 + variant % 2, id));
        put("load", 1, json, 500);
        rig.deaf = old->number;
        put("g", 1, GLOBAL("'command':'v2'"), variant / 2 * RIG_TICK_MS);
        rig.deaf = 0;
        if (old->kill_wanted) rig_report(&rig, old, TASK_KILLED);
        rig_run(&rig, 5000);
        assert_int_equal(service("g")->count, 2);
        assert_string_equal(spread("g"), "11");
        assert_int_equal(service("g")->phase, SERVICE_STEADY);
    }
}

/* Only the machine of the old copy accepts tasks at first. */
static void a_service_that_becomes_global_starts_no_second_copy_on_a_machine(void **unused) {
    (void)unused;
    rig.full = 3;
    rig.silent = 2;
    put("g", 1, SPEC("'command':'v1'"), 500);
    put("g", 1, GLOBAL("'command':'v2'"), 1000);
    assert_int_equal(service_copies_on(service("g"), 1), 1);
    rig.full = rig.silent = 0;
    rig_run(&rig, 5000);
    assert_string_equal(spread("g"), "111");
    assert_int_equal(service("g")->count, 3);
}

/* The copies of the first machine end in either order, and the first attempt fails. */
static void a_service_with_more_copies_than_machines_becomes_global(void **unused) {
    for (int first_ends_last = 0; first_ends_last <= 1; first_ends_last++) {
        tear_down(unused);
        set_up(unused);
        put("g", 7, SPEC("'command':'v1'"), 500);
        put("g", 7, GLOBAL("'command':'exit'"), 5000);
        assert_int_equal(service("g")->phase, SERVICE_STEADY);
        assert_int_equal(service("g")->counts.serving, 7);
        const struct slot *first = service_slot_after(service("g"), NULL), *slow = first;
        uint32_t agent = state_task(rig.w.state, first->task)->agent;
        while (!first_ends_last && (slow == first || state_task(rig.w.state, slow->task)->agent != agent))
            slow = service_slot_after(service("g"), slow);
        const struct task *slow_copy = state_task(rig.w.state, slow->task);
        rig.deaf = slow_copy->number;
        put("g", 7, GLOBAL("'command':'v2'"), 1000);
        rig_report(&rig, slow_copy, TASK_KILLED);
        rig_run(&rig, 5000);
        assert_string_equal(spread("g"), "111");
        assert_int_equal(service("g")->phase, SERVICE_STEADY);
        for (agent = 1; agent <= 3; agent++)
            assert_int_equal(service_copies_on(service("g"), agent), 1);
        put("g", service("g")->count, GLOBAL("'command':'v3'"), 5000);
        assert_string_equal(spread("g"), "111");
    }
}

static void a_failed_change_to_global_restores_the_count(void **unused) {
    (void)unused;
    put("g", 1, SPEC("'command':'v1'"), 500);
    put("g", 1, GLOBAL("'command':'exit'"), 5000);
    assert_int_equal(service("g")->phase, SERVICE_STEADY);
    assert_int_equal(service("g")->count, 1);
    assert_int_equal(service("g")->counts.serving, 1);
    assert_int_equal(service("g")->slot_count, 1);
}

static void an_abandoned_change_to_global_restores_the_count_unless_one_is_given(void **unused) {
    for (int way = 0; way < 4; way++) {
        tear_down(unused);
        set_up(unused);
        put("g", 2, SPEC("'command':'v1'"), 500);
        Conclave__Services__Spec *old = state_version(rig.w.state, service("g")->version)->parsed;
        put("g", 2,
            "{'stack':'s','stack_service':'k','global':true,'command':'exit','update':{'failure_action':'pause'}}",
            5000);
        assert_int_equal(service("g")->phase, SERVICE_PAUSED);
        assert_int_equal(service("g")->count, 3);
        if (way == 0) assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"g"), OUTCOME_OK);
        if (way == 1) assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)"g"), OUTCOME_OK);
        if (way == 2) assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"g", .spec = old), OUTCOME_OK);
        if (way == 3) put("g", 3, SPEC("'command':'v1'"), 0);
        rig_run(&rig, 5000);
        assert_int_equal(service("g")->count, way == 3 ? 3 : 2);
    }
}

static void a_completed_change_to_global_forgets_the_count(void **unused) {
    (void)unused;
    put("g", 1, SPEC("'command':'v1'"), 500);
    put("g", 1, GLOBAL("'command':'v2'"), 5000);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"g"), OUTCOME_OK);
    assert_int_equal(service("g")->count, 3);
}

/* ---- the pace of an update ---- */

#define COPIES             6
#define MONITOR_MS         5000
#define DRAIN_MS           3000
#define SLACK_MS           2500 /* for the ticks between the steps of six copies */
#define APP(command, more) "{'stack':'s','stack_service':'app','command':'" command "'" more "}"
#define DRAINS             ",'drain_ms':3000"
#define CHECKED            DRAINS ",'health':{'command':'true'}"
#define NO_REPORT          PORT_FACTS

static enum port_fact reported_fact; /* by the agent of each copy that runs */
static uint64_t reported_task;
static unsigned running_max;

/* Lets one tick pass, in which each new copy passes its health check and is reported with `reported_fact`. */
static void tick(void) {
    rig_run(&rig, RIG_TICK_MS);
    for (const struct task *task;
         (task = state_task_next(rig.w.state, reported_task)) && task->state != TASK_STAGING;) {
        reported_task = task->number;
        if (task->state == TASK_RUNNING) rig_port_fact(&rig, task, reported_fact);
    }
}

static void running_note(struct rig *unused) {
    (void)unused;
    struct state_counts counts;
    state_counts(rig.w.state, &counts);
    if (counts.tasks_live > running_max) running_max = (unsigned)counts.tasks_live;
}

static const struct slot *app_slot(unsigned position) {
    const struct slot *slot = service_slot_after(service("app"), NULL);
    while (--position > 0)
        slot = service_slot_after(service("app"), slot);
    return slot;
}

static unsigned app_listed(const char *command) {
    unsigned count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service("app"), slot));) {
        const struct task *copy = slot_endpoint(rig.w.state, slot);
        uint64_t version = copy && copy->number == slot->old_task ? slot->old_version : slot->version;
        count += copy && !strcmp(state_version(rig.w.state, version)->parsed->command, command);
    }
    return count;
}

static void update_begin(const char *from, enum port_fact old_fact, const char *to, enum port_fact new_fact) {
    reported_task = running_max = 0;
    reported_fact = old_fact;
    put("app", COPIES, from, 0);
    for (unsigned i = 0; i < 10; i++)
        tick();
    assert_int_equal(app_listed("v1"), COPIES);
    reported_fact = new_fact;
    rig.watch = running_note;
    put("app", COPIES, to, 0);
}

static void tick_until_ready(unsigned position) {
    for (uint64_t end_ms = rig.now_ms + 60000;
         app_slot(position)->version != service("app")->version || !app_slot(position)->ready_ms;) {
        assert_true(rig.now_ms < end_ms);
        tick();
    }
}

/* Runs the update to its end, and checks what must hold at any pace. Returns when the last new copy was ready. */
static uint64_t update_finish(void) {
    uint64_t begun_ms = rig.now_ms;
    while (service("app")->phase == SERVICE_UPDATING) {
        assert_true(rig.now_ms < begun_ms + 60000);
        tick();
        assert_int_equal(app_listed("v1") + app_listed("v2"), COPIES);
        if (rig.now_ms < begun_ms + MONITOR_MS) assert_int_equal(app_listed("v2"), 0);
    }
    assert_int_equal(app_listed("v2"), COPIES);
    assert_int_equal(running_max, COPIES + 1);
    assert_true(rig.now_ms >= app_slot(COPIES)->ready_ms + MONITOR_MS);
    return app_slot(COPIES)->ready_ms - begun_ms;
}

static void assert_takes(uint64_t least_ms) {
    assert_in_range(update_finish(), least_ms, least_ms + SLACK_MS);
}

static void rig_reopen(void) {
    tear_down(NULL);
    set_up(NULL);
}

static void later_copies_take_over_once_they_are_known_to_serve(void **unused) {
    (void)unused;
    for (int forgetful = 0; forgetful <= 1; forgetful++) {
        rig_reopen();
        rig.forgetful = forgetful;
        update_begin(APP("v1", CHECKED), NO_REPORT, APP("v2", CHECKED), NO_REPORT);
        assert_takes(MONITOR_MS + (COPIES - 1) * DRAIN_MS);
    }
    rig_reopen();
    update_begin(APP("v1", DRAINS), PORT_OPENED, APP("v2", DRAINS), PORT_OPENED);
    assert_takes(MONITOR_MS + (COPIES - 1) * DRAIN_MS);
}

static void a_copy_that_may_still_be_starting_gets_its_whole_monitor_time(void **unused) {
    (void)unused;
    static const enum port_fact facts[][2] = {
        {NO_REPORT, NO_REPORT}, {NO_REPORT, PORT_NONE}, {PORT_NONE, NO_REPORT}, {PORT_OPENED, PORT_UNOPENED}};
    for (size_t i = 0; i < sizeof facts / sizeof *facts; i++) {
        rig_reopen();
        update_begin(APP("v1", DRAINS), facts[i][0], APP("v2", DRAINS), facts[i][1]);
        assert_takes((COPIES - 1) * (MONITOR_MS + DRAIN_MS));
    }
    rig_reopen();
    update_begin(APP("v1", CHECKED), NO_REPORT, APP("v2", CHECKED), PORT_AWAITED);
    assert_takes((COPIES - 1) * (MONITOR_MS + DRAIN_MS));
}

static void a_worker_is_drained_only_if_its_file_asks_for_that(void **unused) {
    (void)unused;
    for (uint32_t number = 1; number <= 3; number++)
        (void)RIG_DO(&rig, agent_inventory, .agent = number, .capabilities = CAPABILITY_JOINS_NETWORKS,
                     .registered = state_agent(rig.w.state, number)->registered);
    update_begin(APP("v1", ",'networks':['n']"), PORT_NONE, APP("v2", ",'networks':['n']"), PORT_NONE);
    assert_takes(MONITOR_MS + DRAIN_MS);
    rig_reopen();
    update_begin(APP("v1", DRAINS), PORT_NONE, APP("v2", DRAINS), PORT_NONE);
    assert_takes(MONITOR_MS + (COPIES - 1) * DRAIN_MS);
}

static void an_explicit_update_config_keeps_its_pace(void **unused) {
    (void)unused;
    static const char *const specs[] = {APP("v2", CHECKED ",'update':{'monitor_ms':5000}"),
                                        APP("v2", CHECKED ",'update':{'parallelism':1}"),
                                        APP("v2", CHECKED ",'update':{'failure_action':'pause'}")};
    for (size_t i = 0; i < sizeof specs / sizeof *specs; i++) {
        rig_reopen();
        update_begin(APP("v1", CHECKED), NO_REPORT, specs[i], NO_REPORT);
        assert_takes((COPIES - 1) * (MONITOR_MS + DRAIN_MS));
    }
}

static void an_earlier_feature_level_keeps_its_pace(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = EARLY_SWITCH_LEVEL - 1;
    tear_down(unused);
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &config), 3, machine);
    update_begin(APP("v1", CHECKED), NO_REPORT, APP("v2", CHECKED), NO_REPORT);
    assert_takes((COPIES - 1) * (MONITOR_MS + DRAIN_MS));
}

/* Each copy crashes at the end of its monitor time, when the next slot has begun or nothing is left to replace. */
static void a_late_crash_of_any_copy_rolls_the_update_back(void **unused) {
    (void)unused;
    for (unsigned position = 2; position <= COPIES; position++) {
        rig_reopen();
        update_begin(APP("v1", CHECKED), NO_REPORT, APP("v2", CHECKED), NO_REPORT);
        tick_until_ready(position);
        while (rig.now_ms + RIG_TICK_MS < app_slot(position)->ready_ms + MONITOR_MS)
            tick();
        assert_int_equal(app_slot(position)->old_task, 0);
        assert_true(position == COPIES || app_slot(position + 1)->replace_ms);
        rig_report(&rig, state_task(rig.w.state, app_slot(position)->task), TASK_FAILED);
        assert_int_equal(service("app")->phase, SERVICE_ROLLING_BACK);
        for (uint64_t end_ms = rig.now_ms + 60000; service("app")->phase != SERVICE_STEADY; tick()) {
            assert_true(rig.now_ms < end_ms);
            assert_in_range(app_listed("v1") + app_listed("v2"), COPIES - 1, COPIES);
        }
        assert_int_equal(app_listed("v1"), COPIES);
        assert_int_equal(running_max, COPIES + 1);
    }
}

static void a_monitored_copy_that_becomes_unhealthy_holds_the_update_up(void **unused) {
    (void)unused;
    update_begin(APP("v1", CHECKED), NO_REPORT, APP("v2", CHECKED), NO_REPORT);
    tick_until_ready(3);
    const struct task *monitored = state_task(rig.w.state, app_slot(2)->task);
    rig_health(&rig, monitored, false);
    for (uint64_t end_ms = rig.now_ms + 20000; rig.now_ms < end_ms;)
        tick();
    assert_int_equal(app_listed("v1"), COPIES - 3);
    rig_health(&rig, monitored, true);
    tick_until_ready(COPIES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_global_service_follows_the_machines_and_disturbs_no_other_copy),
        TEST(a_spare_slot_does_not_take_the_machine_of_an_update),
        TEST(an_update_continues_when_the_machine_of_its_first_copy_is_lost),
        TEST(a_global_service_leaves_the_machines_that_a_new_constraint_excludes),
        TEST(the_copy_of_an_unreachable_machine_waits_for_it),
        TEST(copies_that_end_do_not_make_a_global_service_grow),
        TEST(all_copies_go_to_a_shared_volume_and_those_with_their_own_spread),
        TEST(volumes_that_one_service_joins_are_made_on_one_machine),
        TEST(one_copy_becomes_global_whenever_its_old_copy_ends),
        TEST(a_service_that_becomes_global_starts_no_second_copy_on_a_machine),
        TEST(a_service_with_more_copies_than_machines_becomes_global),
        TEST(a_failed_change_to_global_restores_the_count),
        TEST(an_abandoned_change_to_global_restores_the_count_unless_one_is_given),
        TEST(a_completed_change_to_global_forgets_the_count),
        TEST(later_copies_take_over_once_they_are_known_to_serve),
        TEST(a_copy_that_may_still_be_starting_gets_its_whole_monitor_time),
        TEST(a_worker_is_drained_only_if_its_file_asks_for_that),
        TEST(an_explicit_update_config_keeps_its_pace),
        TEST(an_earlier_feature_level_keeps_its_pace),
        TEST(a_late_crash_of_any_copy_rolls_the_update_back),
        TEST(a_monitored_copy_that_becomes_unhealthy_holds_the_update_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
