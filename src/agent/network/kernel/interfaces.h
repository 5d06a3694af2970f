/* SPDX-License-Identifier: Apache-2.0
 * Interfaces, addresses and routes. `fd` is a socket of NETLINK_ROUTE. Each function returns 0 or an errno, and making
 * what is there already is no error, unless it is an interface.
 *
 * The names of all our interfaces begin with INTERFACE_PREFIX. That of a copy goes on with its agent's tag and its
 * address, as in cnv00000ac00002. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_INTERFACES_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_INTERFACES_H

#include "base/ipv4.h"

#define INTERFACE_PREFIX     "cnv"
#define INTERFACE_TUNNEL     INTERFACE_PREFIX "-tunnel"
#define INTERFACE_NAME_BYTES 16
#define TAG_BYTES            5      /* four hexadecimal digits */
#define TAG_ALONE            "0000" /* of the one agent of a host; agents on loopback addresses have other tags */
#define TUNNEL_VNI           0x636e76
#define TUNNEL_OVERHEAD      50 /* bytes in each packet */

enum tunnel_kind { TUNNEL_NONE, TUNNEL_VXLAN, TUNNEL_WIREGUARD, TUNNEL_USERSPACE /* the TUN device of wireguard-go */ };

struct interface {
    uint32_t index, mtu;
    bool up;
    enum tunnel_kind kind;
    uint32_t tunnel_port, tunnel_host; /* only of TUNNEL_VXLAN */
};

void interface_name(const char *tag, uint32_t address, char ret[INTERFACE_NAME_BYTES]);
int interface_get(int fd, const char *name, struct interface *ret); /* ENODEV: there is none */
int interface_up(int fd, uint32_t index, uint32_t mtu);
int interface_remove(int fd, const char *name);
/* Makes a pair whose other end is `inner` in that network namespace. */
int interface_make_pair(int fd, const char *name, uint32_t address, const char *inner, int namespace_fd);
/* Makes INTERFACE_TUNNEL for this host. `bound`: the host has that address itself, so packets can come from it. */
int interface_make_tunnel(int fd, uint32_t host, bool bound, uint32_t port);
/* Makes it as a device of the kernel's WireGuard instead. */
int interface_make_wireguard(int fd);

int interface_address_add(int fd, uint32_t index, uint32_t address);
int interface_address_remove(int fd, uint32_t index, uint32_t address);
/* `gateway` is 0 for addresses on the link itself. */
int route_add(int fd, struct ipv4_range to, uint32_t gateway, uint32_t index);

/* Sends a block of addresses through the tunnel to that host. `host` is 0 for WireGuard, which knows the hosts
 * itself. */
int tunnel_route_add(int fd, uint32_t index, uint32_t block, uint32_t host);
/* `host` is 0 if another block still leads there. */
void tunnel_route_remove(int fd, uint32_t index, uint32_t block, uint32_t host);

/* Adds or removes a route that discards what is meant for a block. It counts only while the block has no other. */
int blackhole_set(int fd, uint32_t block, bool wanted);

/* Calls `each` for every route of the main table. `index` is ROUTE_TUNNELLED for those of tunnel_route_add,
 * ROUTE_BLACKHOLE for those of blackhole_set, and 0 for others that have no single interface. */
#define ROUTE_TUNNELLED UINT32_MAX
#define ROUTE_BLACKHOLE (UINT32_MAX - 1)
int routes_each(int fd, void (*each)(void *ctx, struct ipv4_range to, uint32_t index), void *ctx);

#endif
