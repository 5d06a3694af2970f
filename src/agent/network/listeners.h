/* SPDX-License-Identifier: Apache-2.0
 * Finds the public ports at which a program of the host listens. Such a port is not published on this machine, because
 * the rules would take the program's clients away. A task counts as such a program only at a port that was allotted. */
#ifndef CONCLAVE_AGENT_NETWORK_LISTENERS_H
#define CONCLAVE_AGENT_NETWORK_LISTENERS_H

#include "agent/network/kernel/sockets.h"
#include "agent/network/tenants.h"

/* Reads a line of /proc/net/tcp or its like: "0: 0100007F:0050 00000000:0000 0A ...". The heading is no such line. */
bool listener_read(const char *line, struct listener *ret);

/* Brings `ports_taken` of the topology up to date. A port stays taken for some seconds after its program has gone, so
 * that it is not published while the program restarts. */
void listeners_look(struct topology *p, const struct tenants *tenants, uint64_t now_ms);

#endif
