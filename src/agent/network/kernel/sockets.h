/* SPDX-License-Identifier: Apache-2.0
 * Asks the kernel for the marks of sockets, which /proc does not show. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_SOCKETS_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_SOCKETS_H

#include <stdbool.h>
#include <stdint.h>

/* Calls `each` for every socket of IPv4 or IPv6 that listens, or that is bound and not connected if `udp`. Returns
 * false if the kernel lacks sock_diag for that protocol. */
bool listeners_marks(bool udp, void (*each)(void *ctx, uint32_t inode, uint32_t mark), void *ctx);

#endif
