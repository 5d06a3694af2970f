/* SPDX-License-Identifier: Apache-2.0
 * The book of loans. A loan is an offer, or the reservation for a copy whose launch is in the log. Each hangs in a list
 * of its machine and of its bidder, and is found by its number. Only what is neither used nor lent is lent (invariant
 * no_overcommit). */
#include <stdlib.h>

#include "base/check.h"
#include "base/hash.h"
#include "scheduler/pool/private.h"

#define LEAVE_AT_ONCE 1000 /* offers of a framework that goes; the others end in pieces */

struct loan *loan_of(const struct offer *offer) {
    return QUEUE_ENTRY(offer, struct loan, offer);
}

static uint64_t number_hash(uint64_t number) {
    return hash64_of(&number, sizeof number);
}

static struct loan *loan_at(uint64_t value) {
    return (struct loan *)(uintptr_t)value;
}

static bool has_number(const void *ctx, const void *number, uint64_t value) {
    (void)ctx;
    return loan_at(value)->offer.number == *(const uint64_t *)number;
}

static int64_t scaled(int64_t amount, int64_t to, int64_t from) {
    unsigned __int128 made = from > 0 ? (unsigned __int128)amount * (uint64_t)to / (uint64_t)from : 0;
    return made < RESOURCES_MILLI_MAX ? (int64_t)made : RESOURCES_MILLI_MAX;
}

/* An offer counts as held, but only as far as its scarcer part goes. One processor with the idle memory of a whole
 * machine would otherwise make its framework look rich, and lose it every processor that is freed meanwhile. */
static struct resources_size offer_weight(const struct pool *pool, const struct resources *resources) {
    const int64_t *total = pool->divisor_size.milli;
    struct resources_size size = resources_size(resources);
    int64_t processors = scaled(size.milli[AXIS_MEMORY], total[AXIS_PROCESSORS], total[AXIS_MEMORY]);
    if (processors < size.milli[AXIS_PROCESSORS])
        size.milli[AXIS_PROCESSORS] = processors;
    else
        size.milli[AXIS_MEMORY] = scaled(size.milli[AXIS_PROCESSORS], total[AXIS_MEMORY], total[AXIS_PROCESSORS]);
    return size;
}

static struct loan *loan_new(struct pool *pool, struct node *leaf, struct machine *m, const struct resources *resources,
                             struct resources_size counted, bool revocable) {
    struct loan *loan = pool_alloc(sizeof *loan);
    loan->offer = (struct offer){
        .number = pool->next_offer++, .framework = leaf->framework, .agent = m->number, .made_ms = pool->now_ms};
    resources_copy(&loan->offer.resources, resources);
    loan->offer.revocable = revocable;
    loan->machine = m;
    loan->leaf = leaf;
    loan->counted = counted;
    leaf_lend(pool, leaf, &counted, 1);
    ranking_put(&pool->loans, &loan->by_number, loan->offer.number);
    map_put(&pool->loans_by_number, number_hash(loan->offer.number), (uintptr_t)loan);
    queue_push(&m->loans, &loan->on_machine);
    queue_init(&loan->of_bidder);
    loan->role = leaf->role;
    loan->account = leaf->account;
    loan_charge(pool, loan, 1);
    machine_touch(pool, m);
    pool->repairs += pool->auditing;
    return loan;
}

/* What is spare in the cluster must never be overrated, so it cannot wait for the machine's next turn. */
static void spare_follow(struct pool *pool, struct machine *m) {
    if (pool->ledger.guarantees) machine_refresh(pool, m);
}

void book_lend(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *resources,
               bool cut) {
    struct resources room = {0}, part = {0};
    struct allowance allowance;
    uint32_t capped = 0;
    resources = leaf_view(pool, &bidder->node, m, resources, &room);
    bool bound = leaf_is_bound(pool, &bidder->node), reserved = m->reserved_for & bidder->node.lineage;
    enum asking asking = bidder_asking(pool, bidder);
    if (bound || reserved) {
        resources_copy(&part, resources);
        resources = &part;
    }
    if (bound) {
        ledger_allowance(&pool->ledger, bidder->node.account, asking, &allowance);
        capped = allowance_cap(pool, &allowance, &part);
    }
    if (reserved) shared_volumes_add(pool, &bidder->node, m, &part);
    struct loan *loan =
        loan_new(pool, &bidder->node, m, resources, offer_weight(pool, resources), asking == ASKING_BORROW);
    resources_done(&part);
    loan->capped = capped;
    loan->offer.role = bidder->index;
    loan->cut = cut;
    queue_push(&bidder->loans, &loan->of_bidder);
    m->owed = false;
    pool->work -= WORK_OFFER;
    spare_follow(pool, m);
    bidder_asked(pool, bidder, &loan->offer.resources);
    resources_done(&room);
}

struct offer *pool_reserve(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken) {
    struct machine *m = machine_get(demand->pool, agent);
    struct services_leaf *leaf = demand->shape->leaf;
    struct loan *loan = loan_new(demand->pool, &leaf->node, m, taken, resources_size(taken), leaf->of_batches);
    loan->tasks = 1;
    loan->offer.accepting = true;
    loan->service = service;
    leaf->uses++;
    m->reservations++;
    spare_follow(demand->pool, m);
    return &loan->offer;
}

bool pool_reserve_more(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken,
                       uint64_t first) {
    struct pool *pool = demand->pool;
    struct machine *m = machine_get(pool, agent);
    struct loan *loan = queue_empty(&m->loans) ? NULL : QUEUE_ENTRY(m->loans.prev, struct loan, on_machine);
    if (!loan || loan->service != service || loan->offer.number < first) return false;
    if (resources_add(&loan->offer.resources, taken)) return false;
    const struct resources_size size = resources_size(taken);
    const struct loan more = {.offer = {.resources = *taken, .revocable = loan->offer.revocable},
                              .account = loan->account};
    loan_charge(pool, &more, 1);
    leaf_lend(pool, loan->leaf, &size, 1);
    loan->counted = resources_size(&loan->offer.resources);
    loan->tasks++;
    m->reservations++;
    machine_touch(pool, m);
    spare_follow(pool, m);
    return true;
}

void loan_end(struct pool *pool, struct loan *loan) {
    if (loan->leaf) leaf_lend(pool, loan->leaf, &loan->counted, -1);
    loan_charge(pool, loan, -1);
    if (loan->service) {
        CHECK(loan->leaf); /* a reservation keeps its leaf alive */
        loan->machine->reservations -= loan->tasks;
        services_release(pool, services_of(loan->leaf));
    }
    ranking_remove(&pool->loans, &loan->by_number);
    CHECK(map_drop(&pool->loans_by_number, number_hash(loan->offer.number), (uintptr_t)loan));
    queue_remove(&loan->on_machine);
    queue_remove(&loan->of_bidder);
    machine_wake(pool, loan->machine);
    resources_done(&loan->offer.resources);
    free(loan);
}

void loan_rescind(struct pool *pool, struct loan *loan, bool unanswered) {
    CHECK(!loan->offer.accepting); /* its tasks may be in the log: invariant offer_is_used_once */
    if (loan->leaf) pool->view.rescinded(pool->view.ctx, &loan->offer, unanswered);
    loan_end(pool, loan);
}

void book_rescind_machine(struct pool *pool, struct machine *m) {
    for (struct queue *q = m->loans.next, *next; q != &m->loans; q = next) {
        struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        next = q->next;
        if (!loan->offer.accepting) loan_rescind(pool, loan, false);
    }
}

void book_leave(struct pool *pool, struct bidder *bidder, bool tell) {
    for (unsigned ended = 0; !queue_empty(&bidder->loans); ended++) {
        struct loan *loan = QUEUE_ENTRY(bidder->loans.next, struct loan, of_bidder);
        queue_remove(&loan->of_bidder);
        loan->leaf = NULL;
        if (loan->offer.accepting) continue;
        if (tell) pool->view.rescinded(pool->view.ctx, &loan->offer, false);
        loan->machine->owed |= !bidder->subscriber->answers;
        if (ended < LEAVE_AT_ONCE)
            loan_end(pool, loan);
        else
            queue_push(&pool->void_loans, &loan->of_bidder);
    }
}

void book_sweep(struct pool *pool) {
    for (; !queue_empty(&pool->void_loans) && pool->work > 0; pool->work -= WORK_REFRESH)
        loan_end(pool, QUEUE_ENTRY(pool->void_loans.next, struct loan, of_bidder));
}

/* ---- for the owner ---- */

uint64_t pool_next_offer(const struct pool *pool) {
    return pool->next_offer;
}

static bool is_void(const struct loan *loan) {
    return !loan->leaf && !loan->offer.accepting;
}

struct offer *pool_offer(const struct pool *pool, uint64_t number) {
    struct loan *loan = loan_at(map_get(&pool->loans_by_number, number_hash(number), has_number, NULL, &number));
    return loan && !is_void(loan) ? &loan->offer : NULL;
}

struct offer *pool_offer_from(const struct pool *pool, uint64_t number) {
    struct ranked *at = ranking_from(&pool->loans, number);
    while (at && is_void(RANKED_ENTRY(at, struct loan, by_number)))
        at = ranked_next(at);
    return at ? &RANKED_ENTRY(at, struct loan, by_number)->offer : NULL;
}

void pool_refuse_rest(struct pool *pool, const struct offer *offer, const struct resources *rest, uint64_t refuse_ms) {
    const struct loan *loan = loan_of(offer);
    if (loan->leaf && (loan->capped || offer->revocable))
        filter_refuse_capped(pool, loan, rest, refuse_ms);
    else if (loan->leaf)
        filter_refuse(pool, bidder_of(loan->leaf), loan->machine, rest, refuse_ms);
}

static void answer_note(const struct pool *pool, const struct loan *loan) {
    struct subscriber *s = bidder_of(loan->leaf)->subscriber;
    s->answered = loan->offer.number;
    s->answered_ms = pool->now_ms;
}

void pool_declined(struct pool *pool, struct offer *offer, uint64_t refuse_ms) {
    struct loan *loan = loan_of(offer);
    CHECK(loan->leaf && !offer->accepting);
    answer_note(pool, loan);
    pool_refuse_rest(pool, offer, &offer->resources, refuse_ms);
    bidder_declined(pool, bidder_of(loan->leaf), loan);
    loan_end(pool, loan);
}

void pool_accepting(struct pool *pool, struct offer *offer) {
    CHECK(!offer->accepting);
    answer_note(pool, loan_of(offer));
    offer->accepting = true;
    machine_touch(pool, loan_of(offer)->machine);
}

void pool_accepted(struct pool *pool, struct offer *offer, bool launched) {
    if (loan_of(offer)->leaf) filter_outcome(pool, loan_of(offer), launched);
    loan_end(pool, loan_of(offer));
}

void pool_return(struct pool *pool, struct offer *offer) {
    loan_end(pool, loan_of(offer));
}
