/* SPDX-License-Identifier: Apache-2.0
 * Lets `up` wait for what the cluster's running proxy says about the labels, which the leader finds out with its checks
 * (scheduler/reader/proxy/twins.h). Both functions return 0 with a note if no result arrives in time. */
#ifndef CONCLAVE_CLI_SERVICE_ROUTER_WAIT_H
#define CONCLAVE_CLI_SERVICE_ROUTER_WAIT_H

#include "cli/service/up.h"

/* After the plan: fails if an update of a running site adds a reference that the proxy's own files lack. */
int references_await(struct up *u);
/* After the update, which began at that monotonic time: returns 1 after naming a router that the proxy has rejected. */
int routers_await(struct up *u, uint64_t since_ms);

#endif
