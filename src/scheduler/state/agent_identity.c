/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/agent_identity.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

bool agent_identity_named(const char *certificate) {
    return strstr(certificate, "/agent/") != NULL;
}

bool agent_identity_fits(const struct agent *agent, const char *certificate) {
    return !*certificate || !agent_identity_named(agent->certificate) || !strcmp(agent->certificate, certificate);
}

static uint64_t certificate_hash(const char *certificate) {
    return hash64_of(certificate, strlen(certificate));
}

static bool has_certificate(const void *state, const void *certificate, uint64_t number) {
    return strcmp(state_agent(state, (uint32_t)number)->certificate, certificate) == 0;
}

bool agent_identity_revoked(const struct state *state, const struct agent *agent, const char *certificate) {
    if (!agent_identity_named(certificate)) return false;
    if (agent && !strcmp(agent->certificate, certificate)) return agent->revoked;
    return map_get(&state->revoked_agents, certificate_hash(certificate), has_certificate, state, certificate) != 0;
}

void revoked_index(struct state *state, const struct agent *agent) {
    map_put(&state->revoked_agents, certificate_hash(agent->certificate), agent->number);
}

void revoked_unindex(struct state *state, const struct agent *agent) {
    CHECK(map_drop(&state->revoked_agents, certificate_hash(agent->certificate), agent->number));
}
