/* SPDX-License-Identifier: Apache-2.0
 * The control groups that hold all tasks of one agent, one a hierarchy. The agent removes them when it ends, or the
 * last shim does if tasks outlive the agent. The agent's process holds a lock on them, so no shim removes the groups of
 * a running agent. */
#ifndef CONCLAVE_AGENT_COMMON_CGROUP_BASE_H
#define CONCLAVE_AGENT_COMMON_CGROUP_BASE_H

#include <stdbool.h>

/* Makes the group and holds it. Returns the lock's descriptor; -1 with errno if it cannot be had. */
int cgroup_base_hold(const char *dir);
/* Removes the group if no agent holds it and no task is in it. Returns false if somebody holds it. */
bool cgroup_base_remove(const char *dir);
/* Does the same, and also removes the groups that killed shims left. It cleans up after an agent that is gone. */
void cgroup_base_clear(const char *dir);

#endif
