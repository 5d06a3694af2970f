/* SPDX-License-Identifier: Apache-2.0
 * Fault domains: an agent may lie in a zone of a region. Pure.
 *
 * The masters' region is the key `region` of the configuration, so they cannot disagree on it. An agent of another
 * region is remote. It is offered only to frameworks that are REGION_AWARE, and takes only services that ask for a
 * region. Both are rules of the leader, and `apply` does not enforce them. */
#ifndef CONCLAVE_SCHEDULER_STATE_DOMAINS_H
#define CONCLAVE_SCHEDULER_STATE_DOMAINS_H

#include <string.h>

#include "base/domain_name.h"
#include "scheduler/state/state.h"

_Static_assert(STATE_DOMAIN_BYTES == DOMAIN_NAME_BYTES, "the configuration has room for every name");

static inline bool agent_is_remote(const struct state *state, const struct agent *agent) {
    if (!*agent->region || !strcmp(agent->region, DOMAIN_UNNAMED)) return false;
    const char *home = state_config(state)->region;
    return *home && strcmp(agent->region, home) != 0;
}

static inline bool agents_share_zone(const struct agent *a, const struct agent *b) {
    return !strcmp(a->zone, b->zone) && !strcmp(a->region, b->region);
}

#endif
