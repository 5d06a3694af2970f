/* SPDX-License-Identifier: Apache-2.0
 * Whose sandbox is measured when. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/lifecycle/disk_limits.h"
#include "../lib/resources_of.h"
#include "base/files/tree.h"

#define FILES 30000 /* more than one piece of work */

static char work[64];

static void files_make(const char *task, int n) {
    char path[256];
    static const char *const parts[] = {"", "/tasks", "/tasks/t", "/tasks/t/sandbox"};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        (void)snprintf(path, sizeof path, "%s/%s%s", work, task, parts[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    for (int i = 0; i < n; i++) {
        (void)snprintf(path, sizeof path, "%s/%s/tasks/t/sandbox/%d", work, task, i);
        (void)close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    }
}

static struct task_table *tasks;
static struct disk_limits *limits;
static const struct instance *over;

static void on_over(void *ctx, struct instance *task, uint64_t used, uint64_t asked) {
    assert_ptr_equal(ctx, &over);
    assert_true(used > asked && asked == 1u << 20);
    over = task;
    task->workload.kill = KILL_DISK;
}

static struct instance *task_add(const char *name) {
    const struct launch_key key = {name, "t", {1, 0, 0}};
    struct instance *task = task_table_add(tasks, &key, name);
    assert_non_null(task);
    task->workload.state = WORKLOAD_RUNNING;
    task->resources = resources_of("disk:1");
    disk_limits_add(limits, task);
    return task;
}

static void tick_cb(uv_timer_t *timer) {
    (void)timer; /* keeps the loop awake, as the agent's own timers do */
}

/* Runs the loop until the task was measured. */
static void measured_await(uv_loop_t *loop, const struct instance *task) {
    for (int i = 0; i < 30000 && task->metering.measured_ms == 0; i++)
        (void)uv_run(loop, UV_RUN_ONCE);
    assert_true(task->metering.measured_ms);
}

static void a_sandbox_with_many_files_keeps_no_other_from_its_turn(void **state) {
    (void)state;
    uv_loop_t loop;
    uv_timer_t timer;
    struct err err;
    (void)snprintf(work, sizeof work, "/dev/shm/conclave-turns-XXXXXX");
    assert_non_null(mkdtemp(work));
    files_make("many", FILES);
    files_make("few", 1);
    int work_fd = open(work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_timer_init(&loop, &timer), 0);
    assert_int_equal(uv_timer_start(&timer, tick_cb, 1, 1), 0);
    tasks = task_table_new();
    const struct disk_limits_options options = {
        .loop = &loop, .work_fd = work_fd, .tasks = tasks, .on_over = on_over, .ctx = &over};
    limits = disk_limits_new(&options);
    const struct instance *many = task_add("many"), *few = task_add("few");
    disk_limits_tick(limits, false);
    measured_await(&loop, few);
    assert_int_equal(many->metering.measured_ms, 0);
    assert_null(over);
    disk_limits_tick(limits, true); /* no pauses */
    measured_await(&loop, many);
    assert_null(many->metering.walk);
    disk_limits_close(limits);
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    disk_limits_free(limits);
    task_table_free(tasks);
    assert_int_equal(uv_loop_close(&loop), 0);
    (void)close(work_fd);
    assert_int_equal(tree_remove(AT_FDCWD, work, &err), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sandbox_with_many_files_keeps_no_other_from_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
