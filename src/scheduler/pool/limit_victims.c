/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/limit_victims.h"

#include "scheduler/pool/private.h"

#define CANDIDATES 16 /* So many machines with a possible victim are compared. */

/* The reservation of its slot counts against the limits already, so it is left out. */
uint32_t limits_lack(struct pool *pool, const struct pending_request *request, const struct resources *taken) {
    const struct slot_reservation *reservation =
        demand_of(request) ? slot_reservation_get(pool, demand_of(request)->slot) : NULL;
    struct headroom headroom;
    if (reservation) ledger_add_set_aside(&pool->ledger, reservation->account, &reservation->need.amounts, -1);
    ledger_headroom(&pool->ledger, request->leaf->account, HEADROOM_AFTER_TERMINATING, &headroom);
    if (reservation) ledger_add_set_aside(&pool->ledger, reservation->account, &reservation->need.amounts, 1);
    return headroom_exceeded(&pool->ledger, &headroom, taken);
}

bool limits_need_victims(struct pool *pool, const struct pending_request *request) {
    if (limits_lack(pool, request, &request->need->amounts) == 0) return false;
    preemptibles_suppose(pool, request->leaf->role, true);
    bool helps = limits_lack(pool, request, &request->need->amounts) == 0;
    preemptibles_suppose(pool, request->leaf->role, false);
    return helps;
}

/* Returns the machine's first preemptible task of the role that holds something of those lines, or NULL. */
static struct preemptible *helpful_on(struct pool *pool, const struct machine *m, uint32_t role, uint32_t lines) {
    for (uint32_t i = preemptible_count(&m->preemptibles); i-- > 0; pool->work -= WORK_VISIT) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (b->terminating || b->role != role) continue;
        struct resources taken = task_resources(state_task(pool->view.state, b->task));
        bool helps = headroom_exceeded(&pool->ledger, &(struct headroom){0}, &taken) & lines;
        resources_done(&taken);
        pool->work -= WORK_SUM;
        if (helps) return b;
    }
    return NULL;
}

void limits_preempt(struct pool *pool, const struct pending_request *request, uint64_t *cursor) {
    for (uint32_t lines; (lines = limits_lack(pool, request, &request->need->amounts));) {
        struct preemptible *first = NULL;
        for (uint64_t visits = 0, found = 0;
             visits < preemptible_agents(&pool->preemptibles)->count && found < CANDIDATES; visits++) {
            *cursor = bits_next(preemptible_agents(&pool->preemptibles), *cursor);
            if (!*cursor) *cursor = bits_next(preemptible_agents(&pool->preemptibles), 0);
            struct preemptible *b = helpful_on(pool, machine_get(pool, *cursor), request->leaf->role, lines);
            found += b != NULL;
            if (b && (!first || preemptible_goes_before(b, first))) first = b;
        }
        if (!first) return;
        preemptible_evict(pool, first);
    }
}
