/* SPDX-License-Identifier: Apache-2.0
 * Keeps the confined tasks of one role from using all process IDs that the agent's tasks share. Each task has a limit,
 * but a few tasks together can reach that of their parent cgroup, and then no task can start or fork. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_PROCESS_SHARES_H
#define CONCLAVE_AGENT_LIFECYCLE_PROCESS_SHARES_H

#include "agent/common/cgroup.h"
#include "agent/store/task_table.h"

/* Returns the directory of that parent cgroup, or NULL without the pids controller. */
const char *process_shares_group(const struct cgroup_host *groups);

/* Call it each second. While the shared limit is nearly reached, it passes the largest confined tasks of roles that
 * exceed their share to `evict`, which must kill them at once. */
void process_shares_enforce(const struct cgroup_host *groups, const struct task_table *tasks,
                            void (*evict)(void *ctx, struct instance *task), void *ctx);

#endif
