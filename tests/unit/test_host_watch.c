/* SPDX-License-Identifier: Apache-2.0
 * Whom the agent's alarms name. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "agent/lifecycle/host_watch.h"
#include "agent/task/supervisor.h"
#include "base/clock.h"
#include "base/files/tree.h"

static unsigned changes;

static void changed_cb(void *ctx) {
    (void)ctx;
    changes++;
}

static struct task_table *tasks;
static struct store store;
static char work[] = "/tmp/conclave-room-XXXXXX";

static int setup(void **state) {
    (void)state;
    struct err err;
    tasks = task_table_new();
    return tasks && mkdtemp(work) && agent_store_open(work, &store, &err) == 0 ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    struct err err;
    task_table_free(tasks);
    agent_store_close(&store);
    int rc = tree_remove(AT_FDCWD, work, &err);
    (void)strcpy(work, "/tmp/conclave-room-XXXXXX");
    return rc;
}

static struct host_watch *watch_new(size_t tasks_max) {
    const struct host_watch_options options = {
        .store = &store, .tasks = tasks, .tasks_max = tasks_max, .on_changed = changed_cb};
    struct host_watch *h = host_watch_new(&options);
    assert_non_null(h);
    return h;
}

static struct instance *task_add(const char *framework, const char *name, enum workload_state state) {
    const struct launch_key key = {framework, name, {1, 0, 0}};
    struct instance *task = task_table_add(tasks, &key, NULL);
    assert_non_null(task);
    task->workload.state = state;
    return task;
}

static void a_full_agent_names_who_leaves_most_ends_unacknowledged(void **state) {
    (void)state;
    struct host_watch *h = watch_new(6);
    const struct room *room = host_watch_room(h);
    (void)task_add("fw-b", "1", WORKLOAD_ENDED);
    (void)task_add("fw-a", "1", WORKLOAD_ENDED);
    (void)task_add("fw-c", "1", WORKLOAD_RUNNING);
    (void)task_add("fw-c", "2", WORKLOAD_RUNNING);
    (void)task_add("fw-c", "3", WORKLOAD_RUNNING);
    host_watch_judge(h);
    assert_false(room->lacks[ROOM_TASKS]);
    (void)task_add("fw-b", "2", WORKLOAD_ENDED);
    host_watch_judge(h);
    assert_true(room->lacks[ROOM_TASKS]);
    assert_string_equal(
        room->texts[ROOM_TASKS],
        "the agent has 6 tasks, and --tasks-max is 6; 2 have finished but are unacknowledged by framework fw-b");
    host_watch_free(h);
}

static void a_task_that_outlives_its_kill_is_named(void **state) {
    (void)state;
    struct host_watch *h = watch_new(100);
    const struct room *room = host_watch_room(h);
    struct instance *frozen = task_add("fw", "frozen", WORKLOAD_RUNNING);
    frozen->workload.pid = 42;
    frozen->workload.kill = KILL_ORDER;
    frozen->workload.kill_since_ms = clock_mono_ms();
    (void)host_watch_tick(h);
    assert_false(room->lacks[ROOM_KILL]);
    frozen->workload.kill_since_ms -= SUPERVISOR_LATE_MS;
    changes = 0;
    (void)host_watch_tick(h);
    (void)host_watch_tick(h);
    assert_int_equal(changes, 1);
    assert_string_equal(room->texts[ROOM_KILL], "1 killed task does not exit: frozen, pid 42");
    frozen->workload.state = WORKLOAD_ENDED;
    (void)host_watch_tick(h);
    assert_false(room->lacks[ROOM_KILL]);
    host_watch_free(h);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_full_agent_names_who_leaves_most_ends_unacknowledged, setup, teardown),
        cmocka_unit_test_setup_teardown(a_task_that_outlives_its_kill_is_named, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
