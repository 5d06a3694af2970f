/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/wakeups.h"

#include "scheduler/pool/private.h"

#define TOKENS_MAX    POOL_CYCLE_OFFERS
#define TOKENS_PER_MS (POOL_DECLINING_PER_SECOND / 1000)
#define TOKENS_MIN    100 /* Fewer tokens are not worth a cycle, unless fewer agents wait. */

void machine_wake(struct pool *pool, struct machine *m) {
    machine_invalidate(pool, m);
    if (machine_is_connected(m)) (void)bits_add(&pool->wakeups.woken_agents[WAKE_FREED], m->number);
}

void client_wake(struct pool *pool, const struct client *client, const struct bits *agents) {
    if (client->state > CLIENT_UNRESPONSIVE) return;
    bits_add_all(&pool->wakeups.woken_agents[client->state == CLIENT_ACTIVE ? WAKE_ACTIVE : WAKE_DEFERRED], agents);
}

void client_wake_deferred(struct pool *pool, const struct client *client) {
    client_wake(pool, client, &pool->wakeups.woken_agents[WAKE_DEFERRED]);
}

void wakeups_clear(struct pool *pool) {
    for (unsigned reason = 0; reason < WAKE_REASONS; reason++)
        bits_clear(&pool->wakeups.woken_agents[reason]);
}

void offer_tokens_refill(struct pool *pool, uint64_t passed_ms) {
    pool->wakeups.tokens += (int64_t)(passed_ms < 1000 ? passed_ms : 1000) * TOKENS_PER_MS;
    if (pool->wakeups.tokens > TOKENS_MAX) pool->wakeups.tokens = TOKENS_MAX;
}

static bool deferred_may_run(const struct pool *pool, int64_t tokens) {
    return pool->wakeups.woken_agents[WAKE_DEFERRED].count > 0 &&
           (pool->wakeups.tokens >= tokens ||
            pool->wakeups.tokens >= (int64_t)pool->wakeups.woken_agents[WAKE_DEFERRED].count ||
            clients_count(&pool->clients, CLIENT_DECLINING) == 0);
}

bool wakeups_due(const struct pool *pool) {
    return pool->wakeups.woken_agents[WAKE_FREED].count || pool->wakeups.woken_agents[WAKE_ACTIVE].count ||
           deferred_may_run(pool, TOKENS_MIN);
}

/* A set that is served to its end begins one agent later the next time. In a fixed order, two frameworks would each get
 * the same agents again and again, and fill them with what the other has no use for. */
void wakeups_serve(struct pool *pool, enum wake_reason reason, wakeup_handler serve) {
    struct bits *agents = &pool->wakeups.woken_agents[reason];
    uint64_t *cursor = &pool->wakeups.wake_cursors[reason], first = 0;
    for (; pool->work > 0 && agents->count > 0; pool->work -= WORK_VISIT) {
        if (reason == WAKE_DEFERRED && !deferred_may_run(pool, 1)) return;
        uint64_t number = reason == WAKE_ACTIVE ? role_machines_take(pool, agents) : 0;
        if (!number) number = bits_take(agents, cursor);
        struct machine *m = machine_get(pool, number);
        if (!first) first = number;
        if (agents->count == 0) *cursor = first;
        if (!m || serve(pool, m, reason)) continue;
        (void)bits_add(agents, number);
        *cursor = number - 1;
        return;
    }
}

/* This saves a visit to each of those machines. */
void wakeups_defer(struct pool *pool) {
    if (clients_count(&pool->clients, CLIENT_ACTIVE) > 0) return;
    if (clients_count(&pool->clients, CLIENT_DECLINING) + clients_count(&pool->clients, CLIENT_UNRESPONSIVE) > 0)
        bits_add_all(&pool->wakeups.woken_agents[WAKE_DEFERRED], &pool->wakeups.woken_agents[WAKE_ACTIVE]);
    bits_clear(&pool->wakeups.woken_agents[WAKE_ACTIVE]);
}
