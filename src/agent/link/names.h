/* SPDX-License-Identifier: Apache-2.0
 * Starts the agent's name server, and gives tasks their resolv.conf. */
#ifndef CONCLAVE_AGENT_LINK_NAMES_H
#define CONCLAVE_AGENT_LINK_NAMES_H

#include "agent/host/containment.h"
#include "agent/store/store.h"
#include "agent/dns/dns.h"

/* Returns the server, or NULL if its port is 0 or it cannot listen. With `for_tasks`, the containment is changed so
 * that tasks use the server. What fails is logged, and the agent goes on. */
struct dns *names_open(const struct dns_options *options, bool for_tasks, const struct store *store,
                       struct containment *containment);

#endif
