/* SPDX-License-Identifier: Apache-2.0
 * Keeps the tunnel device and its routes as the topology wants them, and repairs what others have changed. */
#ifndef CONCLAVE_AGENT_NETWORK_TUNNEL_H
#define CONCLAVE_AGENT_NETWORK_TUNNEL_H

#include "agent/network/topology.h"

struct tunnel {     /* All zeros before the first call. */
    uint32_t index; /* 0: there is no device */
    uint32_t mtu;   /* of the tunnel, and of new copies; 0: tunnel_survey has not run */
    struct {
        bool found;
        struct ipv4_range range;
        char interface[INTERFACE_NAME_BYTES];
    } overlap; /* a route of the host that overlaps a pool */
    uint64_t repairs;
    /* private */
    bool bound;                /* The host has the address of its tunnel itself. */
    bool complete;             /* The kernel has all of `routed`. */
    struct peer_block *routed; /* the topology's peers as of `version` */
    size_t routed_count;
    uint64_t version;
};

/* Looks at the host's interfaces and routes. `fd` is a socket of NETLINK_ROUTE. */
void tunnel_survey(struct tunnel *t, int fd, const struct topology *p);
/* Makes what is missing. It is quick if nothing is. An agent on a loopback address gets no device. */
int tunnel_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err);
/* Forgets all, and leaves the kernel as it is. */
void tunnel_done(struct tunnel *t);

#endif
