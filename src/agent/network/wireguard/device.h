/* SPDX-License-Identifier: Apache-2.0
 * INTERFACE_TUNNEL as a device of WireGuard. The kernel takes its settings by generic netlink, and wireguard-go as
 * lines of text. Every call waits for its answer. */
#ifndef CONCLAVE_AGENT_NETWORK_WIREGUARD_DEVICE_H
#define CONCLAVE_AGENT_NETWORK_WIREGUARD_DEVICE_H

#include "agent/network/kernel/interfaces.h"
#include "agent/network/wireguard/keyring.h"
#include "agent/network/wireguard/userspace.h"

#define WIREGUARD_OVERHEAD 60 /* bytes in each packet, over IPv4 */

/* Whether the kernel has WireGuard. The first call makes it load the module. */
bool wireguard_in_kernel(void);
/* Returns why this host cannot encrypt, as in "its kernel has no ...", or NULL. */
const char *wireguard_lack(void);
/* Returns 0 if nothing on this host has that UDP port, and otherwise an errno. */
int udp_port_try(uint32_t port);

/* Makes the device. `fd` is a socket of NETLINK_ROUTE, and wireguard-go is to live in those control groups. */
int wireguard_make(int fd, int meta_fd, const struct spawn_groups *groups, struct err *err);

/* A change of the settings: begin, any of the next three, and end. After a failure the further steps do nothing. */
struct wireguard_change { /* private */
    int fd, sys;
    uint16_t family; /* 0: it is wireguard-go */
};

void wireguard_change_begin(struct wireguard_change *c, enum tunnel_kind kind, int meta_fd);
/* Sets the key and the port, and removes all peers. It must come first. */
void wireguard_reset(struct wireguard_change *c, const struct key_pair *key, uint32_t port);
/* Adds a block to a peer, which may be new. Packets for the block go there, and only that peer may send from it. */
void wireguard_block_add(struct wireguard_change *c, const uint8_t key[TUNNEL_KEY_BYTES], uint32_t host, uint32_t port,
                         uint32_t block);
void wireguard_peer_remove(struct wireguard_change *c, const uint8_t key[TUNNEL_KEY_BYTES]);
/* Returns 0 or an errno. A wireguard-go that does not answer is killed, so that its device goes. */
int wireguard_change_end(struct wireguard_change *c);

#endif
