/* SPDX-License-Identifier: Apache-2.0
 * Keeps a task without a grant from passing as the agent to a storage server. Such a server trusts the source address
 * and a privileged source port, and a task's packets leave with the agent's address.
 *
 * A task with its own network namespace gets rules inside that namespace, which it has no capability to change. They
 * outlast the agent and a reload of the host's firewall. The task's preparer waits for them (PREPARER_GUARDED). Tasks
 * on the host network share one table, which recognizes them by their role's socket mark.
 *
 * Until a leader has sent the list of servers, existing rules stay as they are. */
#ifndef CONCLAVE_AGENT_NETWORK_STORAGE_GUARD_H
#define CONCLAVE_AGENT_NETWORK_STORAGE_GUARD_H

#include <uv.h>

#include "agent/network/fabric.h"
#include "agent/network/storage_servers.h"
#include "agent/network/tenants.h"

struct storage_guard { /* private */
    const struct fabric_options *options;
    const struct topology *topology;
    struct tenants *tenants;
    uv_timer_t timer;
    uv_work_t lookup;
    struct buf frame;                                   /* the leader's last list */
    uint64_t frames, frames_resolving, frames_resolved; /* how many different lists have reached each stage */
    uint64_t received_ms, resolved_ms;
    struct storage_servers *servers;   /* NULL: no list has been resolved yet */
    struct storage_servers *resolving; /* belongs to the lookup thread; NULL: no lookup is running */
    uint64_t version;                  /* counts the changes of `servers`, from 1 */
    uint64_t host_version, host_marks, host_handle, host_checked_ms; /* of the table in the host's namespace */
    int host_errno;
    atomic_bool closing;
};

/* All arguments are borrowed. */
void storage_guard_init(struct storage_guard *g, const struct fabric_options *options, const struct topology *topology,
                        struct tenants *tenants);
/* Leaves the kernel as it is. Run the loop until idle, and then call storage_guard_done. */
void storage_guard_close(struct storage_guard *g);
void storage_guard_done(struct storage_guard *g);

/* Takes a STORAGE_SERVERS frame. */
int storage_guard_take(struct storage_guard *g, const uint8_t *payload, size_t len, struct err *err);
void storage_guard_tenant_added(struct storage_guard *g, const struct tenant *tenant);
/* The tenant gets a new network namespace, which needs its rules again. */
void storage_guard_tenant_restarts(struct storage_guard *g, struct tenant *tenant);

/* Whether a leader's list is in effect, and whether it names any server. */
bool storage_guard_has_list(const struct storage_guard *g);
bool storage_guard_has_servers(const struct storage_guard *g);

#endif
