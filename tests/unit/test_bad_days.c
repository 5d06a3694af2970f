/* SPDX-License-Identifier: Apache-2.0
 * Services while something else is wrong: a database is away, a machine has died, a rollback waits. */
#include "../lib/cmocka_all.h"

#include "mesos/v1/mesos.pb-c.h"
#include "planner_rig.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/services/local_restarts.h"
#include "scheduler/state/services/service_steps.h"
#include "wire/restart/labels.h"

#define WEB           (char *)"web"
#define SERVER(more)  "{'port_names':['http']," more "}"
#define CHECKED(more) SERVER("'command':'v1','health':{'tcp':true}" more)
#define V1            SERVER("'command':'v1'")
#define V2            SERVER("'command':'v2'")
#define EACH_SLOT(s)  for (const struct slot *s = NULL; (s = service_slot_after(web(), s));)

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 3, machine);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *web(void) {
    return state_service_by_name(rig.w.state, WEB);
}

/* Counts from 1. */
static const struct slot *nth(unsigned n) {
    const struct slot *slot = service_slot_after(web(), NULL);
    while (--n > 0)
        slot = service_slot_after(web(), slot);
    return slot;
}

static const struct task *copy(unsigned n) {
    return state_task(rig.w.state, nth(n)->task);
}

static unsigned serving(void) {
    unsigned count = 0;
    EACH_SLOT(slot) count += slot_endpoint(rig.w.state, slot) != NULL;
    return count;
}

static uint64_t attempts(void) {
    uint64_t count = 0;
    EACH_SLOT(slot) count += slot->attempt;
    return count;
}

static void put(uint32_t count, const char *json, uint64_t then_ms) {
    assert_int_equal(rig_put(&rig, WEB, count, json), OUTCOME_OK);
    rig_run(&rig, then_ms);
}

static void scale(uint32_t count, uint64_t then_ms) {
    assert_int_equal(RIG_DO(&rig, service_scale, .name = WEB, .count = count), OUTCOME_OK);
    rig_run(&rig, then_ms);
}

static bool runs(const struct task *task) {
    return task && task->state == TASK_RUNNING && !task->kill_wanted;
}

/* ---- health ---- */

/* Each second, the copies up to that task number fail their check, and all later ones pass it. */
static void checks_fail_up_to(uint64_t last, unsigned seconds) {
    for (unsigned n = 0; n < seconds; n++) {
        EACH_SLOT(slot) {
            const struct task *task = state_task(rig.w.state, slot->task);
            if (runs(task)) rig_health(&rig, task, task->number > last);
        }
        rig_run(&rig, 1000);
    }
}

static void at_most_one_is_down(struct rig *unused) {
    unsigned down = 0;
    (void)unused;
    EACH_SLOT(slot) down += !runs(state_task(rig.w.state, slot->task));
    assert_in_range(down, 0, 1);
}

static void in_an_outage_one_slot_is_tried_and_all_copies_run_when_it_ends(void **unused) {
    (void)unused;
    put(3, CHECKED(""), 500);
    checks_fail_up_to(0, 2);
    rig.watch = at_most_one_is_down;
    checks_fail_up_to(UINT64_MAX, 200);
    assert_in_range(nth(1)->attempt, 6, 9); /* the delay doubles */
    assert_int_equal(nth(2)->attempt + nth(3)->attempt, 2);
    checks_fail_up_to(0, 1);
    assert_int_equal(serving(), 3);
}

static void the_last_to_recover_is_not_killed(void **unused) {
    (void)unused;
    put(3, CHECKED(""), 500);
    checks_fail_up_to(UINT64_MAX, 20);
    uint64_t before = attempts();
    rig_health(&rig, copy(1), true);
    rig_health(&rig, copy(2), true);
    rig_run(&rig, 2000);
    checks_fail_up_to(0, 20);
    assert_int_equal(attempts(), before);
}

static void copies_that_all_hang_are_all_replaced_in_the_end(void **unused) {
    (void)unused;
    put(3, CHECKED(""), 500);
    checks_fail_up_to(0, 2);
    rig.watch = at_most_one_is_down;
    uint64_t last = 0;
    EACH_SLOT(slot) last = slot->task > last ? slot->task : last;
    checks_fail_up_to(last, 40);
    assert_int_equal(serving(), 3);
    assert_int_equal(attempts(), 6);
}

static void one_sick_copy_among_healthy_ones_is_killed_at_once_and_counts_as_a_failure(void **unused) {
    (void)unused;
    put(3, CHECKED(""), 500);
    checks_fail_up_to(0, 10);
    rig_health(&rig, copy(2), false);
    rig_run(&rig, 30000);
    assert_true(runs(copy(2))); /* it has retries left */
    rig_health(&rig, copy(2), false);
    rig_run(&rig, 3 * RIG_TICK_MS);
    assert_true(!copy(2) && nth(2)->failures == 1);
}

static void an_outage_ends_no_copy_that_would_not_start_again(void **unused) {
    (void)unused;
    put(3, CHECKED(",'restart':{'condition':'none'}"), 500);
    checks_fail_up_to(UINT64_MAX, 30);
    checks_fail_up_to(0, 1);
    assert_int_equal(serving(), 3);
}

/* ---- clean exits ---- */

/* Each copy exits with 0 when it has run for 2.5 s. */
static void work_for(uint64_t ms) {
    for (uint64_t end_ms = rig.now_ms + ms; rig.now_ms < end_ms;) {
        EACH_SLOT(slot) {
            if (slot->ready_ms && rig.now_ms >= slot->ready_ms + 2500)
                rig_report(&rig, state_task(rig.w.state, slot->task), TASK_FINISHED);
        }
        rig_run(&rig, 250);
    }
}

static void a_worker_keeps_its_pace_and_its_attempts_and_can_be_updated_and_drained(void **unused) {
    (void)unused;
    put(2, "{'command':'v1','restart':{'max_attempts':2}}", 500);
    work_for(60000);
    assert_in_range(nth(1)->attempt, 15, 18);
    assert_int_equal(nth(1)->failures, 0);
    put(2, "{'command':'v2'}", 0);
    work_for(30000);
    assert_int_equal(web()->phase, SERVICE_STEADY);
    assert_int_equal(state_version(rig.w.state, web()->version)->ordinal, 2);
    while (!runs(copy(1)))
        work_for(250);
    uint32_t agent = copy(1)->agent;
    assert_int_equal(rig_apply(&rig, make_drain(agent, -1)), OUTCOME_OK);
    work_for(20000);
    assert_true(service_copies_on(web(), agent) == 0 && web()->replacing == 0);
}

static void an_exit_at_once_still_lengthens_the_pause(void **unused) {
    (void)unused;
    put(1, "{'command':'true'}", 60000);
    assert_int_equal(nth(1)->attempt, 6);
}

static void a_new_version_of_a_lasting_service_may_not_exit(void **unused) {
    (void)unused;
    put(1, "{'command':'v1'}", 500);
    put(1, "{'command':'v2'}", 3000);
    rig_report(&rig, copy(1), TASK_FINISHED);
    assert_int_equal(web()->phase, SERVICE_ROLLING_BACK);
}

/* ---- scaling down ---- */

static void machine_is_lost(uint32_t agent) {
    assert_int_equal(rig_apply(&rig, make_unreachable(agent, state_agent(rig.w.state, agent)->since)), OUTCOME_OK);
}

static void a_living_copy_serves(struct rig *unused) {
    unsigned living = 0;
    (void)unused;
    EACH_SLOT(slot) living += slot_endpoint(rig.w.state, slot) && slot_endpoint(rig.w.state, slot)->agent != rig.dead;
    assert_true(living > 0);
}

static void scale_down_beside_a_dead_machine(const char *json) {
    put(3, json, 500);
    rig.dead = copy(1)->agent;
    rig.watch = a_living_copy_serves;
    scale(1, 60000);
    assert_int_equal(serving(), 3);
    machine_is_lost(rig.dead);
    rig_run(&rig, 30000);
    assert_true(web()->slot_count == 1 && serving() == 1);
}

static void surplus_copies_serve_until_the_remaining_slot_does(void **unused) {
    (void)unused;
    scale_down_beside_a_dead_machine(V1);
}

static void a_surplus_copy_makes_room_for_the_remaining_slot(void **unused) {
    (void)unused;
    scale_down_beside_a_dead_machine(SERVER("'command':'v1','max_per_machine':1"));
}

static void one_bad_slot_keeps_only_a_few_of_many_surplus_copies(void **unused) {
    (void)unused;
    put(40, CHECKED(""), 500);
    checks_fail_up_to(0, 1);
    rig_health(&rig, copy(1), false);
    scale(2, 15000);
    assert_int_equal(web()->slot_count, 11);
    rig_health(&rig, copy(1), true);
    rig_run(&rig, 15000);
    assert_int_equal(web()->slot_count, 2);
}

/* ---- drains ---- */

/* Every copy that starts in this version exits. */
static void run_with_broken(uint64_t ordinal, uint64_t ms) {
    for (uint64_t end_ms = rig.now_ms + ms; rig.now_ms < end_ms;) {
        rig_run(&rig, RIG_TICK_MS);
        EACH_SLOT(slot) {
            if (slot->ready_ms == rig.now_ms && state_version(rig.w.state, slot->version)->ordinal == ordinal)
                rig_report(&rig, state_task(rig.w.state, slot->task), TASK_FAILED);
        }
    }
}

static void rollback_stalls(const char *v1, const char *v2) {
    put(3, v1, 500);
    put(3, v2, 90000);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    run_with_broken(1, 100000);
    assert_true(web()->phase == SERVICE_ROLLING_BACK && nth(1)->failures > 3);
}

static void drain_empties(unsigned n, uint64_t broken, unsigned then_serving) {
    uint32_t agent = slot_endpoint(rig.w.state, nth(n))->agent;
    assert_int_equal(rig_apply(&rig, make_drain(agent, -1)), OUTCOME_OK);
    run_with_broken(broken, 60000);
    assert_int_equal(service_copies_on(web(), agent), 0);
    assert_int_equal(serving(), then_serving);
    assert_int_equal(rig_apply(&rig, make_undrain(agent)), OUTCOME_OK);
}

static void rollback_ends_once_its_version_works(void) {
    rig_run(&rig, 400000);
    assert_true(web()->phase == SERVICE_STEADY && web()->replacing == 0 && serving() == 3);
    assert_int_equal(state_version(rig.w.state, web()->version)->ordinal, 1);
}

static void a_drain_moves_each_healthy_copy_while_a_rollback_waits(void **unused) {
    (void)unused;
    rollback_stalls(V1, V2);
    drain_empties(1, 1, 3); /* the one whose successor fails */
    drain_empties(3, 1, 3);
    rollback_ends_once_its_version_works();
}

static void so_it_does_with_stop_first(void **unused) {
    (void)unused;
    rollback_stalls(SERVER("'command':'v1','update':{'order':'stop-first'}"), V2);
    drain_empties(3, 1, 2);
    rollback_ends_once_its_version_works();
}

static void so_it_does_while_an_update_is_paused(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, SERVER("'command':'v2','update':{'failure_action':'pause'}"), 0);
    run_with_broken(2, 10000);
    assert_int_equal(web()->phase, SERVICE_PAUSED);
    drain_empties(3, 2, 3);
    drain_empties(1, 2, 3);
}

static void a_move_in_a_broken_version_does_not_hold_a_rollback_up(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 90000);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    assert_int_equal(rig_apply(&rig, make_drain(copy(3)->agent, -1)), OUTCOME_OK);
    run_with_broken(2, 120000);
    assert_true(web()->phase == SERVICE_STEADY && serving() == 3);
}

/* The old copy outlasts the stop, so its move is still under way when the service starts again. */
static void starts_again_in_a_move(const char *json) {
    rollback_stalls(V1, V2);
    rig.deaf = copy(3)->number;
    assert_int_equal(rig_apply(&rig, make_drain(copy(3)->agent, -1)), OUTCOME_OK);
    run_with_broken(2, 1000);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_not_equal(nth(3)->move_for, 0);
    put(3, json, 0);
    run_with_broken(2, 1000);
    rig_report(&rig, state_task(rig.w.state, rig.deaf), TASK_KILLED);
    run_with_broken(2, 120000);
    assert_int_equal(nth(3)->version, web()->version);
    assert_true(web()->phase == SERVICE_STEADY && serving() == 3);
}

static void a_service_that_was_stopped_in_a_move_starts_in_its_wanted_version(void **unused) {
    (void)unused;
    starts_again_in_a_move(V1);
}

static void so_it_does_in_a_new_one(void **unused) {
    (void)unused;
    starts_again_in_a_move(SERVER("'command':'v3'"));
}

/* ---- several services in one command ---- */

static void a_refused_put_leaves_the_others_of_its_command_unmade(void **unused) {
    (void)unused;
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Log__ServicePut one = CONCLAVE__LOG__SERVICE_PUT__INIT, two = one, *puts[] = {&one, &two};
    spec.command = (char *)"v1";
    one.spec = two.spec = &spec;
    one.name = two.name = WEB;
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_puts = 2, .puts = puts), OUTCOME_REFUSED);
    two.name = (char *)"db";
    two.role = (char *)"..";
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_puts = 2, .puts = puts), OUTCOME_REFUSED);
    two.role = (char *)"a/b";
    two.has_if_revision = true;
    two.if_revision = 1;
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_puts = 2, .puts = puts), OUTCOME_CONFLICT);
    assert_int_equal(state_service_count(rig.w.state), 0);
    two.has_if_revision = false;
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_puts = 2, .puts = puts), OUTCOME_OK);
    assert_int_equal(state_service_count(rig.w.state), 2);
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_puts = 2, .puts = puts), OUTCOME_NO_CHANGE);
}

static bool is_in_trouble_after_two_ends(uint32_t state) {
    for (int i = 0; i < 2; i++) {
        rig_report(&rig, copy(1), state);
        rig_run(&rig, 40000);
    }
    assert_true(nth(1)->failures > 1 && nth(1)->ready_ms);
    struct soft soft = {.cluster_ms = state_cluster_ms(rig.w.state)};
    struct diagnosis d;
    int64_t budget = 1000;
    diagnose(&(struct view){.state = rig.w.state, .soft = &soft}, web(), &budget, &d);
    const bool trouble = d.health.trouble;
    diagnosis_done(&d);
    return trouble;
}

static void a_copy_that_is_back_after_its_host_failed_is_not_failing(void **unused) {
    (void)unused;
    put(1, V1, 5000);
    assert_false(is_in_trouble_after_two_ends(TASK_LOST));
    assert_true(is_in_trouble_after_two_ends(TASK_FAILED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* ---- restarts without a leader ---- */

/* Reports three restarts, the last two of them in a row. */
static void local_restarts_report(const struct task *task) {
    Mesos__V1__Label count = MESOS__V1__LABEL__INIT, failures = MESOS__V1__LABEL__INIT, *list[] = {&count, &failures};
    Mesos__V1__Labels labels = MESOS__V1__LABELS__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t uuid[16] = {97}, packed[256];
    count.key = (char *)LABEL_LOCAL_RESTARTS;
    count.value = (char *)"3";
    failures.key = (char *)LABEL_LOCAL_FAILURES;
    failures.value = (char *)"2";
    labels.labels = list;
    labels.n_labels = 2;
    id.value = task->id;
    status.task_id = &id;
    status.state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    status.labels = &labels;
    launch.index = task->launch.index;
    launch.n = task->launch.n;
    launch.k = task->launch.k;
    const ProtobufCBinaryData bytes = {protobuf_c_message_pack(&status.base, packed), packed};
    (void)RIG_DO(&rig, task_report, .agent = task->agent,
                 .framework_id = state_framework(rig.w.state, task->framework)->id, .task_id = task->id,
                 .launch = &launch, .state = TASK_RUNNING, .latest_state = TASK_RUNNING, .uuid = {sizeof uuid, uuid},
                 .status = bytes);
}

static void local_restarts_are_counted_once_and_only_from_their_level(void **unused) {
    (void)unused;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = LOCAL_RESTARTS_LEVEL - 1;
    rig_close(&rig);
    rig_open_with(&rig, make_leader_seeded(1, "0123456789abcdef", &config), 3, machine);
    put(2, V1, 1000);
    local_restarts_report(copy(1));
    assert_int_equal(web()->restarts + nth(1)->failures, 0);
    config.level = LOCAL_RESTARTS_LEVEL;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    local_restarts_report(copy(2));
    local_restarts_report(copy(2));
    assert_int_equal(web()->restarts, 3);
    assert_int_equal(nth(2)->failures, 2);
    assert_int_equal(serving(), 2);
    assert_int_equal(attempts(), 2);
}

static void a_local_restart_of_a_new_copy_fails_the_update(void **unused) {
    (void)unused;
    put(1, V1, 1000);
    put(1, V2, 500);
    assert_int_equal(web()->phase, SERVICE_UPDATING);
    local_restarts_report(copy(1));
    assert_int_equal(web()->phase, SERVICE_ROLLING_BACK);
}

static void copies_that_could_harm_a_replacement_wait_for_the_masters(void **unused) {
    (void)unused;
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Failover failover = CONCLAVE__SERVICES__FAILOVER__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__Storage nas = CONCLAVE__SERVICES__STORAGE__INIT, *storage = &nas;
    struct spec_mount mount = {.name = (char *)"local", .writes = true};
    struct version version = {.parsed = &spec, .remote_paths = (char *)"/mnt/nfs:/var/run/docker.sock"};
    static const struct {
        const char *volume;
        bool restarts;
    } cases[] = {{"local:/data", true},
                 {"nas:/data", false},
                 {"nas:/data:ro", true},
                 {"/srv/app:/data", true},
                 {"/mnt/nfs:/data", false},
                 {"/mnt/nfs:/data:ro", true},
                 {"/var/run/docker.sock:/socket", true}};
    char *volume;
    nas.name = (char *)"nas";
    spec.storage = &storage;
    spec.volumes = &volume;
    spec.n_storage = spec.n_volumes = 1;
    version.policy.mounts = &mount;
    version.policy.mount_count = 1;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        volume = (char *)cases[i].volume;
        assert_int_equal(version_restarts_locally(&version), cases[i].restarts);
    }
    spec.failover = &failover;
    assert_false(version_restarts_locally(&version));
    spec.failover = NULL;
    spec.schedule = &schedule;
    assert_false(version_restarts_locally(&version));
    spec.schedule = NULL;
    mount.replicated_bytes = 1;
    assert_false(version_restarts_locally(&version));
    mount.replicated_bytes = 0;
    version.policy.lease_ms = 1;
    assert_false(version_restarts_locally(&version));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(in_an_outage_one_slot_is_tried_and_all_copies_run_when_it_ends),
        TEST(the_last_to_recover_is_not_killed),
        TEST(copies_that_all_hang_are_all_replaced_in_the_end),
        TEST(one_sick_copy_among_healthy_ones_is_killed_at_once_and_counts_as_a_failure),
        TEST(an_outage_ends_no_copy_that_would_not_start_again),
        TEST(a_worker_keeps_its_pace_and_its_attempts_and_can_be_updated_and_drained),
        TEST(an_exit_at_once_still_lengthens_the_pause),
        TEST(a_new_version_of_a_lasting_service_may_not_exit),
        TEST(surplus_copies_serve_until_the_remaining_slot_does),
        TEST(a_surplus_copy_makes_room_for_the_remaining_slot),
        TEST(one_bad_slot_keeps_only_a_few_of_many_surplus_copies),
        TEST(a_drain_moves_each_healthy_copy_while_a_rollback_waits),
        TEST(so_it_does_with_stop_first),
        TEST(so_it_does_while_an_update_is_paused),
        TEST(a_move_in_a_broken_version_does_not_hold_a_rollback_up),
        TEST(a_service_that_was_stopped_in_a_move_starts_in_its_wanted_version),
        TEST(so_it_does_in_a_new_one),
        TEST(a_refused_put_leaves_the_others_of_its_command_unmade),
        TEST(local_restarts_are_counted_once_and_only_from_their_level),
        TEST(a_local_restart_of_a_new_copy_fails_the_update),
        TEST(copies_that_could_harm_a_replacement_wait_for_the_masters),
        TEST(a_copy_that_is_back_after_its_host_failed_is_not_failing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
