/* SPDX-License-Identifier: Apache-2.0
 * Copies that wait for a machine. A new demand seeks: it searches the index, and takes what nobody else has wanted. If
 * it fits nowhere it is parked, and is tried only on agents that change, in its leaf's turn. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"

#define TRIAL_LOANS 256   /* offers that are rescinded for the quota of one copy */
#define TRIAL_LOOKS 4096  /* at loans, to find those */
#define YOUNG_MS    60000 /* after which the measured use of a machine knows a copy */

/* ---- demands ---- */

static void await_end(struct demand *d) {
    timer_stop(d->pool, &d->awaits);
    d->awaited_ms = 0;
}

static void seek_set(struct demand *d, bool seeks) {
    struct services_leaf *leaf = d->shape->leaf;
    if (d->batch.gang) {
        if (!seeks) queue_remove(&d->in_surveys);
        if (seeks && queue_empty(&d->in_surveys)) queue_push(&d->pool->gangs.surveys, &d->in_surveys);
        return;
    }
    if (!seeks) ranking_remove(&leaf->seeking, &d->in_seeking);
    if (seeks && leaf->of_batches) ranking_put(&leaf->seeking, &d->in_seeking, d->key);
    queue_remove(&d->in_seekers);
    if (seeks) queue_push(&leaf->seekers, &d->in_seekers);
    if (queue_empty(&leaf->seekers))
        queue_remove(&leaf->in_seeking);
    else if (queue_empty(&leaf->in_seeking))
        queue_push(&d->pool->seeking, &leaf->in_seeking);
}

/* Puts a waiting demand behind all others of its leaf, or takes it out. A pinned one stands only at its machine. */
static void turn_set(struct demand *d, bool waits) {
    struct shape *shape = d->shape;
    queue_remove(&d->on_machine);
    if (waits && d->claim) queue_push(&d->claim->claimants, &d->on_machine);
    if (d->pinned || d->batch.gang) return;
    if (shape->leaf->of_batches) precedence_set(d, waits);
    queue_remove(&d->in_turn);
    if (waits) queue_push(&shape->demands, &d->in_turn);
    if (waits || queue_empty(&shape->demands)) queue_remove(&shape->in_turn);
    if (waits) queue_push(&shape->leaf->shapes, &shape->in_turn);
    leaf_want(&shape->leaf->node, !queue_empty(&shape->leaf->shapes));
}

struct demand *demand_new(struct pool *pool, const struct demand_terms *terms, const struct demand_owner *owner,
                          void *ctx) {
    struct demand *d = pool_alloc(sizeof *d);
    CHECK(terms->claim || !terms->pinned);
    *d = (struct demand){.pool = pool,
                         .shape = shape_use(pool, terms),
                         .owner = owner,
                         .ctx = ctx,
                         .claim = terms->claim ? machine_make(pool, terms->claim) : NULL,
                         .room = terms->room,
                         .service = terms->service,
                         .batch = terms->batch,
                         .packed = terms->packed,
                         .pinned = terms->pinned,
                         .asking = !terms->claim  ? ASKING_NEW
                                   : terms->grows ? ASKING_GROWN
                                                  : ASKING_AGAIN};
    if (d->claim) d->claim->claims++;
    if (d->shape->leaf->of_batches) d->asking = ASKING_BORROW;
    queue_init(&d->in_surveys);
    queue_init(&d->in_contenders);
    wish_init(&d->wish, &d->shape->leaf->node);
    d->wish.need = &d->shape->need;
    d->wish.size = d->shape->size;
    queue_init(&d->in_turn);
    queue_init(&d->in_seekers);
    queue_init(&d->on_machine);
    return d;
}

void demand_free(struct demand *demand) {
    if (!demand) return;
    demand_count(demand, 0);
    if (demand->claim) demand->claim->claims--;
    if (demand->claim) machine_touch(demand->pool, demand->claim);
    shape_release(demand->pool, demand->shape);
    bits_clear(&demand->seen);
    free(demand);
}

void gang_withdraw(struct pool *pool, struct demand *gang) {
    struct gangs *all = &pool->gangs;
    bool first = all->collector == gang || all->contenders.next == &gang->in_contenders;
    berths_trim(pool, &gang->wish, 0);
    queue_remove(&gang->in_contenders);
    if (all->surveyed == gang) all->surveyed = NULL;
    if (all->collector == gang) all->collector = NULL;
    if (first && !all->collector && !queue_empty(&all->contenders))
        seek_set(QUEUE_ENTRY(all->contenders.next, struct demand, in_contenders), true);
}

void demand_count(struct demand *demand, uint32_t count) {
    struct pool *pool = demand->pool;
    bool waited = demand->wish.count > 0;
    bool of_batches = demand->shape->leaf->of_batches;
    if (!of_batches) pool->waiting += (uint64_t)count - demand->wish.count;
    wish_count(pool, &demand->wish, count);
    if (!demand->batch.gang) berths_trim(pool, &demand->wish, count);
    if (waited == (count > 0)) return;
    if (of_batches) pool->batch_demands += (uint64_t)(count > 0) - waited;
    queue_remove(&demand->wish.in_wishing);
    if (demand->batch.gang)
        gang_withdraw(pool, demand);
    else if (count > 0)
        queue_push(&pool->wishing, &demand->wish.in_wishing);
    await_end(demand);
    wish_unwatch(&demand->wish);
    demand->seen_unfit = false;
    turn_set(demand, count > 0);
    seek_set(demand, count > 0);
}

void demand_waited(struct demand *demand, uint64_t ms) {
    demand->wish.since_ms = demand->pool->now_ms > ms ? demand->pool->now_ms - ms : 0;
}

uint32_t demand_berths(const struct demand *demand) {
    return demand->wish.berthed;
}

void demand_retry(struct demand *demand) {
    if (demand->wish.count == 0 || !queue_empty(&demand->in_seekers)) return;
    demand->seen_unfit = false;
    seek_set(demand, true);
}

bool demand_parked(const struct demand *demand) {
    return demand->wish.count > demand->wish.berthed && queue_empty(&demand->in_seekers) &&
           !ranked_is_in(&demand->awaits.due);
}

/* ---- placing ---- */

static void on_awaited(struct pool *pool, struct timer *timer) {
    (void)pool;
    demand_retry(QUEUE_ENTRY(timer, struct demand, awaits));
}

/* Rescinds the machine's offers, but waits a moment for a young one. That is likely to be answered, and its ACCEPT
 * would fail. */
static bool offers_yield(struct pool *pool, struct demand *demand, struct machine *m) {
    uint64_t due_ms = 0;
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next) {
        const struct offer *offer = &QUEUE_ENTRY(q, struct loan, on_machine)->offer;
        if (!offer->accepting) due_ms = offer->made_ms + POOL_PATIENCE_MS;
    }
    if (!demand->awaited_ms) demand->awaited_ms = pool->now_ms;
    if (due_ms > demand->awaited_ms + POOL_PATIENCE_MS) due_ms = demand->awaited_ms + POOL_PATIENCE_MS;
    if (due_ms > pool->now_ms) {
        timer_set(pool, &demand->awaits, due_ms, on_awaited);
        return false;
    }
    book_rescind_machine(pool, m);
    machine_refresh(pool, m);
    return true;
}

/* A batch keeps its place in the order. If it was parked it stays so, because no other machine has changed. */
enum answer demand_grant(struct pool *pool, struct demand *demand, struct machine *m,
                         const struct resources *free_now) {
    bool held = m->holder == &demand->wish, of_batches = demand->shape->leaf->of_batches;
    if (!of_batches || ranked_is_in(&demand->awaits.due)) seek_set(demand, true);
    if (held) hold_release(pool, m);
    if (!held) demand->wish.since_ms = pool->now_ms;
    await_end(demand);
    if (!of_batches) turn_set(demand, true);
    pool->work -= of_batches ? WORK_START : WORK_GRANT;
    bool taken = demand->owner->grant(demand->ctx, machine_agent(pool, m), free_now); /* it may free the demand */
    if (!taken) return ANSWER_LATER;
    m->young = pool->now_ms < m->young_ms ? m->young + 1 : 1;
    m->young_ms = pool->now_ms + YOUNG_MS;
    return ANSWER_YES;
}

static enum answer grant(struct pool *pool, struct demand *demand, struct machine *m) {
    struct resources free_now = {0};
    if (demand->shape->leaf->of_batches && !m->reserved_for) return demand_grant(pool, demand, m, &m->free);
    machine_available(pool, m, demand, false, &free_now);
    enum answer answer = demand_grant(pool, demand, m, &free_now);
    resources_done(&free_now);
    return answer;
}

/* Returns how much the demand lacks, in thousandths of all resources together. */
static ledger_sum demand_lacks(const struct pool *pool, const struct demand *demand) {
    struct allowance allowance;
    ledger_sum sum = 0;
    ledger_allowance(&pool->ledger, demand->wish.leaf->account, demand->asking, &allowance);
    for (uint32_t i = 0; i < pool->ledger.count; i++) {
        int64_t needs = resources_unreserved(&demand->wish.need->amounts, pool->ledger.names[i]);
        if (needs > allowance.milli[i]) sum += needs - allowance.milli[i];
    }
    return sum;
}

/* Rescinds the offers that take up what the demand may have, but only if that is then enough. */
static bool offers_make_way(struct pool *pool, const struct demand *demand) {
    struct loan *chosen[TRIAL_LOANS];
    unsigned count = 0, looks = 0;
    ledger_sum lacks = demand_lacks(pool, demand);
    for (struct ranked *at = ranking_from(&pool->loans, 0);
         at && lacks > 0 && count < TRIAL_LOANS && looks < TRIAL_LOOKS; at = ranked_next(at), looks++) {
        struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        if (loan->offer.accepting || loan_outbids(loan, demand)) continue;
        loan_suppose(pool, loan, true);
        ledger_sum then = demand_lacks(pool, demand);
        if (then < lacks)
            chosen[count++] = loan;
        else
            loan_suppose(pool, loan, false);
        if (then < lacks) lacks = then;
    }
    pool->work -= (int64_t)looks * WORK_LOOK;
    for (unsigned i = 0; i < count; i++)
        loan_suppose(pool, chosen[i], false);
    for (unsigned i = 0; i < count && lacks == 0; i++)
        loan_rescind(pool, chosen[i], false);
    return lacks == 0;
}

/* Whether its role may take a copy. If only offers stand in the way, it waits a moment for their answers. */
static enum answer demand_cleared(struct pool *pool, struct demand *demand) {
    struct choice choice;
    if (wish_is_allowed(pool, &demand->wish, demand->asking)) return ANSWER_YES;
    if (demand->asking != ASKING_NEW || !wish_is_allowed(pool, &demand->wish, ASKING_LATER)) {
        await_end(demand);
        return ANSWER_NO;
    }
    if (!demand->awaited_ms) demand->awaited_ms = pool->now_ms;
    if (pool->now_ms >= demand->awaited_ms + POOL_PATIENCE_MS) {
        if (!packing_choose(pool, demand, NULL, false, &choice)) return ANSWER_LATER;
        if (choice.machine && offers_make_way(pool, demand)) {
            machines_settle(pool);
            if (wish_is_allowed(pool, &demand->wish, demand->asking)) return ANSWER_YES;
        }
        await_end(demand);
        if (!choice.machine && !demand->outbid) return ANSWER_NO;
        demand->awaited_ms = pool->now_ms;
    }
    timer_set(pool, &demand->awaits, demand->awaited_ms + POOL_PATIENCE_MS, on_awaited);
    return ANSWER_NO;
}

enum answer demand_place(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once) {
    struct choice choice;
    enum answer cleared = demand_cleared(pool, demand);
    bool beyond_quota = cleared == ANSWER_NO && leaf_has_reservations(pool, demand->wish.leaf);
    if (cleared == ANSWER_NO && !beyond_quota) seek_set(demand, false);
    if (cleared != ANSWER_YES && !beyond_quota) return cleared;
    demand->beyond_quota = beyond_quota;
    bool searched = packing_choose(pool, demand, seed, at_once, &choice);
    demand->beyond_quota = false;
    if (!searched) return ANSWER_LATER;
    if (beyond_quota) demand->seen_unfit = false;
    if (choice.machine && (!choice.offered || offers_yield(pool, demand, choice.machine)))
        return grant(pool, demand, choice.machine);
    if (!choice.machine && !beyond_quota) await_end(demand);
    if (!choice.machine && demand->outbid)
        timer_set(pool, &demand->awaits, pool->now_ms + POOL_PATIENCE_MS, on_awaited);
    seek_set(demand, false);
    return ANSWER_NO;
}

void demands_seek(struct pool *pool) {
    while (!queue_empty(&pool->seeking) && pool->work > 0) {
        struct services_leaf *poorest = NULL;
        if (pool->ledger.guarantees) machines_settle(pool);
        tree_settle(pool);
        for (struct queue *q = pool->seeking.next; q != &pool->seeking; q = q->next, pool->work -= WORK_LOOK) {
            struct services_leaf *leaf = QUEUE_ENTRY(q, struct services_leaf, in_seeking);
            if (!poorest || leaf_poorer(&leaf->node, &poorest->node)) poorest = leaf;
        }
        CHECK(poorest);
        struct demand *demand = poorest->of_batches
                                    ? RANKED_ENTRY(ranking_from(&poorest->seeking, 0), struct demand, in_seeking)
                                    : QUEUE_ENTRY(poorest->seekers.next, struct demand, in_seekers);
        if (demand_place(pool, demand, NULL, false) != ANSWER_LATER) continue;
        seek_set(demand, true); /* a long search does not hold up the others of its leaf */
        return;
    }
}
