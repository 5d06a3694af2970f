/* SPDX-License-Identifier: Apache-2.0
 * Records which routers the proxies have rejected, from the responses of their twins (reader/proxy/twins.h). Pure. */
#ifndef CONCLAVE_SCHEDULER_SITES_ROUTERS_H
#define CONCLAVE_SCHEDULER_SITES_ROUTERS_H

#include "scheduler/sites/table.h"

#define ROUTER_FAILED_CHECKS 3   /* in a row; they take longer than a polling proxy needs to load a new router */
#define ROUTERS_IN_TURN      100 /* in one check of a proxy */
#define ROUTERS_PER_CHECK    500 /* including those that are new, or whose rejection is not confirmed yet */

typedef Conclave__SiteWork__Plan__Router PlannedRouter;

struct router_entry {
    const PlannedRouter *planned;
    uint32_t agent;       /* whose proxy has rejected it, or 0 */
    unsigned failures;    /* consecutive checks of that proxy */
    uint64_t rejected_ms; /* when a proxy that had loaded the plan last lacked it, or 0 */
    bool was_chosen, was_loaded;
};

struct router_table { /* begins as all zeros */
    struct router_entry *entries;
    size_t count;
    uint64_t marker;  /* of the plan */
    struct map index; /* private */
};

struct router_turns { /* of one proxy; begins as all zeros */
    size_t cursor;
    uint64_t tcp_due_ms;
};

/* Borrows the plan, which may be NULL, until the next call. Returns whether it has a new router. */
bool router_table_fill(struct router_table *t, const Conclave__SiteWork__Plan *plan);
void router_table_done(struct router_table *t);

const struct router_entry *router_table_find(const struct router_table *t, uint64_t id); /* or NULL */

/* Whether a router has not been part of any check yet. */
bool router_table_has_new(const struct router_table *t);
/* Chooses the routers for the next check of an agent's proxy, and returns their number. */
size_t router_table_choose(struct router_table *t, uint32_t agent, struct router_turns *turns, uint64_t now_ms,
                           const PlannedRouter *ret[ROUTERS_PER_CHECK]);
/* Returns whether a rejection awaits its confirmation. */
bool router_table_take(struct router_table *t, uint32_t agent, const Conclave__SiteWork__Finding *finding,
                       uint64_t now_ms);
/* Call it when an agent no longer runs a proxy. */
void router_table_forget(struct router_table *t, uint32_t agent);

/* A service without a healthy copy has an alert of its own, so its routers do not count. */
bool router_is_rejected(const struct router_entry *router);
bool router_is_undecided(const struct router_entry *router);
/* Sets `rejected` of each site. Both tables must have been filled from this plan. */
void router_table_mark_sites(const struct router_table *t, const Conclave__SiteWork__Plan *plan,
                             struct site_table *sites);

#endif
