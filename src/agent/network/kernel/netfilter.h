/* SPDX-License-Identifier: Apache-2.0
 * Looks at the host's firewall, and ends tracked connections. `fd` is a socket of NETLINK_NETFILTER. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_NETFILTER_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_NETFILTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FIREWALL_NAME_BYTES 64

/* Returns a number that changes with every change of any table. */
uint32_t firewall_generation(int fd);
/* Returns a number that tells this table of the family ip from all others that had its name. 0: there is none, or this
 * chain of it has no rule. */
uint64_t firewall_table(int fd, const char *table, const char *chain);
/* Finds a table that drops forwarded packets by its policy, and has no rule that names our interfaces. */
bool firewall_drops_forwarded(int fd, char ret_table[FIREWALL_NAME_BYTES]);

/* Ends the UDP flows and the unanswered TCP connections that were translated to one of these addresses, which ascend.
 * Their next packet then chooses anew. Returns how many there were. */
size_t flows_end(int fd, const uint32_t *addresses, size_t count);

#endif
