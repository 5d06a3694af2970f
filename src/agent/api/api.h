/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/api answers the requests of the agent's HTTP server. api.c has the routes, and checks who asks:
 *
 *   operator  POST /api/v1, which leads to nested.c for the calls that look inside a container
 *   executor  POST /api/v1/executor, behind a rate limit (pace.h)
 *   legacy    the old addresses of Mesos, such as /state
 *   listings  writes the answers that list containers (inventory.h) on another thread
 *   files     the files of sandboxes, and when their output arrived (times.h)
 *   prune     PRUNE_IMAGES
 *   metrics   figures for Prometheus, and under the keys of Mesos
 *   usage_history  queries of agent/history
 *
 * The caller owns the server, because it must hold the address before any other part opens. */
#ifndef CONCLAVE_AGENT_API_API_H
#define CONCLAVE_AGENT_API_API_H

#include <uv.h>

#include "agent/engine/engine.h"
#include "agent/link/hello.h"
#include "agent/link/master_link.h"
#include "agent/link/permits.h"
#include "agent/volumes/volumes.h"
#include "agent/dns/dns.h"
#include "net/http.h"

struct agent_api; /* opaque */

struct agent_api_options { /* All pointers are borrowed. */
    uv_loop_t *loop;
    /* The parts that requests act on. */
    struct engine *engine;
    struct volumes *volumes;
    struct images *images; /* NULL: it keeps none */
    const struct fabric *fabric;
    struct master_link *masters;
    struct permits *permits; /* NULL allows every request. */
    /* What answers only show. */
    const struct agent_profile *profile;
    const struct store *store;
    const struct tasks_scope *scope;
    const struct resources *resources; /* All that the configuration gives to the agent, whether offered or not. */
    const struct dns *dns;             /* NULL if the name server is off. */
    struct tls *tls;                   /* NULL if the links are plain. */
    uint64_t started_wall_ms;
    uint64_t kept_age_s, fetch_cache_bytes;
    /* Its part of the descriptors. */
    unsigned connections_max; /* How many connections the server takes. */
    unsigned lines_max;       /* How many of their calls may be connected to switchboards (nested_line.h). */
};

/* Returns NULL without memory. */
struct agent_api *agent_api_open(const struct agent_api_options *options);
/* Answers what waits, and every later request, with 503. Run the loop until idle, and then call agent_api_free,
 * which takes NULL. */
void agent_api_close(struct agent_api *a);
void agent_api_free(struct agent_api *a);

void agent_api_handle(struct agent_api *a, const struct http_request *request);
/* Names the HTTP servers of the masters, as HOST:PORT. Their pages may send requests here. */
void agent_api_masters_set(struct agent_api *a, char *const *masters, size_t n);

#endif
