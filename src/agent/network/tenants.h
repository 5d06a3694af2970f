/* SPDX-License-Identifier: Apache-2.0
 * The live tasks of this machine as the host's network sees them: the mark of each, and the ports that it was given. */
#ifndef CONCLAVE_AGENT_NETWORK_TENANTS_H
#define CONCLAVE_AGENT_NETWORK_TENANTS_H

#include "agent/network/role_marks.h"
#include "agent/network/topology.h"
#include "agent/store/task_table.h"
#include "agent/task/launch.h"

struct tenant {
    struct queue in_all;
    struct tenants *owner;
    struct instance *task;
    bool bridged;
    bool guarded;           /* Its namespace needs the rules of storage_guard.h, which owns the next two. */
    uint64_t rules_version; /* 0: this process has not given it rules yet */
    uint64_t retry_ms;      /* after a failure */
};

struct tenants {
    struct role_marks marks;
    size_t bridged; /* tasks on the agent's CNI bridge */
    /* private */
    struct topology *topology;
    bool marked;
    struct queue all;
};

/* `marked`: this host can mark sockets. */
void tenants_init(struct tenants *t, struct topology *topology, bool marked);
void tenants_done(struct tenants *t);

/* Sets the task's `mark`. */
const struct tenant *tenants_add(struct tenants *t, struct instance *task, const struct launch_task *launched);
/* Returns those that it was among, or NULL if it was not added. */
struct tenants *tenants_remove(struct instance *task);
/* Returns NULL if the task was not added. */
struct tenant *tenant_of(const struct instance *task);
/* `after` NULL begins, and NULL ends. */
struct tenant *tenants_next(const struct tenants *t, const struct tenant *after);

/* Whether that port is among the resources of a task. */
bool tenants_have_port(const struct tenants *t, uint16_t port);

#endif
