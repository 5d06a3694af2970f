/* SPDX-License-Identifier: Apache-2.0
 * Finds the hosts and proxies that depend on the CA. Results live in the arena, and are NULL if there are none. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CA_USERS_H
#define CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CA_USERS_H

#include "scheduler/operations/rotation.h"

/* Names the agents and standby masters for which a rotation does not wait, and which it therefore locks out. */
char *ca_hosts_off(const struct master_parts *parts, struct arena *arena);
/* Names the active agents whose files differ from the leader's. */
char *ca_agents_behind(const struct master_parts *parts, struct arena *arena);
/* Names the proxies that poll the masters, and whose own copy of the bundle lacks this CA. */
char *ca_proxies_behind(const struct master_parts *parts, const char *certificate, struct arena *arena);

#endif
