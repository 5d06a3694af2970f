/* SPDX-License-Identifier: Apache-2.0
 * The homes of host paths, and the ties among the services of a stack: the planner and apply together. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "planner_rig.h"
#include "scheduler/state/constraints.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/volumes/host_paths.h"

#define AGENTS 3
#define WRITES "'/srv/db:/data'"
#define READS  "'/srv/db:/data:ro'"

static const struct make_amount machine = {.cpus = 4, .mem = 4000};
static struct rig rig;
static unsigned most_copies; /* of db at one time */

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct service *service_of(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

/* Returns the agent on which that copy runs, or 0. */
static uint32_t copy_on(const char *name, unsigned index) {
    const struct slot *slot = NULL;
    while (index-- > 0)
        slot = service_slot_after(service_of(name), slot);
    const struct task *task = state_task(rig.w.state, slot->task);
    return task && task->state == TASK_RUNNING ? task->agent : 0;
}

static uint32_t runs_on(const char *name) {
    return copy_on(name, 1);
}

static uint64_t task_of(const char *name) {
    return service_slot_after(service_of(name), NULL)->task;
}

static const struct volume *home_on(const char *path, uint32_t number) {
    return state_volume_at(rig.w.state, "*", path, agent(number)->uuid);
}

static void copies_count(struct rig *r) {
    unsigned copies = 0;
    for (const struct task *t = NULL; (t = state_task_next(r->w.state, t ? t->number : 0));)
        copies += !strncmp(t->id, "db.", 3) && !t->completed && !task_state_terminal(t->latest_state);
    if (copies > most_copies) most_copies = copies;
}

/* Each call makes another version. */
static void propose(const char *name, uint32_t count, const char *command, const char *volumes, const char *more) {
    static unsigned calls;
    char json[600];
    (void)snprintf(json, sizeof json,
                   "{'stack':'shop','stack_service':'%s','command':'%s','volumes':[%s],"
                   "'labels':[{'key':'n','value':'%u'}]%s}",
                   name, command, volumes, ++calls, more);
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
}

static uint32_t put(const char *name, uint32_t count, const char *volumes, const char *more) {
    propose(name, count, "run", volumes, more);
    rig_run(&rig, 20000);
    return runs_on(name);
}

static uint32_t put_on(const char *name, const char *volumes, uint32_t number) {
    char more[200];
    (void)snprintf(more, sizeof more, ",'constraints':['node.id == %s']", agent(number)->id);
    return put(name, 1, volumes, more);
}

static void down(const char *name) {
    assert_int_equal(RIG_DO(&rig, service_remove, .name = (char *)name), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_null(service_of(name));
}

static void level_set(uint32_t level) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = level;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
}

static void inventory(uint32_t number, uint64_t *absent) {
    (void)RIG_DO(&rig, agent_inventory, .agent = number, .registered = agent(number)->registered,
                 .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_RUNS_STACKS, .absent = absent,
                 .n_absent = absent != NULL);
}

static void open_at(uint32_t level) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    seed.has_level = true;
    seed.level = level;
    make_time(1000, 1000);
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), AGENTS, machine);
    rig.watch = copies_count;
    most_copies = 0;
    for (uint32_t i = 1; i <= AGENTS; i++)
        inventory(i, NULL);
}

static int set_up(void **unused) {
    (void)unused;
    open_at(HOST_PATHS_LEVEL);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

/* ---- the writer ---- */

static void a_writer_stays_and_stops_first_under_any_leader_and_after_down(void **unused) {
    (void)unused;
    rig.forgetful = true;
    assert_int_equal(put_on("db", WRITES, 2), 2);
    assert_int_equal(put("db", 1, WRITES, ""), 2);
    assert_int_equal(put("db", 1, "'/srv/db/v2:/data'", ""), 2);
    down("db");
    assert_int_equal(put("renamed", 1, WRITES, ""), 2);
    assert_int_equal(put("db", 1, WRITES, ""), 2);
    assert_int_equal(most_copies, 1);
}

static void system_paths_shared_paths_and_several_copies_have_no_home(void **unused) {
    (void)unused;
    put("system", 1, "'/var/run:/a','/etc/localtime:/b','/dev/dri:/c','/tmp:/d','/:/e'", "");
    put("shared", 1, "'/mnt/media/films:/a'", ",'shared_paths':['/mnt/media']");
    put("db", 3, WRITES, "");
    assert_int_equal(state_volume_count(rig.w.state), 0);
    assert_int_not_equal(copy_on("db", 1), copy_on("db", 2));
    put("data", 1, "'/etc/pihole:/a','/var/lib/mysql:/b','/tmp/x:/c','/usr/share/appdata:/d','/library:/e'", "");
    assert_int_equal(state_volume_count(rig.w.state), 5);
}

static void the_last_of_several_copies_stays_and_later_ones_join_it(void **unused) {
    (void)unused;
    uint32_t first = put("db", 3, WRITES, "");
    assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"db", .count = 1), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(put("db", 1, WRITES, ""), first);
    assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"db", .count = 2), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(copy_on("db", 2), first);
}

static void a_stored_version_keeps_its_meaning_and_the_next_one_stays_where_it_ran(void **unused) {
    (void)unused;
    rig_close(&rig);
    open_at(2);
    uint32_t home = put("db", 1, WRITES, "");
    level_set(HOST_PATHS_LEVEL);
    rig_run(&rig, 20000);
    assert_int_equal(state_volume_count(rig.w.state), 0);
    propose("db", 1, "exit", WRITES, "");
    rig_run(&rig, 60000);
    assert_int_equal(runs_on("db"), home); /* after the rollback */
    assert_int_equal(put("db", 1, WRITES, ""), home);
    assert_int_equal(most_copies, 1);
}

static void a_writer_waits_for_its_machine_until_the_path_is_abandoned(void **unused) {
    (void)unused;
    uint32_t home = put("db", 1, WRITES, "");
    put("backup", 1, READS, "");
    assert_int_equal(rig_apply(&rig, make_unreachable(home, agent(home)->since)), OUTCOME_OK);
    rig_run(&rig, 60000);
    assert_int_equal(runs_on("db"), 0);
    assert_int_equal(RIG_DO(&rig, volume_abandon, .volume = home_on("/srv/db", home)->number), OUTCOME_OK);
    rig_run(&rig, 60000);
    assert_non_null(home_on("/srv/db", runs_on("db")));
    assert_int_not_equal(runs_on("db"), home);
    assert_int_equal(runs_on("backup"), runs_on("db"));
}

static void no_agent_is_ordered_to_touch_a_path(void **unused) {
    static const uint8_t secret[16];
    Conclave__Link__VolumeOrders orders = CONCLAVE__LINK__VOLUME_ORDERS__INIT;
    struct arena arena;
    (void)unused;
    uint32_t home = put("db", 1, WRITES, "");
    uint64_t number = home_on("/srv/db", home)->number;
    assert_int_equal(RIG_DO(&rig, volume_move, .volume = number, .agent_id = agent(home % AGENTS + 1)->id),
                     OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = number), OUTCOME_REFUSED);
    down("db");
    inventory(home, &number);
    assert_non_null(home_on("/srv/db", home));
    arena_init(&arena, 1u << 20);
    assert_true(volume_orders_make(rig.w.state, agent(home), secret, &arena, &orders));
    assert_int_equal(orders.n_orders, 0);
    arena_done(&arena);
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = number), OUTCOME_OK);
    assert_int_equal(state_volume_count(rig.w.state), 0);
}

static void no_copy_may_make_a_directory_that_has_had_data_or_is_the_systems(void **unused) {
    char unmade[HOST_PATHS_BYTES];
    (void)unused;
    uint32_t home = put("db", 1, WRITES, "");
    put("other", 1, "'/srv/db/logs:/a:ro','/etc/timezone:/b','/srv/new:/c:ro','/var/run/app:/d','/opt/x:/e:ro'",
        ",'existing_paths':['/opt/x']");
    const struct version *version = state_version(rig.w.state, service_of("other")->version);
    assert_true(version_unmade_paths(rig.w.state, version, agent(home), unmade));
    assert_string_equal(unmade, "/srv/db:/etc/timezone:/opt/x");
    assert_true(version_unmade_paths(rig.w.state, version, agent(home % AGENTS + 1), unmade));
    assert_string_equal(unmade, "/etc/timezone:/opt/x");
}

/* ---- the others ---- */

static void readers_and_writers_of_the_path_or_of_one_above_or_below_follow(void **unused) {
    (void)unused;
    assert_int_equal(put_on("db", WRITES, 3), 3);
    assert_int_equal(put("above", 2, "'/srv:/a:ro'", ""), 3);
    assert_int_equal(copy_on("above", 2), 3);
    assert_int_equal(put("below", 1, "'/srv/db/wal:/a:ro'", ""), 3);
    assert_int_equal(put("second", 1, WRITES, ""), 3);
    put("apart", 3, "'/srv/db2:/a:ro'", "");
    assert_int_not_equal(copy_on("apart", 1), copy_on("apart", 2));
}

static void a_first_writer_joins_a_reader_that_runs_and_restarts_nothing(void **unused) {
    (void)unused;
    assert_int_equal(put_on("backup", READS, 3), 3);
    uint64_t task = task_of("backup");
    assert_int_equal(put("db", 1, WRITES, ""), 3);
    assert_int_equal(task_of("backup"), task);
}

static void writers_whose_constraints_name_other_machines_each_have_their_own(void **unused) {
    (void)unused;
    assert_int_equal(put_on("one", WRITES, 1), 1);
    assert_int_equal(put_on("two", WRITES, 2), 2);
    assert_int_equal(put("two", 1, WRITES, ""), 2);
    assert_int_equal(put_on("reader", READS, 2), 2);
}

static void what_one_service_mounts_together_begins_on_one_machine(void **unused) {
    (void)unused;
    propose("both", 0, "run", "'/srv/a:/a:ro','/srv/b:/b:ro','rows:/c:ro'", "");
    assert_int_equal(put_on("a", "'/srv/a:/a'", 3), 3);
    assert_int_equal(put("b", 1, "'/srv/b:/b'", ""), 3);
    assert_int_equal(put("c", 1, "'rows:/c'", ""), 3);
}

static void services_that_start_at_once_end_up_together(void **unused) {
    (void)unused;
    propose("backup", 2, "run", "'/srv:/a:ro'", "");
    propose("one", 1, "run", "'/srv/a:/a'", "");
    propose("two", 1, "run", "'/srv/b:/a'", "");
    rig_run(&rig, 60000);
    assert_int_not_equal(runs_on("one"), 0);
    assert_int_equal(runs_on("two"), runs_on("one"));
    assert_int_equal(copy_on("backup", 1), runs_on("one"));
    assert_int_equal(copy_on("backup", 2), runs_on("one"));
}

#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void apply_compares_numeric_attributes_without_floating_point(void **unused) {
    static const char *const numbers[] = {"0", "1", "-1", "2.5", "0.001", "1.2345", "3.14159", "22.04", "999999999999"};
    const size_t count = sizeof numbers / sizeof *numbers;
    const double three = 3, huge = 1e300;
    (void)unused;
    for (size_t i = 0; i < count * count; i++) {
        double scalar = strtod(numbers[i / count], NULL);
        assert_int_equal(scalar_is_decimal(&scalar, numbers[i % count]), i / count == i % count);
    }
    assert_true(scalar_is_decimal(&three, "3.0") && scalar_is_decimal(&three, "+03."));
    assert_false(scalar_is_decimal(&three, "3x") || scalar_is_decimal(&three, "") || scalar_is_decimal(&huge, "0"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(apply_compares_numeric_attributes_without_floating_point),
        T(a_writer_stays_and_stops_first_under_any_leader_and_after_down),
        T(system_paths_shared_paths_and_several_copies_have_no_home),
        T(the_last_of_several_copies_stays_and_later_ones_join_it),
        T(a_stored_version_keeps_its_meaning_and_the_next_one_stays_where_it_ran),
        T(a_writer_waits_for_its_machine_until_the_path_is_abandoned),
        T(no_agent_is_ordered_to_touch_a_path),
        T(no_copy_may_make_a_directory_that_has_had_data_or_is_the_systems),
        T(readers_and_writers_of_the_path_or_of_one_above_or_below_follow),
        T(a_first_writer_joins_a_reader_that_runs_and_restarts_nothing),
        T(writers_whose_constraints_name_other_machines_each_have_their_own),
        T(what_one_service_mounts_together_begins_on_one_machine),
        T(services_that_start_at_once_end_up_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
