/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a host removal may revoke the agent's certificate. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_CERTIFICATE_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_CERTIFICATE_H

#include <string.h>

#include "scheduler/state/agent_identity.h"

/* A revocation gives up every agent with that certificate name, so no other agent may depend on it. */
static inline bool certificate_is_revocable(const struct state *state, const struct agent *agent) {
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (a != agent && !agent_given_up(a) && !strcmp(a->certificate, agent->certificate)) return false;
    return agent_identity_named(agent->certificate);
}

#endif
