/* SPDX-License-Identifier: Apache-2.0
 * Collects the evidence that a copy is a setup step (LABEL_SETUP_STEP): it passed its health check, exited soon
 * afterwards, and was never seen listening on a socket. A repeated step often exits before its first health check, so
 * LABEL_STEP_KNOWN waives that check. A restarted agent collects the evidence again. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_STEP_CHECK_H
#define CONCLAVE_AGENT_LIFECYCLE_STEP_CHECK_H

#include "agent/store/task_table.h"
#include "mesos/v1/mesos.pb-c.h"

#define STEP_HEALTHY_MAX_MS (15 * 60 * 1000) /* A copy that stays healthy for longer is a worker. */

void step_check_init(struct instance *task, const Mesos__V1__TaskInfo *info);
/* Examines the sockets if that is due. Returns whether it was. */
bool step_check_run(struct instance *task, uint64_t now_ms);
/* Call it after each successful health check. */
void step_check_healthy(struct instance *task, uint64_t now_ms);
bool step_check_passed(const struct instance *task);
/* Whether the task may be a setup step, but this agent has no evidence either way. */
bool step_check_is_undecided(const struct instance *task);

#endif
