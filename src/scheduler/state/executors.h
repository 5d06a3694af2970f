/* SPDX-License-Identifier: Apache-2.0
 * An executor is a task record whose id has a reserved form (wire/names.h). So it holds resources, starts at most once,
 * and is killed, lost or forgotten by the rules of tasks. It differs in three ways:
 *
 *   - Its view is its ExecutorInfo, which later tasks must repeat exactly.
 *   - Apply acknowledges its updates. Its framework gets only a FAILURE at its end.
 *   - Lists and events of tasks leave it out. Task counts of agents, frameworks and the history include it. */
#ifndef CONCLAVE_SCHEDULER_STATE_EXECUTORS_H
#define CONCLAVE_SCHEDULER_STATE_EXECUTORS_H

#include "scheduler/state/state.h"

/* Returns the executor's record unless it is completed, or NULL. */
const struct task *state_executor(const struct state *state, uint32_t framework, uint32_t agent, const char *id);

#endif
