/* SPDX-License-Identifier: Apache-2.0
 * Which copies an agent may restart while it has no leader, and what it reports afterwards. Pure.
 *
 * An agent cannot tell a lost quorum from its own isolation. So it may restart only a copy that does no harm beside a
 * replacement that the masters may have started elsewhere. agent/lifecycle/local_restart.h has the agent's rules. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_LOCAL_RESTARTS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_LOCAL_RESTARTS_H

#include "scheduler/state/services/services.h"

#define LOCAL_RESTARTS_LEVEL 6 /* Apply counts them from this level on. Agents restart copies at every level. */

/* Whether the specification allows it. The caller must also check the volume records for replication. Not for apply. */
bool version_restarts_locally(const struct version *version);
/* Whether an exit of the slot's copy fails the service's update. */
bool slot_exit_fails_update(const struct state *state, const struct slot *slot);

struct local_restarts_report {
    uint32_t count;    /* 0: the update reports none */
    uint32_t failures; /* consecutive ones, before the copy's latest run */
};
/* Reads the copy's unacknowledged update. Below LOCAL_RESTARTS_LEVEL the result is empty. */
struct local_restarts_report local_restarts_reported(const struct state *state, const struct task *copy);

#endif
