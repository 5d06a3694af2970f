/* SPDX-License-Identifier: Apache-2.0
 * Decides whether an agent runs on a master's host. The proxy on every host runs there by default.
 *
 * A restore drops masters without a decision about their hosts, which usually rejoin. Such a host still counts as a
 * master's until it has rejoined, or the proxy's hosts no longer depend on that. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_MASTER_HOST_H
#define CONCLAVE_SCHEDULER_AGENTS_MASTER_HOST_H

#include <stdbool.h>
#include <stdint.h>

struct agent;
struct agent_link;
struct agents;

/* Call it before a registration, which clears the capabilities in the state. `agent` may be NULL. */
void link_master_host_recall(const struct agents *a, struct agent_link *l, const struct agent *agent);
/* Takes the capabilities of a Hello, and keeps what was recalled. */
void link_capabilities_take(struct agent_link *l, uint64_t capabilities);
/* Sets or clears CAPABILITY_ON_MASTER_HOST in the link's capabilities, whatever the agent has sent. */
void link_master_host_update(const struct agents *a, struct agent_link *l, const struct agent *agent);
bool agent_is_on_former_master_host(const struct agent *agent);

#endif
