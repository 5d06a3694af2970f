/* SPDX-License-Identifier: Apache-2.0
 * The names that a copy knows: its links, and those of the services on its networks and of their copies. Each may have
 * the network's name behind it. docs/NETWORKS.md lists them. Pure.
 *
 * Where two stacks on one network have a name, the copy's own stack has it. Within a stack, a name that the file gives
 * goes before one that is derived. The names of its own service stand for its own address, because programs listen at
 * them and ask themselves by them before they are healthy. */
#ifndef CONCLAVE_AGENT_NETWORK_NAMES_H
#define CONCLAVE_AGENT_NETWORK_NAMES_H

#include "agent/network/topology.h"

#define NAMES_TASKS      "tasks." /* before the name of a service, it stands for its copies */
#define NAMES_BYTES      (NETWORK_HOST_MAX + 1)
#define NAMES_COPY_LINES 200 /* /etc/hosts has so many copies, and DNS has all */

/* Returns a number that changes when the lines for /etc/hosts may have. */
uint64_t names_version(const struct topology *p, const Conclave__Networks__Attachment *copy);
/* Appends the lines for /etc/hosts. */
void names_print(const struct topology *p, const Conclave__Networks__Attachment *copy, struct buf *ret);
/* Writes the addresses of a name. Returns false if the copy knows no such name. */
bool names_resolve(const struct topology *p, const Conclave__Networks__Attachment *copy, const char *name,
                   uint32_t ret[NETVIEW_COPIES_MAX], size_t *ret_count);
/* Writes the name of an address. Returns false if the copy knows none. */
bool names_reverse(const struct topology *p, const Conclave__Networks__Attachment *copy, uint32_t address,
                   char ret[NAMES_BYTES]);

#endif
