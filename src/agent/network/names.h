/* SPDX-License-Identifier: Apache-2.0
 * The names that a copy knows: those of the services on its networks, and its links. Pure.
 *
 * Where two stacks on one network have a name, the copy's own stack has it. The names of its own service stand for its
 * own address, because programs listen at them and ask themselves by them before they are healthy. */
#ifndef CONCLAVE_AGENT_NETWORK_NAMES_H
#define CONCLAVE_AGENT_NETWORK_NAMES_H

#include "agent/network/topology.h"

#define NAMES_TASKS "tasks." /* before the name of a service, it stands for the copies that get clients */

/* Appends the lines for /etc/hosts. */
void names_print(const struct topology *p, const Conclave__Networks__Attachment *copy, struct buf *ret);
/* Writes the addresses of a name. Returns false if the copy knows no such name. */
bool names_resolve(const struct topology *p, const Conclave__Networks__Attachment *copy, const char *name,
                   uint32_t ret[NETVIEW_COPIES_MAX], size_t *ret_count);

#endif
