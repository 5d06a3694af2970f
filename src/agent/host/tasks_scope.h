/* SPDX-License-Identifier: Apache-2.0
 * Where the tasks of this agent live among the control groups: beside the agent, not below it. A service manager ends a
 * service by signals to everything in its group, so a restart of the agent's service must find no task there.
 *
 *   a service of systemd    the scope conclave-tasks-ID.scope (systemd_scope.h). It lasts until somebody stops it or
 *                           the host shuts down. stop-conclave-tasks-ID.service then ends the tasks first, whatever
 *                           became of the agent
 *   of another manager      the group conclave-tasks-ID at the top, beside the service's own
 *   no service              the agent's own groups, which nobody ends as a whole
 *
 * ID is that of the work directory, so that the next agent finds the same place. Shims enter it before they run, and
 * make the groups that limit their tasks below it (cgroup.h). */
#ifndef CONCLAVE_AGENT_HOST_TASKS_SCOPE_H
#define CONCLAVE_AGENT_HOST_TASKS_SCOPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/common/cgroup.h"
#include "agent/host/mark_groups.h"

struct tasks_scope {
    /* Given. */
    const char *root; /* where the hierarchies are mounted: "/sys/fs/cgroup" */
    const char *self; /* the text of /proc/self/cgroup */
    const char *work; /* absolute path of the work directory */
    const char *id;
    bool limits; /* limit tasks where the host permits */
    /* Found. */
    struct cgroup_host groups;                    /* where the groups of tasks are made */
    size_t n;                                     /* 0: shims stay in the agent's own groups */
    char dirs[SPAWN_GROUPS_MAX][CGROUP_PATH_MAX]; /* of the groups that shims live in */
    struct spawn_groups shims;                    /* the same, open */
    struct mark_groups marks;                     /* below them */
    bool systemd;                                 /* the scope is a unit of it */
    char service[256];                            /* then the agent's own unit */
    bool exposed;                                 /* a manager may end the agent's own group */
    uint64_t renew_ms;                            /* tasks_scope_renewed does nothing before */
};

/* Finds the place, or makes it, and logs it. Never fails: where it cannot be made, tasks are in the agent's group, and
 * the log says what follows. */
void tasks_scope_open(struct tasks_scope *s);
/* Called when a shim could not be started. True if the scope had been ended, and was made again. */
bool tasks_scope_renewed(struct tasks_scope *s);
/* Called after all tasks were stopped. False while the scope is still being stopped, or cannot be made again. */
bool tasks_scope_resumed(struct tasks_scope *s);
/* Tasks stay where they are; what is empty is removed, unless it is systemd's. */
void tasks_scope_close(struct tasks_scope *s);

#endif
