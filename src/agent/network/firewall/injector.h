/* SPDX-License-Identifier: Apache-2.0
 * Hands packets to this machine's kernel as if they came from a copy, from another interface or from a program.
 *
 * A TUN device stands for the interface of a copy. Filters on that device (u32 and mirred of tc) make a packet arrive
 * at another interface instead, which itself is not changed. The device goes with its descriptor, so nothing outlasts
 * the agent. `fd` is a socket of NETLINK_ROUTE. */
#ifndef CONCLAVE_AGENT_NETWORK_FIREWALL_INJECTOR_H
#define CONCLAVE_AGENT_NETWORK_FIREWALL_INJECTOR_H

#include "agent/network/firewall/probe_packet.h"

/* Where a packet comes from. */
enum entrance { ENTRANCE_COPY, ENTRANCE_TUNNEL, ENTRANCE_UPLINK, ENTRANCE_PEERS, ENTRANCE_HOST };

struct injector { /* All zeros are a closed one. */
    bool open;
    int device_fd, raw_fd;
    uint32_t index, block;
    uint32_t leads[ENTRANCE_HOST]; /* the interface to which each filter leads; 0: there is no such filter */
};

/* No copy gets these two addresses of a block. Both are routed to the device. */
uint32_t injector_copy(uint32_t block);
uint32_t injector_neighbour(uint32_t block);

/* Makes or repairs the device. Both return 0 or an errno. */
int injector_follow(struct injector *in, int fd, const char *tag, uint32_t block);
/* Lets an entrance between ENTRANCE_COPY and ENTRANCE_HOST lead to that interface. */
int injector_lead(struct injector *in, int fd, enum entrance entrance, uint32_t index);
void injector_send(const struct injector *in, enum entrance entrance, struct probe_packet packet, const char *tag);
void injector_close(struct injector *in);

struct route_found {
    uint32_t index, source; /* 0: the address is not reached by an interface */
    bool local;             /* This machine has the address. */
};

struct route_found route_toward(int fd, uint32_t address);

#endif
