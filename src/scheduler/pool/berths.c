/* SPDX-License-Identifier: Apache-2.0
 * A berth promises a wish some room on a machine before that is free. What ends there is kept for it, and it counts for
 * the role's limit and guarantee from the start. So nobody takes what a victim leaves, and nothing is claimed twice.
 *
 * Unlike a hold, it keeps no more than it needs, and a machine may have many. So all victims have their grace period at
 * the same time. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "wire/resources_many.h"
#include "wire/resources_reserved.h"

struct berth *berth_make(struct pool *pool, struct wish *wish, struct machine *m, const struct resources_need *each,
                         uint32_t tasks) {
    struct berth *berth = pool_alloc(sizeof *berth);
    *berth = (struct berth){.wish = wish, .machine = m, .tasks = tasks};
    for (uint32_t i = 0; i < tasks; i++)
        CHECK(resources_need_add(&berth->need, each) == 0); /* the machine has that much */
    queue_push(&m->berths, &berth->on_machine);
    queue_push(&wish->berths, &berth->of_wish);
    queue_push(&pool->berths, &berth->in_all);
    (void)bits_add(&pool->contested, m->number);
    m->berthed += tasks;
    wish->berthed += tasks;
    pool->berth_count++;
    berth_charge(&pool->ledger, wish->leaf->account, berth, 1);
    machine_wake(pool, m);
    return berth;
}

void berth_release(struct pool *pool, struct berth *berth) {
    struct machine *m = berth->machine;
    berth_charge(&pool->ledger, berth->wish->leaf->account, berth, -1);
    account_eased(pool, berth->wish->leaf->account);
    queue_remove(&berth->on_machine);
    queue_remove(&berth->of_wish);
    queue_remove(&berth->in_all);
    m->berthed -= berth->tasks;
    berth->wish->berthed -= berth->tasks;
    pool->berth_count--;
    if (berth->evicts && m->borrower_count > 0) (void)bits_add(&pool->vacated, m->number);
    timer_stop(pool, &berth->review);
    machine_wake(pool, m);
    resources_need_done(&berth->need);
    free(berth);
}

void berths_trim(struct pool *pool, struct wish *wish, uint32_t tasks) {
    for (struct queue *q = wish->berths.prev, *before; wish->berthed > tasks; q = before) {
        before = q->prev;
        berth_release(pool, QUEUE_ENTRY(q, struct berth, of_wish));
    }
}

void berths_suppose(struct pool *pool, const struct wish *wish, bool ended) {
    for (const struct queue *q = wish->berths.next; q != &wish->berths; q = q->next)
        berth_charge(&pool->ledger, wish->leaf->account, QUEUE_ENTRY(q, struct berth, of_wish), ended ? -1 : 1);
}

/* Until all of it is there, nobody knows which part will be reserved. So it keeps both. */
static void berth_subtract(const struct pool *pool, const struct berth *berth, struct resources *from) {
    struct resources own = {0}, kept;
    bool reserved = resources_have_reserved(from);
    if (!reserved && resources_need_is_plain(&berth->need)) {
        resources_remain(from, &berth->need.amounts);
        return;
    }
    resources_copy(&own, from);
    resources_keep_for(&own, leaf_role(pool, berth->wish->leaf));
    bool whole = resources_need_take(&berth->need, &own, &kept);
    resources_remain(from, whole ? &kept : &berth->need.amounts);
    for (uint32_t i = 0; reserved && !whole && i < resources_count(&own); i++) {
        const struct resources_part part = resources_part(&own, i);
        if (part.role && resources_amount(&berth->need.amounts, part.name)) resources_remain(from, &part.alone);
    }
    resources_done(&own);
    resources_done(&kept);
}

/* The room of a slot keeps the same resources as its berth on that machine. */
static bool is_in_room(const struct pool *pool, const struct berth *berth) {
    const struct demand *demand = demand_of(berth->wish);
    const struct room *room = demand && demand->room ? slab_get(&pool->rooms, demand->room) : NULL;
    return room && room->machine == berth->machine && resources_contains(&room->need.amounts, &berth->need.amounts);
}

static bool berth_counts(const struct pool *pool, const struct berth *berth, const struct outlook *outlook) {
    if (berth == outlook->berth || is_in_room(pool, berth)) return false;
    if (outlook->berths == BERTHS_UNYIELDING) return !berth->yields;
    return berth->evicts || outlook->berths != BERTHS_EVICTING;
}

void berths_subtract(const struct pool *pool, const struct machine *m, const struct outlook *outlook,
                     struct resources *from) {
    for (const struct queue *q = m->berths.next; outlook->berths != BERTHS_NONE && q != &m->berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, on_machine);
        if (berth == outlook->berth && outlook->berths == BERTHS_BEFORE) return;
        if (berth_counts(pool, berth, outlook)) berth_subtract(pool, berth, from);
    }
}
