/* SPDX-License-Identifier: Apache-2.0
 * Decides whether an agent runs on a master's host. The proxy on every host runs there by default. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_MASTER_HOST_H
#define CONCLAVE_SCHEDULER_AGENTS_MASTER_HOST_H

#include "scheduler/agents/private.h"

/* Sets or clears CAPABILITY_ON_MASTER_HOST in the link's capabilities, whatever the agent has sent. */
void link_master_host_update(const struct agents *a, struct agent_link *l, const struct agent *agent);

#endif
