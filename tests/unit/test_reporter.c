/* SPDX-License-Identifier: Apache-2.0
 * Which update of a task is sent, and when. */
#include "../lib/cmocka_all.h"

#include <stdlib.h>
#include <string.h>

#include "agent/task/health.h"
#include "agent/lifecycle/reporter.h"
#include "agent/lifecycle/step_check.h"

static struct store store = {.work_fd = -1, .agent_id = "S1"};
static struct task_table *tasks;
static struct instance *task;
static struct reporter *reporter;
static unsigned sent, due;
static uint32_t last; /* the state that was sent last */
static int answer;

static const uint8_t running[16] = {1}, finished[16] = {2};

static int on_send(void *ctx, const struct instance *t, const struct update *update) {
    (void)ctx;
    assert_ptr_equal(t, task);
    if (answer) return answer;
    sent++;
    last = update->state;
    return 0;
}

static void on_due(void *ctx) {
    (void)ctx;
    due++;
}

static int setup(void **state) {
    (void)state;
    const struct launch_key key = {"fw", "t", {1, 0, 0}};
    tasks = task_table_new();
    task = task_table_add(tasks, &key, NULL);
    const struct reporter_options options = {.store = &store, .tasks = tasks, .send = on_send, .on_due = on_due};
    reporter = reporter_new(&options);
    sent = due = 0;
    answer = 0;
    return task && reporter ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    reporter_free(reporter);
    task_table_free(tasks);
    return 0;
}

static void update(uint32_t task_state, const uint8_t uuid[16]) {
    const struct workload_update u = {.state = task_state, .reason = REASON_NONE};
    reporter_add(reporter, task, &u, uuid);
}

static void the_next_update_waits_for_the_acknowledgement_of_the_first(void **state) {
    (void)state;
    update(TASK_RUNNING, running);
    update(TASK_FINISHED, finished);
    assert_int_equal(due, 2);
    assert_int_equal(sent, 0); /* not before the end of the turn */
    reporter_pump(reporter);
    reporter_pump(reporter);
    assert_int_equal(sent, 1);
    assert_int_equal(last, TASK_RUNNING);
    assert_false(reporter_ack(reporter, task, finished));
    assert_true(reporter_ack(reporter, task, running));
    reporter_due(reporter, task);
    reporter_pump(reporter);
    assert_int_equal(sent, 2);
    assert_int_equal(last, TASK_FINISHED);
    assert_int_equal(reporter_stats(reporter)->reports, 2);
    assert_int_equal(reporter_stats(reporter)->acks, 1);
}

static void what_a_full_link_refuses_is_sent_later(void **state) {
    (void)state;
    answer = ERR_BUSY;
    update(TASK_RUNNING, running);
    reporter_pump(reporter);
    assert_int_equal(sent, 0);
    answer = 0;
    reporter_pump(reporter);
    assert_int_equal(sent, 1);
}

static void a_new_leader_hears_everything_that_is_not_acknowledged(void **state) {
    (void)state;
    update(TASK_RUNNING, running);
    reporter_pump(reporter);
    reporter_all(reporter);
    assert_int_equal(sent, 2);
    assert_true(reporter_ack(reporter, task, running));
    reporter_all(reporter);
    assert_int_equal(sent, 2);
    reporter_repeat(reporter, task); /* its launch came again: the leader does not know that it runs */
    assert_int_equal(sent, 3);
    assert_int_equal(last, TASK_RUNNING);
}

static uint8_t sent_uuid[16];

static void acknowledge(void) {
    memcpy(sent_uuid, updates_head(&task->updates)->uuid, sizeof sent_uuid);
    assert_true(reporter_ack(reporter, task, sent_uuid));
}

static void health(enum task_health now) {
    task->checking.health->now = now;
    reporter_health(reporter, task);
}

static void of_a_tasks_health_only_the_latest_is_told(void **state) {
    (void)state;
    task->checking.health = calloc(1, sizeof *task->checking.health); /* the task's: it is freed with it */
    assert_non_null(task->checking.health);
    health(HEALTH_GOOD); /* its start was not reported yet */
    assert_null(updates_head(&task->updates));
    update(TASK_RUNNING, running);
    for (int i = 0; i < 100; i++) /* however often it changes meanwhile */
        health(i % 2 ? HEALTH_GOOD : HEALTH_BAD);
    assert_int_equal(task->updates.count, 1);
    acknowledge();
    assert_int_equal(task->updates.count, 1);
    assert_int_equal(updates_head(&task->updates)->state, TASK_RUNNING);
    assert_int_equal(updates_head(&task->updates)->health, HEALTH_GOOD);
    health(HEALTH_BAD);
    health(HEALTH_GOOD);
    acknowledge();
    assert_null(updates_head(&task->updates)); /* it is as it was told */
    health(HEALTH_BAD);
    assert_int_equal(updates_head(&task->updates)->health, HEALTH_BAD);
    update(TASK_FINISHED, finished);
    health(HEALTH_GOOD);
    acknowledge();
    assert_int_equal(updates_head(&task->updates)->state, TASK_FINISHED);
    acknowledge();
    assert_null(updates_head(&task->updates)); /* nothing follows the end */
    assert_int_equal(reporter_stats(reporter)->started, 1);
}

static void a_copy_that_stays_healthy_is_not_reported_as_a_setup_step(void **state) {
    const uint64_t healthy_ms = UINT64_C(3) * STEP_HEALTHY_MAX_MS; /* The work before that does not count. */
    (void)state;
    task->step_check.verdict = SETUP_LIKELY;
    step_check_healthy(task, healthy_ms);
    step_check_healthy(task, healthy_ms + STEP_HEALTHY_MAX_MS);
    assert_true(step_check_passed(task));
    step_check_healthy(task, healthy_ms + STEP_HEALTHY_MAX_MS + 1);
    assert_false(step_check_passed(task));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_copy_that_stays_healthy_is_not_reported_as_a_setup_step, setup, teardown),
        cmocka_unit_test_setup_teardown(the_next_update_waits_for_the_acknowledgement_of_the_first, setup, teardown),
        cmocka_unit_test_setup_teardown(what_a_full_link_refuses_is_sent_later, setup, teardown),
        cmocka_unit_test_setup_teardown(of_a_tasks_health_only_the_latest_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_hears_everything_that_is_not_acknowledged, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
