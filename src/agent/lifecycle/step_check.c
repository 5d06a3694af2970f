/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/step_check.h"

#include <string.h>

#include "agent/host/task_sockets.h"
#include "agent/lifecycle/runner.h"
#include "wire/task_labels.h"

#define PAUSE_MAX_MS 30000

void step_check_init(struct instance *task, const Mesos__V1__TaskInfo *info) {
    struct task_labels labels;
    if (!task->copy || task_labels_read(info, &labels, NULL) || !labels.setup_step) return;
    task->step_check.healthy_ms = 0;
    task->step_check.verdict = strcmp(labels.setup_step, LABEL_STEP_KNOWN) ? SETUP_POSSIBLE : SETUP_LIKELY;
}

static enum task_sockets sockets_examine(struct instance *task) {
    pid_t shim = runner_shim_pid(task);
    enum task_sockets found = shim ? task_sockets_examine(shim) : SOCKETS_NO_PROCESS;
    if (found == SOCKETS_MAY_LISTEN) task->step_check.verdict = SETUP_RULED_OUT;
    return found;
}

bool step_check_run(struct instance *task, uint64_t now_ms) {
    struct task_step_check *check = &task->step_check;
    if (check->verdict == SETUP_RULED_OUT || now_ms < check->next_ms) return false;
    if (task->workload.state != WORKLOAD_RUNNING) return false;
    (void)sockets_examine(task);
    /* Servers open their sockets early, so the pause grows with the age of the task. */
    uint64_t pause_ms = (now_ms - task->workload.up_ms) / 32;
    check->next_ms = now_ms + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
    return true;
}

void step_check_healthy(struct instance *task, uint64_t now_ms) {
    if (!task->step_check.healthy_ms) task->step_check.healthy_ms = now_ms;
    if (now_ms - task->step_check.healthy_ms > STEP_HEALTHY_MAX_MS) task->step_check.verdict = SETUP_RULED_OUT;
    if (task->step_check.verdict != SETUP_POSSIBLE) return;
    if (sockets_examine(task) == SOCKETS_NOT_LISTENING) task->step_check.verdict = SETUP_LIKELY;
}

bool step_check_is_undecided(const struct instance *task) {
    return task->step_check.verdict == SETUP_POSSIBLE;
}

bool step_check_passed(const struct instance *task) {
    return task->step_check.verdict == SETUP_LIKELY && task->workload.kill == KILL_NONE;
}
