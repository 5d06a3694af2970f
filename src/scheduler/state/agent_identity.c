/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/agent_identity.h"

#include <string.h>

bool agent_identity_named(const char *certificate) {
    return strstr(certificate, "/agent/") != NULL;
}

bool agent_identity_fits(const struct agent *agent, const char *certificate) {
    return !*certificate || !agent_identity_named(agent->certificate) || !strcmp(agent->certificate, certificate);
}

bool agent_identity_revoked(const struct state *state, const struct agent *agent, const char *certificate) {
    if (!agent_identity_named(certificate)) return false;
    if (agent && !strcmp(agent->certificate, certificate)) return agent->revoked;
    for (const struct agent *at = NULL; (at = state_agent_next(state, at ? at->number : 0));)
        if (at->revoked && !strcmp(at->certificate, certificate)) return true;
    return false;
}
