/* SPDX-License-Identifier: Apache-2.0
 * Keeps the tunnel device and its routes as the topology wants them, and repairs what others have changed.
 *
 * The device is VXLAN, or WireGuard if the views are encrypted, with the same name and port. There is never both. With
 * encryption each block of a peer also has a blackhole route, so that nothing for it leaves by the host's default route
 * while the device is missing or after the peer has gone. */
#ifndef CONCLAVE_AGENT_NETWORK_TUNNEL_H
#define CONCLAVE_AGENT_NETWORK_TUNNEL_H

#include "agent/network/topology.h"
#include "agent/network/wireguard/device.h"

struct tunnel_means {           /* for WireGuard; all is borrowed */
    const struct key_pair *key; /* NULL: there is none, and `lack` says why */
    const char *lack;
    int meta_fd;
    const struct spawn_groups *groups;
};

struct tunnel {        /* All zeros before the first call. */
    uint32_t index;    /* 0: there is no device */
    uint32_t mtu;      /* of the tunnel, and of new copies; 0: tunnel_survey has not run */
    uint32_t overhead; /* bytes that it adds to a packet */
    enum tunnel_kind kind;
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
    bool guarded;  /* The kernel has the blackhole routes of `routed`. */
    uint32_t port; /* These two are what WireGuard was told last. */
    uint8_t public_key[TUNNEL_KEY_BYTES];
    struct err start_failure; /* of wireguard-go, which is not tried again before start_ms */
    uint64_t start_ms;
    uint64_t told_ms, hastened_ms; /* when WireGuard last got other peers, and last had to repeat handshakes */
};

/* Looks at the host's interfaces and routes. `fd` is a socket of NETLINK_ROUTE. */
void tunnel_survey(struct tunnel *t, int fd, const struct topology *p);
/* Makes what is missing. It is quick if nothing is. An agent on a loopback address gets no device. */
int tunnel_follow(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                  struct err *err);
/* Removes all blackhole routes of ours. */
void tunnel_blackholes_remove(int fd);
/* Forgets all, and leaves the kernel as it is. */
void tunnel_done(struct tunnel *t);

#endif
