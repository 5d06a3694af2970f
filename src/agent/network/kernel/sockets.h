/* SPDX-License-Identifier: Apache-2.0
 * Asks the kernel for its listening sockets. /proc does not show their marks, and scans the whole connection table. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_SOCKETS_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_SOCKETS_H

#include <stdbool.h>
#include <stdint.h>

struct listener {
    uint32_t address; /* 0: all of IPv4 */
    uint32_t port, state, inode;
    uint32_t mark; /* 0 if unknown */
    bool ipv4;     /* It may get clients of IPv4. */
};

/* Calls `each` for every socket of IPv4 or IPv6 that listens, or that is bound and not connected if `udp`. Returns
 * false if the kernel lacks sock_diag for that protocol. */
bool listeners_list(bool udp, void (*each)(void *ctx, const struct listener *listener), void *ctx);

#endif
