/* SPDX-License-Identifier: Apache-2.0
 * Reads the metrics of a copy of the cluster's proxy. They describe the sites of all roles, so Traefik serves them only
 * on the loopback address of its own network namespace (examples/proxy). */
#ifndef CONCLAVE_AGENT_HISTORY_PROXY_SCRAPE_H
#define CONCLAVE_AGENT_HISTORY_PROXY_SCRAPE_H

#include "agent/history/router_counters.h"

/* Blocks for a few seconds at most. `shim_fd` is a process descriptor. On failure, *ret is empty. */
bool proxy_scrape(int shim_fd, struct router_counters *ret);

#endif
