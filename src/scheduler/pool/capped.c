/* SPDX-License-Identifier: Apache-2.0
 * Tries again what a quota has hindered, once its role may take more.
 *
 * A demand simply seeks. A bidder sweeps the open agents until it may take no more, and goes on behind the last one
 * the next time. So an event costs one agent and not all of them, and a choosy framework sees each agent in turn.
 *
 * A refusal of an offer that was cut to a quota counts for the whole agent, because a machine remembers only a few
 * amounts. Such refusals end when the bidder may take more than it refused. */
#include "scheduler/pool/private.h"

#define TOKENS_SHARED 100 /* that are worth a piece of work while agents wait for the sated too */

static bool mark_is_passed(const struct mark *mark, const struct allowance *allowance) {
    for (uint32_t i = 0; mark->lines >> i; i++)
        if (mark->lines >> i & 1 && allowance->milli[i] > mark->milli[i]) return true;
    return false;
}

/* ---- being released ---- */

static void sweep_queue(struct pool *pool, struct bidder *b) {
    queue_remove(&b->in_sweepers);
    queue_push(b->mood == MOOD_HUNGRY ? &pool->sweepers : &pool->sated_sweepers, &b->in_sweepers);
}

static void sweep_begin(struct pool *pool, struct bidder *b) {
    b->hindered.lines = 0;
    leaf_dry(&b->node, false);
    b->sweep_last = b->swept;
    b->sweep_wrapped = false;
    sweep_queue(pool, b);
}

static void bidder_released(struct pool *pool, struct bidder *b) {
    struct allowance allowance;
    ledger_allowance(&pool->ledger, b->node.account, ASKING_NEW, &allowance);
    if (mark_is_passed(&b->refused, &allowance)) filters_lift(pool, b);
    wish_watch(pool, &b->wish, &allowance, b->refused.lines);
    if (bidder_asking(pool, b) == ASKING_BORROW)
        ledger_allowance(&pool->ledger, b->node.account, ASKING_BORROW, &allowance);
    if (mark_is_passed(&b->hindered, &allowance)) sweep_begin(pool, b);
    wish_watch(pool, &b->wish, &allowance, b->hindered.lines);
}

static void released_run(struct pool *pool, struct queue *released) {
    for (; !queue_empty(released) && pool->work > 0; pool->work -= 2 * WORK_LOOK) {
        struct wish *wish = QUEUE_ENTRY(released->next, struct wish, on_account);
        struct bidder *bidder = bidder_of(wish->leaf);
        wish_unwatch(wish);
        if (bidder)
            bidder_released(pool, bidder);
        else
            demand_retry(QUEUE_ENTRY(wish, struct demand, wish));
    }
}

/* ---- sweeps ---- */

static struct machine *sweep_next(struct pool *pool, struct bidder *b) {
    uint64_t number = bits_next(&pool->open, b->swept);
    if (!number && !b->sweep_wrapped) {
        b->sweep_wrapped = true;
        number = bits_next(&pool->open, b->swept = 0);
    }
    return number && !(b->sweep_wrapped && number > b->sweep_last) ? machine_get(pool, number) : NULL;
}

/* The machine is served in the usual order, so whoever comes before the bidder gets it. False: go on later. */
static bool sweep_step(struct pool *pool, struct bidder *b) {
    struct machine *m = b->mood <= MOOD_SILENT && !bidder_is_dry(pool, b) ? sweep_next(pool, b) : NULL;
    if (!m) {
        queue_remove(&b->in_sweepers);
        return true;
    }
    uint32_t number = m->number;
    machine_refresh(pool, m);
    enum answer answer = bidder_takes(pool, b, m, &m->free);
    if (answer == ANSWER_YES && b->mood != MOOD_HUNGRY) { /* it is the next of its line */
        queue_remove(&b->in_line);
        queue_push(b->mood == MOOD_SATED ? pool->sated.next : pool->silent.next, &b->in_line);
    }
    enum line line = b->mood == MOOD_HUNGRY ? LINE_WOKEN : LINE_IDLE;
    if (answer == ANSWER_LATER || (answer == ANSWER_YES && !machine_serve(pool, m, line))) return false;
    b->swept = number;
    sweep_queue(pool, b);
    return true;
}

/* The sated leave half of the tokens to the agents that wait for them. */
static void sweeps_run(struct pool *pool) {
    int64_t floor = pool->idle.count > 0 && pool->tokens > 0 ? pool->tokens / 2 : 0;
    for (; pool->work > 0; pool->work -= WORK_LOOK) {
        bool sated = pool->tokens > floor && !queue_empty(&pool->sated_sweepers);
        struct queue *line = queue_empty(&pool->sweepers) && sated ? &pool->sated_sweepers : &pool->sweepers;
        if (queue_empty(line) || !sweep_step(pool, QUEUE_ENTRY(line->next, struct bidder, in_sweepers))) return;
    }
}

/* ---- one piece of work ---- */

/* Offers that would not be made today are taken back, the oldest first. */
static void quotas_changed(struct pool *pool) {
    accounts_renew(pool);
    tree_touch_all(pool);
    for (struct queue *q = pool->nodes.next; q != &pool->nodes; q = q->next) {
        struct bidder *b = bidder_of(QUEUE_ENTRY(q, struct node, in_all));
        if (b && b->refused.lines) filters_lift(pool, b); /* the marks count the lines of the old ledger */
        if (b && b->hindered.lines) sweep_begin(pool, b);
        if (b) b->declined.lines = 0;
    }
    for (struct ranked *at = ranking_from(&pool->loans, 0), *next; at && pool->ledger.count; at = next) {
        struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        struct machine *m = loan->machine;
        next = ranked_next(at);
        loan->capped = 0;
        if (loan->offer.accepting || loan_is_allowed(pool, loan)) continue;
        loan_rescind(pool, loan, false);
        machine_refresh(pool, m);
    }
}

bool capped_eased(const struct pool *pool) {
    return accounts_are_stale(pool) || !queue_empty(&pool->released) || !queue_empty(&pool->decliners) ||
           spare_has_grown(pool);
}

bool capped_due(const struct pool *pool) {
    return capped_eased(pool) || !queue_empty(&pool->sweepers) ||
           (!queue_empty(&pool->sated_sweepers) && pool->tokens >= (pool->idle.count > 0 ? TOKENS_SHARED : 1));
}

void capped_begin(struct pool *pool) {
    if (accounts_are_stale(pool)) quotas_changed(pool);
    released_run(pool, &pool->decliners);
    sweeps_run(pool);
}

void capped_release(struct pool *pool) {
    if (spare_has_grown(pool)) spare_release(pool);
    released_run(pool, &pool->released);
}
