/* SPDX-License-Identifier: Apache-2.0
 * Maintenance over HTTP (state/maintenance.h): the calls and the old addresses of Mesos, and our own route. Only the
 * leader has the answers to inverse offers. The schedule is small, so it is read on the loop. */
#ifndef CONCLAVE_SCHEDULER_API_MAINTENANCE_H
#define CONCLAVE_SCHEDULER_API_MAINTENANCE_H

#include "net/operator/call.h"
#include "scheduler/api/call.h"

/* api_maintenance_mesos.c: calls of the operator API. */
void maintenance_get_schedule(struct call *call, const struct operator_call *op);
void maintenance_get_status(struct call *call, const struct operator_call *op);
void maintenance_update_schedule(struct call *call, const struct operator_call *op);
void maintenance_start(struct call *call, const struct operator_call *op);
void maintenance_stop(struct call *call, const struct operator_call *op);

/* api_maintenance.c */
struct scheduled_agent {
    uint64_t machine; /* the number of its record in the schedule */
    const struct agent *agent;
};
/* Lists the agents that the schedule names, in its order. One whose `agent` is NULL ends the list. NULL: the arena is
 * full. */
const struct scheduled_agent *scheduled_agents(const struct state *state, struct arena *arena);

/* machines_down.c: as leader_propose, for a MaintenanceDown of any size. */
int machines_down_propose(const struct call *call, const struct command *command, proposal_done done, void *ctx);

#endif
