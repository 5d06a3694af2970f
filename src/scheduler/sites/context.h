/* SPDX-License-Identifier: Apache-2.0
 * What the files of this directory share. All of it belongs to one term. */
#ifndef CONCLAVE_SCHEDULER_SITES_CONTEXT_H
#define CONCLAVE_SCHEDULER_SITES_CONTEXT_H

#include "scheduler/node/parts.h"
#include "scheduler/sites/routers.h"
#include "scheduler/sites/table.h"
#include "scheduler/state/services/services.h"

#define SITES_ARENA_BYTES (64u << 20)

struct proxy_host { /* a machine with a healthy copy of the proxy */
    uint32_t agent;
    uint32_t address; /* at which the leader can expect ports 80 and 443; 0: there is none */
    uint64_t check_due_ms;
    unsigned failed_checks, routeless_checks, blocked_checks; /* in a row */
    struct router_turns router_turns;
    bool is_checking, is_checked, has_responded;
    bool answers_twins; /* in its last check */
};

struct site_context {
    struct master_parts *parts;
    struct leader *lead;
    uint64_t proxy; /* the number of its service; 0: the cluster has none */
    enum proxy_delivery delivery;
    struct proxy_host *hosts;
    size_t host_count;
    struct site_table table;
    struct router_table routers;
    const Conclave__SiteWork__Plan *plan; /* NULL without a proxy */
    const char *role_over_limit;          /* of the plan, or NULL */
    bool awaits_keys;                     /* this new leader may still receive the keys of some certificates */
};

/* Returns NULL if the service has gone since the last tick. */
static inline const struct service *context_proxy(const struct site_context *c) {
    return c->proxy ? state_service(c->lead->state, c->proxy) : NULL;
}

#endif
