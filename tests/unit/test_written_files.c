/* SPDX-License-Identifier: Apache-2.0
 * A mounted file is a config until the one copy writes it, and a volume from then on: the planner and apply together,
 * with agents whose reports the test writes itself. */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/written_files.h"

#define AGENTS    3
#define FILE_NAME "shop_local_acme.json"
#define SPEC(command, more)                                                                                            \
    "{'command':'" command "','image':'oci:/i:1','stack':'shop','stack_service':'s','configs':[{'name':'" FILE_NAME    \
    "','version':1,'target':'/acme.json','writable':true}]" more "}"
#define ALL_CAPABILITIES UINT32_MAX

static const struct make_amount machine = {.cpus = 4, .mem = 4000};
static struct rig rig;
static unsigned most_copies;

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct version *version_of(const char *name) {
    return state_version(rig.w.state, state_service_by_name(rig.w.state, name)->version);
}

static uint32_t runs_on(const char *name) {
    const struct slot *slot = service_slot_after(state_service_by_name(rig.w.state, name), NULL);
    const struct task *task = state_task(rig.w.state, slot->task);
    return task && task->state == TASK_RUNNING && !task_lost_by_master(task) ? task->agent : 0;
}

static void copies_count(struct rig *r) {
    unsigned copies = 0;
    for (const struct task *t = NULL; (t = state_task_next(r->w.state, t ? t->number : 0));)
        copies += !t->completed && !task_state_terminal(t->latest_state);
    if (copies > most_copies) most_copies = copies;
}

static void report(uint32_t number, uint32_t capabilities, const char *volume) {
    Conclave__Log__VolumeFound found = CONCLAVE__LOG__VOLUME_FOUND__INIT, *list = &found;
    found.role = (char *)"*";
    found.name = (char *)volume;
    found.condition = FOUND(PLAIN);
    (void)RIG_DO(&rig, agent_inventory, .agent = number, .registered = agent(number)->registered,
                 .capabilities = capabilities, .found = &list, .n_found = volume != NULL);
}

static void written_on(uint32_t number) {
    report(number, ALL_CAPABILITIES, FILE_NAME);
    rig_run(&rig, 30000);
}

static uint32_t put(const char *name, uint32_t count, const char *json) {
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
    most_copies = 0;
    rig_run(&rig, 30000);
    return runs_on(name);
}

static void lose(uint32_t number) {
    assert_int_equal(rig_apply(&rig, make_unreachable(number, agent(number)->since)), OUTCOME_OK);
    rig_run(&rig, 600000);
}

static int open_at(uint32_t level) {
    static uint8_t sealed[SECRET_SEAL_BYTES + 4];
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    make_time(1000, 1000);
    seed.has_level = true;
    seed.level = level;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), AGENTS, machine);
    rig.watch = copies_count;
    for (uint32_t i = 1; i <= AGENTS; i++)
        report(i, ALL_CAPABILITIES, NULL);
    return RIG_DO(&rig, secret_set, .role = (char *)"*", .name = (char *)FILE_NAME, .version = 1,
                  .kind = (char *)"config", .key_id = {16, sealed}, .sealed = {sizeof sealed, sealed}) != OUTCOME_OK;
}

static int set_up(void **unused) {
    (void)unused;
    return open_at(3);
}

static int set_up_at_level_2(void **unused) {
    (void)unused;
    return open_at(2);
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static void an_unwritten_file_lets_copies_overlap_and_fail_over(void **unused) {
    (void)unused;
    (void)put("web", 1, SPEC("v1", ""));
    uint32_t first = put("web", 1, SPEC("v2", ""));
    assert_int_equal(most_copies, 2);
    lose(first);
    assert_int_not_equal(runs_on("web"), 0);
    assert_int_not_equal(runs_on("web"), first);
    assert_int_equal(state_volume_count(rig.w.state), 0);
}

static void a_written_file_keeps_its_copy_at_home_and_stops_it_first(void **unused) {
    (void)unused;
    uint32_t home = put("web", 1, SPEC("v1", ""));
    written_on(home);
    assert_int_equal(put("web", 1, SPEC("v2", "")), home);
    assert_int_equal(most_copies, 1);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = (char *)"web"), OUTCOME_OK);
    rig_run(&rig, 30000);
    assert_int_equal(runs_on("web"), home);
    lose(home);
    for (uint32_t i = 1; i <= AGENTS; i++)
        assert_true(i == home || runs_on("web") != i);
}

/* The first machine was cut off, or its copy was ending, when it wrote. */
static void a_copy_that_has_started_elsewhere_returns_to_the_written_file(void **unused) {
    (void)unused;
    uint32_t home = put("web", 1, SPEC("v1", "")) % AGENTS + 1;
    written_on(home);
    assert_int_equal(runs_on("web"), home);
    written_on(home % AGENTS + 1);
    assert_int_equal(runs_on("web"), home);
}

static void several_copies_and_a_service_with_volumes_elsewhere_keep_the_config(void **unused) {
    (void)unused;
    uint32_t elsewhere = put("db", 1, SPEC("v1", ",'volumes':['data:/data']"));
    (void)put("many", 3, SPEC("v1", ""));
    written_on(elsewhere % AGENTS + 1);
    assert_false(version_has_kept_files(rig.w.state, version_of("many")));
    assert_string_equal(version_of("db")->written_files, "");
    assert_int_equal(put("db", 1, SPEC("v2", ",'volumes':['data:/data']")), elsewhere);
}

static void an_agent_that_cannot_keep_the_file_gets_no_copy(void **unused) {
    (void)unused;
    for (uint32_t i = 1; i <= AGENTS; i++)
        report(i, ALL_CAPABILITIES & ~(uint32_t)CAPABILITY_KEEPS_FILES, NULL);
    assert_int_equal(put("web", 1, SPEC("v1", "")), 0);
    assert_int_equal(placement_beside(rig.w.state, version_of("web"), agent(1), 0).misfit, MISFIT_TOO_OLD);
    report(2, ALL_CAPABILITIES, NULL);
    rig_run(&rig, 30000);
    assert_int_equal(runs_on("web"), 2);
}

static void a_version_from_level_2_keeps_its_meaning(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    (void)put("web", 1, SPEC("v1", ""));
    config.has_level = true;
    config.level = 3;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    written_on(runs_on("web"));
    assert_false(version_of("web")->keeps_files || version_of("web")->policy.writes);
    (void)put("web", 1, SPEC("v2", ""));
    assert_string_equal(version_of("web")->written_files, FILE_NAME);
}

/* A master that loads a snapshot finds them in that order, and must number their volumes and claims alike. */
static void mounts_have_the_order_of_the_specification_whichever_file_is_written_first(void **unused) {
    static uint8_t sealed[SECRET_SEAL_BYTES + 4];
    (void)unused;
    assert_int_equal(RIG_DO(&rig, secret_set, .role = (char *)"*", .name = (char *)"shop_local_b", .version = 1,
                            .kind = (char *)"config", .key_id = {16, sealed}, .sealed = {sizeof sealed, sealed}),
                     OUTCOME_OK);
    uint32_t home = put("web", 1,
                        "{'command':'v1','image':'oci:/i:1','stack':'shop','stack_service':'s','configs':["
                        "{'name':'" FILE_NAME "','version':1,'target':'/a','writable':true},"
                        "{'name':'shop_local_b','version':1,'target':'/b','writable':true}]}");
    report(home, ALL_CAPABILITIES, "shop_local_b");
    rig_run(&rig, 30000);
    written_on(home);
    assert_string_equal(version_of("web")->written_files, "shop_local_b:" FILE_NAME);
    assert_int_equal(version_of("web")->policy.mount_count, 2);
    assert_string_equal(version_of("web")->policy.mounts[0].name, FILE_NAME);
}

static void volumes_limit(uint32_t most) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)"*";
    terms.has_max_volumes = true;
    terms.max_volumes = most;
    assert_int_equal(RIG_DO(&rig, role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
    rig_run(&rig, 30000);
}

static void a_file_takes_one_place_among_its_roles_volumes_before_and_after_it_is_written(void **unused) {
    (void)unused;
    volumes_limit(1);
    assert_int_not_equal(put("web", 1, SPEC("v1", "")), 0);
    assert_int_equal(put("db", 1, "{'command':'db','image':'oci:/i:1','volumes':['data:/data']}"), 0);
    uint32_t home = put("web", 1, SPEC("v2", ""));
    assert_int_equal(most_copies, 2);
    written_on(home);
    assert_int_equal(put("web", 1, SPEC("v3", "")), home);
    assert_int_equal(runs_on("db"), 0);
    volumes_limit(2);
    assert_int_not_equal(runs_on("db"), 0);
}

static void a_single_copy_waits_while_its_role_has_no_place_for_its_file(void **unused) {
    (void)unused;
    volumes_limit(1);
    assert_int_not_equal(put("db", 1, "{'command':'db','image':'oci:/i:1','volumes':['data:/data']}"), 0);
    assert_int_equal(put("web", 1, SPEC("v1", "")), 0);
    assert_false(
        slot_may_start_at(rig.w.state, service_slot_after(state_service_by_name(rig.w.state, "web"), NULL), agent(1)));
    assert_int_not_equal(put("many", 2, SPEC("v1", "")), 0);
    volumes_limit(2);
    assert_int_not_equal(runs_on("web"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_unwritten_file_lets_copies_overlap_and_fail_over),
        TEST(mounts_have_the_order_of_the_specification_whichever_file_is_written_first),
        TEST(a_written_file_keeps_its_copy_at_home_and_stops_it_first),
        TEST(a_copy_that_has_started_elsewhere_returns_to_the_written_file),
        TEST(several_copies_and_a_service_with_volumes_elsewhere_keep_the_config),
        TEST(a_file_takes_one_place_among_its_roles_volumes_before_and_after_it_is_written),
        TEST(a_single_copy_waits_while_its_role_has_no_place_for_its_file),
        TEST(an_agent_that_cannot_keep_the_file_gets_no_copy),
        cmocka_unit_test_setup_teardown(a_version_from_level_2_keeps_its_meaning, set_up_at_level_2, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
