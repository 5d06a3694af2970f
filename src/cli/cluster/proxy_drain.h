/* SPDX-License-Identifier: Apache-2.0
 * The start of maintenance stops a machine's tasks at once. Behind a floating address, the proxy on every host must
 * outlast the address's move, so the command drains these agents first, and ends the drain once they are down. */
#ifndef CONCLAVE_CLI_CLUSTER_PROXY_DRAIN_H
#define CONCLAVE_CLI_CLUSTER_PROXY_DRAIN_H

#include "cli/client/options.h"
#include "wire/arena.h"

struct proxy_drain {
    const struct options *o;
    struct arena *arena;
    char **agents; /* the IDs of the agents that go down */
    size_t agent_count;
    bool *is_drained; /* private: for each agent, whether this command has drained it */
};

/* Returns when the agents' proxies have stopped. It does nothing without such a proxy or a floating address. */
int proxy_drain_begin(struct proxy_drain *d, struct err *err);
/* Call this after a failure too. It only warns if an agent stays drained. */
void proxy_drain_end(const struct proxy_drain *d);

#endif
