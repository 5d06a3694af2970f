/* SPDX-License-Identifier: Apache-2.0
 * The status of a task that a framework names in RECONCILE. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_RECONCILE_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_RECONCILE_H

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/node/leader.h"
#include "wire/arena.h"

/* Returns NULL when the framework is gone or the arena refuses. `agent_id` is NULL if the call names no agent. */
Mesos__V1__TaskStatus *reconcile_status(const struct leader *lead, uint32_t framework, const char *task_id,
                                        const char *agent_id, struct arena *arena);
/* The state that the framework is told of an unknown task. `agent_id` may be NULL. */
uint32_t reconcile_unknown_state(const struct state *state, const struct framework *f, const char *agent_id);

#endif
