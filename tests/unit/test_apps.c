/* SPDX-License-Identifier: Apache-2.0
 * What the planner and apply make of the definitions of Marathon: constraints, upgradeStrategy, readiness, back-off,
 * unreachableStrategy, and the desired states that its deployments are. */
#include "../lib/cmocka_all.h"

#include "services/marathon/app.h"
#include "mesos/v1/mesos.pb-c.h"
#include "planner_rig.h"
#include "scheduler/planner/groups.h"
#include "scheduler/state/services/desired.h"

#define AGENTS     7
#define EDIT(name) CONCLAVE__LOG__SERVICE_EDIT__WHAT__##name

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static const char *const racks[AGENTS] = {"r1", "r1", "r1", "r2", "r2", "r3", NULL}; /* of the agents h1 to h7 */
static struct rig rig;

/* Each agent but the last has its rack, and the scalar `level`, which is a tenth of its number. */
static void agent_add(uint32_t number) {
    Mesos__V1__Value__Text text = MESOS__V1__VALUE__TEXT__INIT;
    Mesos__V1__Value__Scalar scalar = MESOS__V1__VALUE__SCALAR__INIT;
    Mesos__V1__Attribute rack = MESOS__V1__ATTRIBUTE__INIT, level = rack, *attributes[] = {&rack, &level};
    Mesos__V1__AgentInfo info = MESOS__V1__AGENT_INFO__INIT;
    char host[8] = {'h', (char)('0' + number)};
    uint8_t packed[256];
    text.value = (char *)racks[number - 1];
    scalar.value = number / 10.0;
    rack.name = (char *)"rack", rack.type = MESOS__V1__VALUE__TYPE__TEXT, rack.text = &text;
    level.name = (char *)"level", level.scalar = &scalar;
    info.hostname = host, info.attributes = attributes, info.n_attributes = text.value ? 2 : 0;
    struct made usual = make_agent((uint8_t)number, machine);
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, usual.len, usual.data);
    Conclave__Log__AgentRegister own = *command->agent_register;
    own.hostname = host;
    own.info = (ProtobufCBinaryData){mesos__v1__agent_info__pack(&info, packed), packed};
    assert_int_equal(rig_apply(&rig, make_packed(COMMAND_OF(agent_register, &own)->message)), OUTCOME_OK);
    conclave__log__command__free_unpacked(command, NULL);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 0, machine);
    for (uint32_t number = 1; number <= AGENTS; number++)
        agent_add(number);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *web(void) {
    return state_service_by_name(rig.w.state, "web");
}

static const struct task *first_copy(void) {
    return state_task(rig.w.state, service_slot_after(web(), NULL)->task);
}

/* `more` are further fields, with ' for ". A later field replaces an earlier one. */
static void deploy(const char *command, uint32_t count, const char *more) {
    struct compose_service service;
    struct report report = {0};
    struct arena arena;
    char text[1024];
    bool same;
    (void)snprintf(text, sizeof text, "{'id':'web','cpus':0.1,'mem':16,'cmd':'%s','instances':%u%s%s}", command, count,
                   *more ? "," : "", more);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    arena_init(&arena, COMPOSE_BODY_ARENA);
    json_auto_t *given = value_read(text, strlen(text), sizeof text, &report);
    json_auto_t *definition = app_normalise(given, "/", "*", &report);
    if (!definition || !app_to_service(definition, NULL, &arena, &service, &same, &report))
        fail_msg("%s: %s", text, report.faults.items[0].text);
    assert_int_equal(RIG_DO(&rig, service_put, .name = (char *)"web", .spec = service.spec, .has_count = true,
                            .count = count, .has_if_revision = web() && web()->removed),
                     OUTCOME_OK);
    arena_done(&arena);
}

static enum outcome_code edit(Conclave__Log__ServiceEdit__What what) {
    Conclave__Log__ServiceEdit one = CONCLAVE__LOG__SERVICE_EDIT__INIT, *edits[] = {&one};
    one.name = (char *)"web";
    one.what = what;
    return RIG_DO(&rig, service_put_all, .n_edits = 1, .edits = edits);
}

static void settle(void) {
    for (int ticks = 0; web() && web()->pending; ticks++) {
        assert_in_range(ticks, 0, 400);
        rig_run(&rig, RIG_TICK_MS);
    }
}

static void remove_all(void) {
    assert_int_equal(edit(EDIT(REMOVE)), OUTCOME_OK);
    rig_run(&rig, 500);
    assert_null(web());
}

/* ---- constraints ---- */

/* Returns the numbers of copies in r1, r2 and r3 and on h7, as four digits. */
static const char *by_rack(void) {
    static char text[5];
    memcpy(text, "0000", sizeof text);
    for (uint32_t i = 0; i < AGENTS; i++)
        text[racks[i] ? racks[i][1] - '1' : 3] += (char)service_copies_on(web(), i + 1);
    return text;
}

static const char *placed(uint32_t count, const char *constraints) {
    char more[256];
    if (web()) remove_all();
    (void)snprintf(more, sizeof more, "'constraints':[%s]", constraints);
    deploy("v1", count, more);
    rig_run(&rig, 1000);
    return by_rack();
}

static void each_operator_places_as_marathon_says(void **unused) {
    (void)unused;
    for (int forgetful = 0; forgetful < 2; forgetful++) {
        rig.forgetful = forgetful;
        assert_string_equal(placed(9, "['hostname','UNIQUE']"), "3211");
        assert_string_equal(placed(9, "['rack','UNIQUE']"), "1110");
        assert_string_equal(placed(9, "['rack','MAX_PER','2']"), "2220");
        assert_string_equal(placed(9, "['rack','GROUP_BY']"), "3330");
        assert_string_equal(placed(9, "['rack','GROUP_BY','2']"), "3330");
        assert_string_equal(placed(9, "['rack','GROUP_BY','4']"), "1110"); /* it waits for a fourth rack */
        assert_string_equal(placed(4, "['rack','CLUSTER','r2']"), "0400");
        assert_string_equal(placed(2, "['@hostname','CLUSTER','h7']"), "0002");
        assert_string_equal(placed(3, "['rack','IS','r3']"), "0030");
        assert_string_equal(placed(3, "['level','IS','0.6001']"), "0030");
        assert_string_equal(placed(3, "['rack','LIKE','r[2-3]']"), "0210");
        assert_string_equal(placed(3, "['rack','LIKE','r']"), "0000"); /* a pattern matches the whole value */
        assert_string_equal(placed(2, "['level','LIKE','0.[45]']"), "0200");
        assert_string_equal(placed(4, "['rack','UNLIKE','r[12]']"), "0022");
        assert_string_equal(placed(9, "['hostname','UNIQUE'],['rack','MAX_PER','2']"), "2210");
        assert_non_null(strstr("5000 0500 0050", placed(5, "['rack','CLUSTER']")));
        (void)placed(5, "['hostname','CLUSTER']");
        assert_int_equal(service_copies_on(web(), first_copy()->agent), 5);
    }
}

static void a_reader_names_the_rule_that_the_planner_follows(void **unused) {
    (void)unused;
    struct groups groups;
    assert_string_equal(placed(4, "['rack','UNIQUE']"), "1110");
    const struct version *version = state_version(rig.w.state, web()->version);
    groups_count(rig.w.state, version, &groups);
    for (uint32_t agent = 1; agent < AGENTS; agent++)
        assert_string_equal(groups_refuse(&groups, version, state_agent(rig.w.state, agent), &(uint32_t){0}),
                            "node.attributes.rack unique");
    assert_non_null(rules_unmet(version->parsed, state_agent(rig.w.state, AGENTS)));
    groups_done(&groups);
}

static void cut_off(uint32_t agent) {
    assert_int_equal(rig_apply(&rig, make_unreachable(agent, state_agent(rig.w.state, agent)->since)), OUTCOME_OK);
}

static void a_rule_counts_neither_the_old_version_nor_an_unreachable_copy(void **unused) {
    (void)unused;
    assert_string_equal(placed(3, "['rack','UNIQUE']"), "1110");
    deploy("v2", 3, "'constraints':[['rack','UNIQUE']]");
    settle();
    assert_string_equal(by_rack(), "1110");
    uint32_t lost = service_copies_on(web(), 4) ? 4 : 5;
    cut_off(lost);
    rig_run(&rig, 1000);
    assert_int_equal(service_copies_on(web(), 9 - lost), 1);
    assert_string_equal(by_rack(), "1110");
}

/* ---- upgradeStrategy ---- */

static struct {
    unsigned least, most; /* what is permitted */
    unsigned fewest_seen, most_seen;
} capacity;

static void capacity_holds(struct rig *unused) {
    unsigned healthy = 0, all = 0;
    (void)unused;
    for (const struct slot *slot = NULL; (slot = service_slot_after(web(), slot));) {
        all += (slot->task != 0) + (slot->old_task != 0);
        healthy += slot_copy_ready(rig.w.state, slot, false) + slot_copy_ready(rig.w.state, slot, true);
    }
    assert_in_range(healthy, capacity.least, capacity.most);
    assert_in_range(all, capacity.least, capacity.most);
    if (healthy < capacity.fewest_seen) capacity.fewest_seen = healthy;
    if (all > capacity.most_seen) capacity.most_seen = all;
}

static void update_watched(const char *command, unsigned count, unsigned least_percent, unsigned over_percent,
                           const char *more) {
    char text[256];
    capacity.least = (count * least_percent + 99) / 100;
    capacity.most = count + count * over_percent / 100;
    capacity.most += capacity.least == capacity.most; /* as Marathon does */
    capacity.fewest_seen = capacity.most_seen = count;
    (void)snprintf(text, sizeof text, "%s'upgradeStrategy':{'minimumHealthCapacity':%.2f,'maximumOverCapacity':%.2f}",
                   more, least_percent / 100.0, over_percent / 100.0);
    rig.watch = capacity_holds;
    deploy(command, count, text);
}

static void an_update_stays_within_both_capacities(void **unused) {
    (void)unused;
    static const unsigned counts[] = {1, 2, 3, 10}, leasts[] = {0, 34, 50, 95, 100}, overs[] = {0, 25, 100};
    char command[16];
    for (unsigned n = 0; n < 4 * 5 * 3; n++) {
        unsigned count = counts[n / 15];
        rig.watch = NULL;
        rig.forgetful = n % 2;
        if (n % 15 == 0) deploy("v", count, ""), settle();
        (void)snprintf(command, sizeof command, "v%u", n);
        update_watched(command, count, leasts[n % 5], overs[n / 5 % 3], "");
        settle();
        assert_int_equal(state_version(rig.w.state, web()->version)->slots, count);
        /* It also uses what it may. */
        assert_true(capacity.least < count ? capacity.fewest_seen == capacity.least
                                           : capacity.most_seen == capacity.most);
    }
}

static void a_full_cluster_ends_no_copy_that_must_stay(void **unused) {
    (void)unused;
    deploy("v1", AGENTS, "'cpus':4");
    settle();
    update_watched("v2", AGENTS, 100, 100, "'cpus':4,");
    rig_run(&rig, 70000);
    assert_int_equal(web()->phase, SERVICE_UPDATING);
    rig.watch = NULL;
    assert_int_equal(edit(EDIT(REVERT)), OUTCOME_OK);
    settle();
    update_watched("v3", AGENTS, 80, 100, "'cpus':4,");
    settle();
}

static void a_bad_version_is_tried_for_ever_and_takes_only_its_share(void **unused) {
    (void)unused;
    deploy("v1", 4, "");
    settle();
    update_watched("v2", 4, 50, 0, "'healthChecks':[{}],");
    rig_run(&rig, 20000);
    assert_int_equal(capacity.fewest_seen, 2);
    capacity.most = 5; /* the next update begins with two healthy copies, and must end neither too soon */
    deploy("v3", 4, "'upgradeStrategy':{'minimumHealthCapacity':1,'maximumOverCapacity':0}");
    settle();
    rig.watch = NULL;
    deploy("exit", 4, "'upgradeStrategy':{'minimumHealthCapacity':1,'maximumOverCapacity':0},'healthChecks':[{}]");
    rig_run(&rig, 10000);
    assert_int_equal(web()->phase, SERVICE_UPDATING);
    const struct slot *tried = service_slot_after(web(), NULL);
    while (!tried->replace_ms)
        tried = service_slot_after(web(), tried);
    assert_in_range(tried->failures, 5, 9); /* 1 s, and 15% more each time */
    assert_int_equal(edit(EDIT(HURRY)), OUTCOME_OK);
    assert_int_equal(tried->not_before_ms, 0);
}

static void scaling_up_during_a_bad_update_ends_no_healthy_copy(void **unused) {
    (void)unused;
    deploy("v1", 1, "");
    settle();
    update_watched("exit", 1, 50, 20, "'healthChecks':[{}],");
    rig_run(&rig, 2000);
    capacity.most = 4; /* one has been added already */
    assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"web", .count = 3), OUTCOME_OK);
    rig_run(&rig, 5000);
    deploy("v3", 3, "'upgradeStrategy':{'minimumHealthCapacity':0.5,'maximumOverCapacity':0.2}");
    settle();
}

static void an_unhealthy_copy_is_replaced_before_a_healthy_one(void **unused) {
    (void)unused;
    deploy("v1", 2, "'healthChecks':[{}]");
    rig_run(&rig, 500);
    rig_health(&rig, first_copy(), true);
    update_watched("v2", 2, 50, 0, "");
    settle();
}

/* ---- checks and machines ---- */

static void check_report(const struct task *task, uint32_t code) {
    Mesos__V1__CheckStatusInfo__Http http = MESOS__V1__CHECK_STATUS_INFO__HTTP__INIT;
    Mesos__V1__CheckStatusInfo check = MESOS__V1__CHECK_STATUS_INFO__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t uuid[16] = {0xff, (uint8_t)code}, packed[256];
    http.has_status_code = true, http.status_code = code, check.http = &http;
    id.value = task->id, status.task_id = &id, status.check_status = &check;
    status.state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    launch.index = task->launch.index, launch.n = task->launch.n, launch.k = task->launch.k;
    assert_int_equal(RIG_DO(&rig, task_report, .agent = task->agent, .task_id = task->id, .launch = &launch,
                            .framework_id = state_framework(rig.w.state, task->framework)->id, .state = TASK_RUNNING,
                            .latest_state = TASK_RUNNING, .uuid = {sizeof uuid, uuid},
                            .status = {mesos__v1__task_status__pack(&status, packed), packed}),
                     OUTCOME_OK);
    rig_run(&rig, 500);
}

static void an_old_copy_serves_until_the_new_one_has_been_ready_once(void **unused) {
    (void)unused;
    deploy("v1", 1, "");
    settle();
    const struct task *old = first_copy();
    deploy("v2", 1, "'readinessChecks':[{'portName':'default','httpStatusCodesForReady':[418]}]");
    rig_run(&rig, 1000);
    check_report(first_copy(), 200);
    assert_ptr_equal(slot_endpoint(rig.w.state, service_slot_after(web(), NULL)), old);
    assert_true(web()->pending);
    check_report(first_copy(), 418);
    check_report(first_copy(), 503);
    assert_ptr_equal(slot_endpoint(rig.w.state, service_slot_after(web(), NULL)), first_copy());
    assert_false(web()->pending);
}

static void an_unreachable_copy_is_replaced_when_its_strategy_says(void **unused) {
    (void)unused;
    deploy("v1", 1, "'unreachableStrategy':{'inactiveAfterSeconds':5,'expungeAfterSeconds':5}");
    settle();
    uint32_t agent = first_copy()->agent;
    cut_off(agent);
    rig_run(&rig, 4000);
    assert_int_equal(first_copy()->agent, agent);
    rig_run(&rig, 2000);
    assert_int_not_equal(first_copy()->agent, agent);
    deploy("v2", 1, "'unreachableStrategy':'disabled'");
    settle();
    cut_off(agent = first_copy()->agent);
    rig_run(&rig, 20000);
    assert_int_equal(first_copy()->agent, agent);
}

/* ---- desired states ---- */

static void a_wish_is_pending_once_and_can_be_taken_back(void **unused) {
    (void)unused;
    struct desired_state all[DESIRED_STATES_MAX];
    deploy("v1", 2, "");
    assert_true(web()->pending);
    assert_int_equal(edit(EDIT(REVERT)), OUTCOME_REFUSED);
    settle();
    uint64_t version = web()->version, task = first_copy()->number;
    rig_report(&rig, state_task(rig.w.state, service_slot_last(web())->task), TASK_FAILED);
    assert_false(web()->pending);
    deploy("v2", 5, "'healthChecks':[{}]");
    rig_run(&rig, 1000);
    assert_int_equal(edit(EDIT(REVERT)), OUTCOME_OK);
    settle();
    assert_true(web()->version == version && web()->slot_count == 2 && first_copy()->number == task);
    assert_int_equal(service_desired_states(rig.w.state, web(), all), 3);
    assert_true(all[0].wall_ms > all[1].wall_ms && all[1].count == 5 && all[2].version == version);
    for (uint32_t count = 1; count < 30; count++)
        assert_int_equal(RIG_DO(&rig, service_scale, .name = (char *)"web", .count = 1000 + count), OUTCOME_OK);
    assert_int_equal(service_desired_states(rig.w.state, web(), all), DESIRED_STATES_MAX);
    assert_int_equal(edit(EDIT(SETTLE)), OUTCOME_OK);
    assert_true(!web()->pending && web()->count == 1029);
}

static void an_app_is_made_anew_while_it_is_being_removed(void **unused) {
    (void)unused;
    struct desired_state all[DESIRED_STATES_MAX];
    for (unsigned ticks = 0; ticks < 4; ticks++) {
        deploy("v1", 3, "");
        settle();
        uint64_t task = first_copy()->number;
        assert_int_equal(edit(EDIT(REMOVE)), OUTCOME_OK);
        if (ticks) rig_run(&rig, ticks * RIG_TICK_MS);
        deploy("v1", 2, "");
        assert_int_equal(service_desired_states(rig.w.state, web(), all), 1);
        settle();
        assert_true(!web()->removed && web()->counts.serving == 2 && first_copy()->number != task);
        assert_int_equal(state_version(rig.w.state, web()->version)->slots, 2);
    }
}

/* Returns the indices of the slots by position, with a dash for one that has no copy. */
static const char *slot_order(void) {
    static char text[16];
    size_t len = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(web(), slot));)
        text[len++] = (char)(slot->task ? '0' + slot->index : '-');
    text[len] = '\0';
    return text;
}

static void scale_choosing(uint32_t count, const struct slot *slot) {
    Conclave__Log__ServiceEdit one = CONCLAVE__LOG__SERVICE_EDIT__INIT, *edits[] = {&one};
    uint64_t number = slot ? slot->number : 0;
    one.name = (char *)"web";
    one.what = EDIT(CHOOSE_SURPLUS);
    one.slots = &number;
    one.n_slots = 1;
    assert_int_equal(RIG_DO(&rig, service_scale, .name = one.name, .count = count), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_edits = 1, .edits = edits),
                     slot ? OUTCOME_OK : OUTCOME_NO_CHANGE);
    settle();
}

static void a_chosen_slot_ends_in_place_of_the_last_and_its_index_is_used_again(void **unused) {
    (void)unused;
    deploy("v1", 4, "");
    settle();
    uint64_t last = service_slot_last(web())->task;
    scale_choosing(3, service_slot_after(web(), NULL));
    assert_string_equal(slot_order(), "423");
    assert_int_equal(first_copy()->number, last);
    scale_choosing(5, NULL);
    assert_string_equal(slot_order(), "42315");
    scale_choosing(2, NULL);
    deploy("v2", 2, "");
    settle();
    assert_string_equal(slot_order(), "42");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_operator_places_as_marathon_says),
        TEST(a_reader_names_the_rule_that_the_planner_follows),
        TEST(a_rule_counts_neither_the_old_version_nor_an_unreachable_copy),
        TEST(an_update_stays_within_both_capacities),
        TEST(a_full_cluster_ends_no_copy_that_must_stay),
        TEST(a_bad_version_is_tried_for_ever_and_takes_only_its_share),
        TEST(scaling_up_during_a_bad_update_ends_no_healthy_copy),
        TEST(an_unhealthy_copy_is_replaced_before_a_healthy_one),
        TEST(an_old_copy_serves_until_the_new_one_has_been_ready_once),
        TEST(an_unreachable_copy_is_replaced_when_its_strategy_says),
        TEST(a_wish_is_pending_once_and_can_be_taken_back),
        TEST(an_app_is_made_anew_while_it_is_being_removed),
        TEST(a_chosen_slot_ends_in_place_of_the_last_and_its_index_is_used_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
