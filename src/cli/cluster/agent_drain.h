/* SPDX-License-Identifier: Apache-2.0
 * What follows after conclave agent drain has given its command (operate.c). */
#ifndef CONCLAVE_CLI_CLUSTER_AGENT_DRAIN_H
#define CONCLAVE_CLI_CLUSTER_AGENT_DRAIN_H

#include "cli/client/options.h"

/* Tells how many tasks still run on the drained agent. With `wait` it returns when none does any more, or with 1 when
 * only copies are left that stay with their volumes. Returns the exit status. */
int agent_drain_follow(const struct options *o, const char *id, bool wait);
/* Warns if no machine is left that takes tasks. `way_back` is the command that gives one back. */
void last_agent_warn(const struct options *o, const char *way_back);

#endif
