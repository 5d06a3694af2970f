/* SPDX-License-Identifier: Apache-2.0
 * Filters keep an agent from a bidder, as long as no more is free there than the filter says.
 *
 * A refusal is two bits, so that every framework can refuse every agent. The bidder has a set of agents for each of a
 * few times of expiry, and the machine has a set of bidders for each of a few amounts. It holds while both bits are
 * set. So REVIVE and expiry drop a set, and visit no machine. What does not fit is forgotten, and is offered early.
 *
 * A failure follows an ACCEPT that launched nothing. The same resources come again after 1 s, then after 2, 4 and 5 s,
 * because each attempt costs an entry of the log. A launch ends that filter, but neither REVIVE nor a new stream. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

#define BATCHES_MAX    16
#define BATCH_SLACK    8     /* a refusal may last longer by one part in so many, to share a batch with later ones */
#define FAILURES_MAX   64    /* on one machine */
#define FAILED_KEPT_MS 60000 /* a failure this long after the last one counts as the first */

static const uint64_t failed_ms[] = {1000, 2000, 4000, 5000}; /* 1 s is how often a Mesos master offers */
#define FAILED_STEPS (sizeof failed_ms / sizeof *failed_ms)

struct refusal_batch { /* the refusals of one bidder that end together */
    struct timer end;
    struct bidder *bidder;
    struct bits agents;
    uint64_t latest_ms; /* to which its end may be put off */
    struct queue of_bidder;
};

struct failure {
    struct timer end; /* of the filter, and then of the memory of it */
    struct machine *machine;
    uint32_t framework, role, count;
    uint64_t until_ms;
    struct resources resources;
    struct queue on_machine;
};

/* ---- the bidder's half of a refusal ---- */

static void batch_end(struct pool *pool, struct timer *timer) {
    struct refusal_batch *batch = QUEUE_ENTRY(timer, struct refusal_batch, end);
    bidder_wake(pool, batch->bidder, &batch->agents);
    timer_stop(pool, &batch->end);
    queue_remove(&batch->of_bidder);
    bits_clear(&batch->agents);
    free(batch);
}

static struct refusal_batch *batch_with(const struct bidder *bidder, uint32_t agent) {
    for (const struct queue *q = bidder->batches.prev; q != &bidder->batches; q = q->prev)
        if (bits_has(&QUEUE_ENTRY(q, struct refusal_batch, of_bidder)->agents, agent))
            return QUEUE_ENTRY(q, struct refusal_batch, of_bidder);
    return NULL;
}

static struct refusal_batch *batch_for(struct pool *pool, struct bidder *bidder, uint64_t refuse_ms) {
    uint64_t until_ms = time_add(pool->now_ms, refuse_ms), slack_ms = refuse_ms / BATCH_SLACK;
    struct refusal_batch *soonest = NULL;
    unsigned count = 0;
    for (struct queue *q = bidder->batches.next; q != &bidder->batches; q = q->next, count++) {
        struct refusal_batch *batch = QUEUE_ENTRY(q, struct refusal_batch, of_bidder);
        if (!soonest || batch->end.due.key < soonest->end.due.key) soonest = batch;
        if (until_ms > batch->latest_ms || batch->end.due.key > time_add(until_ms, slack_ms)) continue;
        if (until_ms > batch->end.due.key) timer_set(pool, &batch->end, until_ms, batch_end);
        if (time_add(until_ms, slack_ms) < batch->latest_ms) batch->latest_ms = time_add(until_ms, slack_ms);
        return batch;
    }
    if (count == BATCHES_MAX) batch_end(pool, &soonest->end);
    struct refusal_batch *made = pool_alloc(sizeof *made);
    made->bidder = bidder;
    made->latest_ms = time_add(until_ms, slack_ms);
    queue_push(&bidder->batches, &made->of_bidder);
    timer_set(pool, &made->end, until_ms, batch_end);
    return made;
}

void filters_revive(struct pool *pool, struct bidder *bidder) {
    bits_clear(&bidder->refused_capped);
    bidder->refused.lines = 0;
    for (struct queue *q = bidder->batches.next, *next; q != &bidder->batches; q = next) {
        next = q->next;
        batch_end(pool, &QUEUE_ENTRY(q, struct refusal_batch, of_bidder)->end);
    }
}

uint64_t filters_count(const struct bidder *bidder) {
    uint64_t count = 0;
    for (const struct queue *q = bidder->batches.next; q != &bidder->batches; q = q->next)
        count += QUEUE_ENTRY(q, struct refusal_batch, of_bidder)->agents.count;
    return count;
}

/* ---- the machine's half ---- */

static void row_drop(struct machine *m, struct refusal_row *row) {
    resources_done(&row->amount);
    bits_clear(&row->bidders);
    *row = m->rows[--m->row_count];
}

static struct refusal_row *row_with(const struct machine *m, const struct bidder *bidder) {
    for (uint32_t i = 0; i < m->row_count; i++)
        if (bits_has(&m->rows[i].bidders, bidder->id)) return &m->rows[i];
    return NULL;
}

/* If all rows are taken, the one with the fewest bidders goes, and of those the one that ends first. Each role with a
 * reservation refuses another amount. Without a row for each, they would push each other out and be asked for ever. */
static struct refusal_row *row_for(const struct pool *pool, struct machine *m, const struct resources *amount) {
    struct refusal_row *least = NULL;
    for (uint32_t i = 0; i < m->row_count; i++) {
        struct refusal_row *row = &m->rows[i];
        if (resources_equal(&row->amount, amount)) return row;
        if (!least || row->bidders.count < least->bidders.count ||
            (row->bidders.count == least->bidders.count && row->until_ms < least->until_ms))
            least = row;
    }
    const struct agent *agent = machine_agent(pool, m);
    if (least && m->row_count >= REFUSAL_ROWS + (agent ? resources_count(&agent->stock) : 0)) row_drop(m, least);
    if (m->row_count % REFUSAL_ROWS == 0) m->rows = realloc(m->rows, (m->row_count + REFUSAL_ROWS) * sizeof *m->rows);
    CHECK(m->rows);
    struct refusal_row *made = &m->rows[m->row_count++];
    *made = (struct refusal_row){0};
    resources_copy(&made->amount, amount);
    return made;
}

void filter_refuse(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *refused,
                   uint64_t refuse_ms) {
    if (refuse_ms == 0 || !resources_worth_offering(refused)) return;
    (void)bits_drop(&bidder->refused_capped, m->number);
    struct refusal_row *row = row_with(m, bidder);
    struct refusal_batch *batch = batch_with(bidder, m->number);
    if (row && batch && batch->end.due.key > time_add(pool->now_ms, refuse_ms) &&
        resources_contains(&row->amount, refused))
        return; /* a longer refusal of more resources stays */
    if (batch) (void)bits_drop(&batch->agents, m->number);
    if (row) (void)bits_drop(&row->bidders, bidder->id);
    batch = batch_for(pool, bidder, refuse_ms);
    row = row_for(pool, m, refused);
    (void)bits_add(&batch->agents, m->number);
    (void)bits_add(&row->bidders, bidder->id);
    if (row->until_ms < batch->latest_ms) row->until_ms = batch->latest_ms;
    machine_wake(pool, m);
}

/* To refuse what is revocable is not to refuse the same when it is firm. */
static void firm_await(const struct pool *pool, struct bidder *bidder, const struct resources *refused) {
    struct allowance firm;
    ledger_allowance(&pool->ledger, bidder->node.account, ASKING_NEW, &firm);
    uint32_t lines = allowance_passed(&pool->ledger, &firm, refused) & firm.by_others;
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) mark_lower(&bidder->refused, i, firm.milli[i]);
}

void filter_refuse_capped(struct pool *pool, const struct loan *loan, const struct resources *refused,
                          uint64_t refuse_ms) {
    struct bidder *bidder = bidder_of(loan->leaf);
    const struct agent *agent = machine_agent(pool, loan->machine);
    struct resources whole = {0};
    if (refuse_ms == 0 || !agent || !resources_worth_offering(refused)) return;
    agent_free_resources(agent, &whole);
    reserved_replace(&whole, refused); /* what it has just reserved is not refused */
    filter_refuse(pool, bidder, loan->machine, &whole, refuse_ms);
    resources_done(&whole);
    (void)bits_add(&bidder->refused_capped, agent->number);
    for (uint32_t i = 0; loan->capped >> i; i++)
        if (loan->capped >> i & 1)
            mark_lower(&bidder->refused, i, resources_unreserved(refused, pool->ledger.names[i]));
    if (loan->offer.revocable) firm_await(pool, bidder, refused);
    queue_remove(&bidder->wish.on_account);
    queue_push(&pool->released, &bidder->wish.on_account); /* so that it begins to watch */
}

void filters_lift(struct pool *pool, struct bidder *bidder) {
    for (uint64_t agent = 0; (agent = bits_next(&bidder->refused_capped, agent)); pool->work -= WORK_LOOK) {
        struct refusal_batch *batch = batch_with(bidder, (uint32_t)agent);
        if (batch) (void)bits_drop(&batch->agents, agent);
    }
    bidder_wake(pool, bidder, &bidder->refused_capped);
    bits_clear(&bidder->refused_capped);
    bidder->refused.lines = 0;
}

void filters_refresh(const struct pool *pool, struct machine *m) {
    for (uint32_t i = m->row_count; i-- > 0;) {
        struct refusal_row *row = &m->rows[i];
        if (row->until_ms < pool->now_ms || row->bidders.count == 0)
            row_drop(m, row);
        else
            row->covers = m->open && resources_contains(&row->amount, &m->free);
    }
}

/* ---- failures ---- */

static void failure_free(struct pool *pool, struct timer *timer) {
    struct failure *f = QUEUE_ENTRY(timer, struct failure, end);
    timer_stop(pool, &f->end);
    queue_remove(&f->on_machine);
    resources_done(&f->resources);
    free(f);
}

static void failure_over(struct pool *pool, struct timer *timer) {
    struct failure *f = QUEUE_ENTRY(timer, struct failure, end);
    machine_wake(pool, f->machine);
    timer_set(pool, &f->end, f->until_ms + FAILED_KEPT_MS, failure_free);
}

static struct failure *failure_find(const struct machine *m, const struct node *leaf, unsigned *ret_others) {
    *ret_others = 0;
    for (const struct queue *q = m->failures.next; q != &m->failures; q = q->next, ++*ret_others) {
        struct failure *f = QUEUE_ENTRY(q, struct failure, on_machine);
        if (f->framework == leaf->framework && f->role == leaf->role) return f;
    }
    return NULL;
}

void filter_outcome(struct pool *pool, const struct loan *loan, bool launched) {
    struct machine *m = loan->machine;
    unsigned others;
    struct failure *f = failure_find(m, loan->leaf, &others);
    if (launched) {
        if (f) failure_free(pool, &f->end);
        return;
    }
    if (!f) {
        if (others == FAILURES_MAX) failure_free(pool, &QUEUE_ENTRY(m->failures.next, struct failure, on_machine)->end);
        f = pool_alloc(sizeof *f);
        *f = (struct failure){.machine = m, .framework = loan->leaf->framework, .role = loan->leaf->role};
        queue_push(&m->failures, &f->on_machine);
    }
    /* Several offers may fail together, in one ACCEPT or in two. The filter holds their sum. */
    if (f->until_ms > pool->now_ms && resources_add(&f->resources, &loan->offer.resources) == 0) return;
    if (loan->capped && machine_agent(pool, m))
        agent_free_resources(machine_agent(pool, m), &f->resources); /* the offer stood for all of it */
    else
        resources_copy(&f->resources, &loan->offer.resources);
    if (f->count < FAILED_STEPS) f->count++;
    f->until_ms = pool->now_ms + failed_ms[f->count - 1];
    timer_set(pool, &f->end, f->until_ms, failure_over);
}

/* ---- both ---- */

bool filter_holds(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                  const struct resources *free_now) {
    const struct refusal_row *row = row_with(m, bidder);
    unsigned others;
    if (row && (free_now == &m->free ? row->covers : resources_contains(&row->amount, free_now)) &&
        batch_with(bidder, m->number))
        return true;
    const struct failure *f = failure_find(m, &bidder->node, &others);
    return f && f->until_ms > pool->now_ms && resources_contains(&f->resources, free_now);
}

void filters_forget(struct pool *pool, struct machine *m) {
    while (m->row_count > 0)
        row_drop(m, m->rows);
    free(m->rows);
    m->rows = NULL;
    for (struct queue *q = m->failures.next, *next; q != &m->failures; q = next) {
        next = q->next;
        failure_free(pool, &QUEUE_ENTRY(q, struct failure, on_machine)->end);
    }
}
