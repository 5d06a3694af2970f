/* SPDX-License-Identifier: Apache-2.0
 * Makes 127.0.0.11 the name server of a copy, as it is in Docker. The copy's own network translates port 53 of that
 * address to its gateway, so nothing listens there, and the copy may run a name server of its own. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_RESOLVER_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_RESOLVER_H

#include <stdint.h>

#define RESOLVER_TEXT "127.0.0.11"

/* The sockets are of NETLINK_ROUTE and NETLINK_NETFILTER, in the network of the copy that has this address. It may be
 * repeated. Returns 0 or an errno. */
int resolver_redirect(int routes_fd, int firewall_fd, uint32_t address, uint32_t gateway);

#endif
