/* SPDX-License-Identifier: Apache-2.0
 * What apply makes of the digests that copies report. tests/containers/test_builds.py has real images. */
#include "../lib/cmocka_all.h"

#include "mesos/v1/mesos.pb-c.h"
#include "planner_rig.h"
#include "scheduler/state/services/builds.h"

#define WEB          (char *)"web"
#define SIXTEEN(x)   x x x x x x x x x x x x x x x x
#define DIGEST(four) "sha256:" SIXTEEN(four)

static struct rig rig;

static const struct version *wanted(void) {
    return state_version(rig.w.state, state_service_by_name(rig.w.state, WEB)->version);
}

static const struct task *first_copy(void) {
    return state_task(rig.w.state, service_slot_after(state_service_by_name(rig.w.state, WEB), NULL)->task);
}

static const struct task *last_copy(void) {
    return state_task(rig.w.state, service_slot_last(state_service_by_name(rig.w.state, WEB))->task);
}

/* The agents of the rig report no digest, so both copies run, as after a scout that was cut off. */
static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 2, (struct make_amount){.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099});
    assert_int_equal(rig_put(&rig, WEB, 2, "{'image':'app:1','command':'serve'}"), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_true(version_lacks_digest(wanted()));
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static void report(const struct task *task, const char *digest) {
    static uint8_t uuid[16] = {1, 2};
    Mesos__V1__Label label = MESOS__V1__LABEL__INIT, *list[] = {&label};
    Mesos__V1__Labels labels = MESOS__V1__LABELS__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t packed[256];
    label.key = (char *)"image_digest";
    label.value = (char *)digest;
    labels.labels = list;
    labels.n_labels = 1;
    id.value = task->id;
    status.task_id = &id;
    status.state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    status.labels = &labels;
    launch.index = task->launch.index, launch.n = task->launch.n, launch.k = task->launch.k;
    uuid[0]++;
    assert_int_equal(RIG_DO(&rig, task_report, .agent = task->agent, .task_id = task->id, .launch = &launch,
                            .framework_id = state_framework(rig.w.state, task->framework)->id, .state = TASK_RUNNING,
                            .latest_state = TASK_RUNNING, .uuid = {sizeof uuid, uuid},
                            .status = {mesos__v1__task_status__pack(&status, packed), packed}),
                     OUTCOME_OK);
}

static void the_first_digest_holds_and_a_copy_of_another_build_is_replaced(void **unused) {
    (void)unused;
    uint64_t other = last_copy()->number;
    report(first_copy(), DIGEST("aaaa"));
    report(last_copy(), DIGEST("bbbb"));
    assert_string_equal(wanted()->digest, DIGEST("aaaa"));
    assert_true(last_copy()->kill_wanted && !first_copy()->kill_wanted);
    rig_run(&rig, 1000);
    assert_true(last_copy()->number != other && last_copy()->state == TASK_RUNNING);
    const struct bytes view = task_view(last_copy());
    assert_non_null(memmem(view.data, view.len, "app:1@" DIGEST("aaaa"), strlen("app:1@" DIGEST("aaaa"))));
}

static void a_malformed_digest_pins_nothing(void **unused) {
    (void)unused;
    report(first_copy(), DIGEST("aaa/"));
    report(first_copy(), DIGEST("aaaa") "a");
    assert_true(version_lacks_digest(wanted()));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_first_digest_holds_and_a_copy_of_another_build_is_replaced, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_malformed_digest_pins_nothing, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
