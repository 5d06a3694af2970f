/* SPDX-License-Identifier: Apache-2.0
 * A name server at the gateway of each of the agent's blocks. It answers a copy by its networks (names.h), and passes
 * other names on. While the agent is down the port is closed, so a resolver goes on to its next server at once. */
#ifndef CONCLAVE_AGENT_NETWORK_GATEWAYS_H
#define CONCLAVE_AGENT_NETWORK_GATEWAYS_H

#include <uv.h>

#include "agent/dns/masters_name.h"
#include "agent/network/topology.h"

struct gateways {
    uv_loop_t *loop;
    const struct topology *topology;
    const char *upstream; /* as in fabric_options */
    struct masters_source masters;
    struct queue open, closed; /* private */
};

void gateways_init(struct gateways *g, uv_loop_t *loop, const struct topology *topology, const char *upstream,
                   struct masters_source masters);
/* Opens and closes servers as the topology has it. Without `wanted` it closes all. */
void gateways_follow(struct gateways *g, bool wanted);
/* Frees the closed servers with which the loop is done. Those of this turn stay until a later call. */
void gateways_reap(struct gateways *g);

#endif
