/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/routers.h"

#include <stdlib.h>

#include "base/check.h"

#define TCP_CHECK_MS 600000

static bool has_id(const void *entries, const void *id, uint64_t place) {
    return ((const struct router_entry *)entries)[place - 1].planned->id == *(const uint64_t *)id;
}

/* Counts from 1, and returns 0 for an unknown router. */
static uint64_t place_of(const struct router_table *t, uint64_t id) {
    return map_get(&t->index, id >> 1, has_id, t->entries, &id);
}

static struct router_entry *router_find(const struct router_table *t, uint64_t id) {
    const uint64_t place = place_of(t, id);
    return place ? &t->entries[place - 1] : NULL;
}

const struct router_entry *router_table_find(const struct router_table *t, uint64_t id) {
    return router_find(t, id);
}

bool router_table_fill(struct router_table *t, const Conclave__SiteWork__Plan *plan) {
    const size_t count = plan ? plan->n_routers : 0;
    struct router_table next = {.entries = calloc(count + 1, sizeof *next.entries), .marker = plan ? plan->marker : 0};
    bool has_new = false;
    CHECK(next.entries);
    for (size_t i = 0; i < count; i++) {
        const struct router_entry *known = router_find(t, plan->routers[i]->id);
        if (place_of(&next, plan->routers[i]->id)) continue;
        if (known) next.entries[next.count] = *known;
        next.entries[next.count++].planned = plan->routers[i];
        map_put(&next.index, plan->routers[i]->id >> 1, next.count);
        has_new |= !known;
    }
    router_table_done(t);
    *t = next;
    return has_new;
}

void router_table_done(struct router_table *t) {
    free(t->entries);
    map_done(&t->index);
    *t = (struct router_table){0};
}

bool router_is_rejected(const struct router_entry *router) {
    return (router->planned->rejected || router->failures >= ROUTER_FAILED_CHECKS) && router->planned->serving;
}

bool router_is_undecided(const struct router_entry *router) {
    if (router->planned->rejected) return false;
    return !router->was_chosen || (router->failures && router->failures < ROUTER_FAILED_CHECKS);
}

bool router_table_has_new(const struct router_table *t) {
    for (const struct router_entry *router = t->entries; router < t->entries + t->count; router++)
        if (!router->was_chosen && !router->planned->rejected) return true;
    return false;
}

/* Traefik logs an error for each request that the twin of a TCP router ends, so a working one is checked rarely. */
size_t router_table_choose(struct router_table *t, uint32_t agent, struct router_turns *turns, uint64_t now_ms,
                           const PlannedRouter *ret[ROUTERS_PER_CHECK]) {
    const bool is_tcp_due = now_ms >= turns->tcp_due_ms;
    size_t count = 0;
    for (size_t i = 0; i < t->count && count < ROUTERS_PER_CHECK; i++) {
        struct router_entry *router = &t->entries[(turns->cursor + i) % t->count];
        const bool is_urgent = router_is_undecided(router) && (!router->agent || router->agent == agent);
        const bool is_quiet = router->planned->tcp && router->was_loaded && !router->failures;
        const bool is_due = is_quiet ? is_tcp_due : i < ROUTERS_IN_TURN;
        if (router->planned->rejected || (!is_urgent && !is_due)) continue;
        router->was_chosen = true;
        ret[count++] = router->planned;
    }
    turns->cursor += ROUTERS_IN_TURN;
    if (is_tcp_due) turns->tcp_due_ms = now_ms + TCP_CHECK_MS;
    return count;
}

/* Only the proxy that has rejected a router can end the finding, because the cause may be on its machine. */
bool router_table_take(struct router_table *t, uint32_t agent, const Conclave__SiteWork__Finding *finding,
                       uint64_t now_ms) {
    const bool is_current = finding->n_other_routers && finding->other_routers[0] == t->marker;
    bool awaits = false;
    for (size_t i = 0; i < finding->n_other_routers; i++) {
        struct router_entry *router = router_find(t, finding->other_routers[i]);
        if (router) router->was_loaded = true;
        if (!router || (router->agent && router->agent != agent)) continue;
        router->agent = router->failures = 0;
        router->rejected_ms = 0;
    }
    for (size_t i = 0; i < finding->n_rejected_routers; i++) {
        struct router_entry *router = router_find(t, finding->rejected_routers[i]);
        if (router && is_current) router->rejected_ms = now_ms;
        if (!router || (router->agent && router->agent != agent)) continue;
        router->agent = agent;
        if (router->failures < ROUTER_FAILED_CHECKS) router->failures++;
        awaits |= router_is_undecided(router);
    }
    return awaits;
}

/* The count stays, so that an alert does not end only because its proxy restarts. */
void router_table_forget(struct router_table *t, uint32_t agent) {
    for (struct router_entry *router = t->entries; router < t->entries + t->count; router++)
        if (router->agent == agent) router->agent = 0;
}

void router_table_mark_sites(const struct router_table *t, const Conclave__SiteWork__Plan *plan,
                             struct site_table *sites) {
    for (size_t i = 0; i < sites->count; i++)
        sites->entries[i]->rejected = NULL;
    for (size_t i = 0; plan && i < plan->n_routes; i++) {
        const struct router_entry *router = router_find(t, plan->routes[i]->router);
        struct site_entry *site =
            router && router_is_rejected(router) ? site_table_find(sites, plan->routes[i]->name) : NULL;
        if (!site || site->rejected) continue;
        site->rejected = plan->routes[i];
        site->rejected_router = router->planned->name;
    }
}
