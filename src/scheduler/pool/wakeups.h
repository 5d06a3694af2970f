/* SPDX-License-Identifier: Apache-2.0
 * The work queue of the pool: the machines that have to be served, in one set for each reason.
 *
 * A token bucket limits the offers to all declining clients together to POOL_DECLINING_PER_SECOND. A machine that only
 * they could use is deferred until there are tokens. */
#ifndef CONCLAVE_SCHEDULER_POOL_WAKEUPS_H
#define CONCLAVE_SCHEDULER_POOL_WAKEUPS_H

#include "base/bits.h"
#include "scheduler/pool/pool.h"

struct client;
struct machine;

enum wake_reason {
    WAKE_FREED,   /* More may be free on the machine. */
    WAKE_ACTIVE,  /* An active client has not seen it yet. */
    WAKE_DEFERRED /* A declining or unresponsive client has not seen it yet. */
};
#define WAKE_REASONS (WAKE_DEFERRED + 1)

struct wakeups { /* private */
    struct bits woken_agents[WAKE_REASONS];
    uint64_t wake_cursors[WAKE_REASONS];
    int64_t tokens;
};

static inline uint64_t wakeups_count(const struct wakeups *all, enum wake_reason reason) {
    return all->woken_agents[reason].count;
}

static inline bool wakeup_is_pending(const struct wakeups *all, enum wake_reason reason, uint32_t agent) {
    return bits_has(&all->woken_agents[reason], agent);
}

static inline void wakeup_add(struct wakeups *all, enum wake_reason reason, uint32_t agent) {
    (void)bits_add(&all->woken_agents[reason], agent);
}

static inline void wakeup_drop(struct wakeups *all, enum wake_reason reason, uint32_t agent) {
    (void)bits_drop(&all->woken_agents[reason], agent);
}

/* Returns how many offers declining clients may still get. It can be negative. */
static inline int64_t offer_tokens(const struct wakeups *all) {
    return all->tokens;
}

static inline void offer_token_take(struct wakeups *all) {
    all->tokens--;
}

void offer_tokens_refill(struct pool *pool, uint64_t passed_ms);

/* Marks the machine as stale, and has it served. */
void machine_wake(struct pool *pool, struct machine *m);
/* Has these agents served for the client, if it takes offers. */
void client_wake(struct pool *pool, const struct client *client, const struct bits *agents);
/* Does the same with the agents that were deferred. */
void client_wake_deferred(struct pool *pool, const struct client *client);

bool wakeups_due(const struct pool *pool);
/* Returns false if the machine has to be served again in the next cycle. */
typedef bool (*wakeup_handler)(struct pool *pool, struct machine *m, enum wake_reason reason);
/* Serves the machines of one set, as far as the work goes. */
void wakeups_serve(struct pool *pool, enum wake_reason reason, wakeup_handler serve);
/* Defers the machines that were woken for active clients, if no client is active any more. */
void wakeups_defer(struct pool *pool);
void wakeups_clear(struct pool *pool);

#endif
