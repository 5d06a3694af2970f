/* SPDX-License-Identifier: Apache-2.0
 * wireguard-go, as a process that outlives the agent. It ends when its device is removed, and the device goes when it
 * ends, so the device is all that an agent has to watch.
 *
 * The program always listens in /var/run/wireguard, which network namespaces share. So it gets a mount namespace in
 * which that is the directory meta/wireguard-go of the agent. */
#ifndef CONCLAVE_AGENT_NETWORK_WIREGUARD_USERSPACE_H
#define CONCLAVE_AGENT_NETWORK_WIREGUARD_USERSPACE_H

#include "agent/host/spawn.h"

/* Returns what the host lacks to run it, or NULL. */
const char *userspace_lack(void);
/* Starts it for INTERFACE_TUNNEL in these control groups, and waits until it takes settings. */
int userspace_start(int meta_fd, const struct spawn_groups *groups, struct err *err);
/* Returns a connection for its settings, on which no call waits for more than a few seconds; or -1 with errno. */
int userspace_connect(int meta_fd);
/* Kills the process at the other end of such a connection. */
void userspace_kill(int fd);

#endif
