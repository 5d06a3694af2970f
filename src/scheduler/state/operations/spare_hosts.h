/* SPDX-License-Identifier: Apache-2.0
 * Decides whether replicated volumes can do without a set of hosts. The leader asks before it takes the hosts, and
 * apply asks again before it stops their tasks. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_OPERATIONS_SPARE_HOSTS_H
#define CONCLAVE_SCHEDULER_STATE_OPERATIONS_SPARE_HOSTS_H

#include "scheduler/state/volumes/volumes.h"

struct agent_set {
    const uint32_t *numbers; /* ascending */
    size_t count;
};

struct agent_links { /* what only the leader knows */
    bool (*is_connected)(void *ctx, uint32_t agent);
    void *ctx;
};

bool agent_set_has(struct agent_set set, uint32_t number);
/* Returns a volume with two replicas that has one on these agents, and no current one on another agent that responds.
 * Returns NULL if there is none. If `links` is NULL, only the state says which agents respond. */
const struct volume *volume_needing_hosts(const struct state *state, struct agent_set agents,
                                          const struct agent_links *links);

#endif
