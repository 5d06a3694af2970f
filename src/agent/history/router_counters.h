/* SPDX-License-Identifier: Apache-2.0
 * The request counters of Traefik's routers, from its metrics in Prometheus's text format. Pure.
 *
 * Traefik's counters for services would count each attempt of a retried request, and would miss responses from
 * middlewares. Those for routers count what the visitor has seen. */
#ifndef CONCLAVE_AGENT_HISTORY_ROUTER_COUNTERS_H
#define CONCLAVE_AGENT_HISTORY_ROUTER_COUNTERS_H

#include "agent/history/record.h"
#include "base/map.h"

#define ROUTER_NAME_BYTES 256

struct router_counter {
    char name[ROUTER_NAME_BYTES]; /* SERVICE:ROUTER@PROVIDER */
    /* private */
    double requests, errors, seconds, within[USAGE_BOUNDS];
    unsigned bounds_seen;
};

struct router_counters { /* All zeros are an empty one. */
    struct router_counter *items;
    size_t count;
    struct map index; /* private */
};

void router_counters_done(struct router_counters *counters);
/* Takes one line, without its newline. Other metrics, malformed lines and Conclave's own routers are ignored. So are
 * WebSockets and event streams, whose duration is not a latency. */
void router_counters_add_line(struct router_counters *counters, const char *line);
/* Sets the request metrics of `ret` to what the router has gained since `before`. */
void router_counter_gain(const struct router_counter *now, const struct router_counters *before,
                         struct history_sample *ret);

#endif
