/* SPDX-License-Identifier: Apache-2.0
 * A role's batches may have used up its limit while machines are free. A service of that role then evicts them wherever
 * they run, because a limit is one sum for the whole cluster. */
#include "scheduler/pool/private.h"

#define CANDIDATES 16 /* machines with a borrower that would help */

/* The room of its slot counts against the limits already. */
uint32_t limits_lack(struct pool *pool, const struct wish *wish, const struct resources *taken) {
    const struct room *room = demand_of(wish) ? slab_get(&pool->rooms, demand_of(wish)->room) : NULL;
    struct allowance allowance;
    if (room) ledger_keep(&pool->ledger, room->account, &room->need.amounts, -1);
    ledger_allowance(&pool->ledger, wish->leaf->account, ASKING_SOON, &allowance);
    if (room) ledger_keep(&pool->ledger, room->account, &room->need.amounts, 1);
    return allowance_passed(&pool->ledger, &allowance, taken);
}

bool limits_need_victims(struct pool *pool, const struct wish *wish) {
    if (limits_lack(pool, wish, &wish->need->amounts) == 0) return false;
    borrowers_suppose(pool, wish->leaf->role, true);
    bool helps = limits_lack(pool, wish, &wish->need->amounts) == 0;
    borrowers_suppose(pool, wish->leaf->role, false);
    return helps;
}

/* Returns the machine's first borrower of the role that holds something of those lines, or NULL. */
static struct borrower *helpful_on(struct pool *pool, const struct machine *m, uint32_t role, uint32_t lines) {
    for (uint32_t i = m->borrower_count; i-- > 0; pool->work -= WORK_LOOK) {
        struct borrower *b = &m->borrowers[i];
        if (b->leaving || b->role != role) continue;
        struct resources taken = task_resources(state_task(pool->view.state, b->task));
        bool helps = allowance_passed(&pool->ledger, &(struct allowance){0}, &taken) & lines;
        resources_done(&taken);
        pool->work -= WORK_SUM;
        if (helps) return b;
    }
    return NULL;
}

void limits_relieve(struct pool *pool, struct wish *wish) {
    for (uint32_t lines; (lines = limits_lack(pool, wish, &wish->need->amounts));) {
        struct borrower *first = NULL;
        for (uint64_t looks = 0, found = 0; looks < pool->borrowed.count && found < CANDIDATES; looks++) {
            wish->cursor = bits_next(&pool->borrowed, wish->cursor);
            if (!wish->cursor) wish->cursor = bits_next(&pool->borrowed, 0);
            struct borrower *b = helpful_on(pool, machine_get(pool, wish->cursor), wish->leaf->role, lines);
            found += b != NULL;
            if (b && (!first || borrower_goes_before(b, first))) first = b;
        }
        if (!first) return;
        borrower_evict(pool, first);
    }
}
