/* SPDX-License-Identifier: Apache-2.0
 * An executor's container is checked and started like a task's. This module describes an executor as such a task, and
 * marks the tasks that were launched as one group. Pure. */
#ifndef CONCLAVE_WIRE_EXECUTOR_INFO_H
#define CONCLAVE_WIRE_EXECUTOR_INFO_H

#include <stdbool.h>

#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"

#define EXECUTOR_MESSAGE_MAX (1u << 20) /* bytes of a MESSAGE, in both directions */
#define TASK_GROUP_MAX       64
#define EXECUTOR_EXIT_LABEL  "wait_status" /* of an executor's last TaskStatus */

static inline bool executor_is_default(const Mesos__V1__ExecutorInfo *executor) {
    return executor && executor->type == MESOS__V1__EXECUTOR_INFO__TYPE__DEFAULT;
}

static inline bool executor_is_custom(const Mesos__V1__ExecutorInfo *executor) {
    return executor && !executor_is_default(executor);
}

/* The result borrows from `executor`. It is NULL if the arena is full. */
Mesos__V1__TaskInfo *executor_as_task(const Mesos__V1__ExecutorInfo *executor, struct arena *arena);

struct task_group {
    unsigned number; /* distinguishes the groups of one ACCEPT */
    unsigned size;   /* 0: the task is in no group */
};
/* The leader appends a reserved label, which the agent takes off again. False: the arena is full. */
bool task_group_mark(Mesos__V1__TaskInfo *task, struct task_group group, struct arena *arena);
struct task_group task_group_take(Mesos__V1__TaskInfo *task);

#endif
