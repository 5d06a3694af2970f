/* SPDX-License-Identifier: Apache-2.0
 * The directory operations/removal retires a host with its agent and its master (docs/reference/HOST-CHANGES.md).
 *
 *   DRAIN     copies, volumes, replicas, restore points and images leave a live agent
 *   STOP      its remaining tasks are stopped
 *   MASTER    a standby takes the vote, the leadership moves, and the member is removed
 *   AGENT     the agent is marked as gone, and its certificate is revoked
 *   RESTORE   on request, its volumes are restored from backups
 *
 * The driver derives the phase from the cluster's current state (survey.h), so the host may die or return at any time.
 * Only the last three phases cannot be undone. They act only while every loss that the survey finds is confirmed. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_REMOVAL_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_REMOVAL_H

#include "conclave/host_removal.pb-c.h"
#include "scheduler/operations/run.h"

#define REMOVAL_PHASE(name) CONCLAVE__HOST_REMOVAL__PHASE__##name

typedef Conclave__HostRemoval__Plan RemovalPlan;
typedef Conclave__HostRemoval__Progress RemovalProgress;

struct removal_request { /* in the arena */
    RemovalPlan *plan;
    const char *refusal, *question; /* each may be NULL */
};

extern const struct op_driver removal_driver;

/* `name` is a host name, an address, an agent ID or a master ID. Returns ERR_NOT_FOUND, or ERR_EXISTS if several hosts
 * have that name. This master must be the current leader. */
int removal_plan(const struct master_parts *parts, const char *name, bool restore, struct arena *arena,
                 struct removal_request *ret, struct err *err);

#endif
