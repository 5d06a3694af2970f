/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/names keeps the names of tasks resolving while their agent is away.
 *
 * Some resolvers ask all servers of resolv.conf at once (musl) or in turns, and believe the first NXDOMAIN. So the file
 * may name only servers that agree, which the host's own do not. The relay is the second server of tasks: a process
 * beside the shims that passes services' names on to the agent, and other names to the host's servers. It lives as long
 * as the agent or any shim does, and keeps nothing.
 *
 * A container with a network of its own cannot reach the host's loopback. At its preparer's request
 * (agent/common/preparer.h) the relay listens on the loopback of that network too, until the shim ends. */
#ifndef CONCLAVE_AGENT_NAMES_RELAY_H
#define CONCLAVE_AGENT_NAMES_RELAY_H

#include <sys/types.h>

#define RELAY_COMMAND     "dns-relay"
#define RELAY_LOCK        "relay.lock" /* in meta/ */
#define RELAY_ADDRESS_MAX 16

enum relay_lock { RELAY_LOCK_RELAY, RELAY_LOCK_AGENT }; /* each holds this byte of RELAY_LOCK while it lives */

/* Writes the relay's address. It follows from the work directory's uuid, so that all agents of a host have their own,
 * and a running task keeps its server across a change of --dns-listen. */
void relay_address(const char *uuid_text, char ret[RELAY_ADDRESS_MAX]);
/* Returns 0, or -1 with errno. */
int relay_lock_take(int fd, enum relay_lock which);
/* Returns the other process that holds the lock, or 0. */
pid_t relay_lock_holder(int fd, enum relay_lock which);

/* `conclave dns-relay --dir WORK` */
int relay_main(int argc, char **argv);

#endif
