/* SPDX-License-Identifier: Apache-2.0
 * Makes the TaskInfo of a batch's task when it is sent. Neither the log nor the state has it. Pure. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_BATCH_TASK_H
#define CONCLAVE_SCHEDULER_AGENTS_BATCH_TASK_H

#include "scheduler/state/batches/batches.h"
#include "wire/arena.h"

/* Returns it packed, in the arena. The task must be `in_batch`. */
struct bytes batch_task_info(const struct state *state, const struct task *task, struct arena *arena);

#endif
