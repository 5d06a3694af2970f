/* SPDX-License-Identifier: Apache-2.0
 * A name server at the gateway of each of the agent's blocks. It answers a copy by its networks (names.h), and passes
 * other names on. While the agent is down, its standby runs the same servers on the same sockets (dns_standby.h). */
#ifndef CONCLAVE_AGENT_NETWORK_GATEWAYS_H
#define CONCLAVE_AGENT_NETWORK_GATEWAYS_H

#include <uv.h>

#include "agent/dns/masters_name.h"
#include "agent/network/fd_list.h"
#include "agent/network/topology.h"

struct gateways {
    uv_loop_t *loop;
    const struct topology *topology;
    const char *upstream; /* as in fabric_options */
    struct masters_source masters;
    const struct fd_list *inherited; /* pairs of a UDP and a TCP socket to use instead of new ones, or NULL */
    struct queue open, closed;       /* private */
};

void gateways_init(struct gateways *g, uv_loop_t *loop, const struct topology *topology, const char *upstream,
                   struct masters_source masters);
/* Opens and closes servers as the topology has it. Without `wanted` it closes all. */
void gateways_follow(struct gateways *g, bool wanted);
/* Lists the UDP and the TCP socket of each server, up to `max` descriptors. They are borrowed. */
void gateways_sockets(const struct gateways *g, size_t max, struct fd_list *ret);
/* Whether the copy needs no other name server: its gateway listens, and may ask all servers under its key `dns`. */
bool gateways_suffice(const struct gateways *g, const struct local_copy *copy);
/* Frees the closed servers with which the loop is done. Those of this turn stay until a later call. */
void gateways_reap(struct gateways *g);

#endif
