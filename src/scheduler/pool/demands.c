/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/demands.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

#define RESCINDED_MAX   256  /* At most so many offers are rescinded to free quota for one copy. */
#define RESCIND_VISITS  4096 /* At most so many allocations are visited to find those. */
#define QUOTA_SAVING_MS 200  /* A batch that leaves quota to another user checks again after this time. */

/* ---- demands ---- */

void demands_init(struct pool *pool) {
    queue_init(&pool->demands.searching_leaves);
}

static void wait_end(struct demand *d) {
    timer_stop(d->pool, &d->retry);
    d->waiting_since_ms = 0;
}

static void search_set(struct demand *d, bool searches) {
    struct services_leaf *leaf = d->shape->leaf;
    if (d->batch.gang) {
        gang_scan_set(d->pool, d, searches);
        return;
    }
    if (leaf->of_batches) batch_order_search_set(d, searches);
    queue_remove(&d->in_searching);
    if (searches) queue_push(&leaf->demands.searching, &d->in_searching);
    if (queue_empty(&leaf->demands.searching))
        queue_remove(&leaf->demands.in_searching_leaves);
    else if (queue_empty(&leaf->demands.in_searching_leaves))
        queue_push(&d->pool->demands.searching_leaves, &leaf->demands.in_searching_leaves);
}

/* Puts a pending demand behind all others of its leaf, or takes it out. A pinned one waits only at its machine. */
static void pending_set(struct demand *d, bool waits) {
    struct shape *shape = d->shape;
    queue_remove(&d->in_preferring);
    if (waits && d->preferred) queue_push(&d->preferred->demands.preferring_demands, &d->in_preferring);
    if (d->pinned || d->batch.gang) return;
    if (shape->leaf->of_batches) batch_order_set(d, waits);
    queue_remove(&d->in_shape);
    if (waits) queue_push(&shape->demands.pending_demands, &d->in_shape);
    if (waits || queue_empty(&shape->demands.pending_demands)) queue_remove(&shape->demands.in_leaf);
    if (waits) queue_push(&shape->leaf->demands.pending_shapes, &shape->demands.in_leaf);
    leaf_set_active(&shape->leaf->node, !queue_empty(&shape->leaf->demands.pending_shapes));
}

struct demand *demand_new(struct pool *pool, const struct demand_terms *terms, const struct demand_callbacks *callbacks,
                          void *ctx) {
    struct demand *d = pool_alloc(sizeof *d);
    CHECK(terms->preferred || !terms->pinned);
    *d = (struct demand){.pool = pool,
                         .shape = shape_use(pool, terms),
                         .callbacks = callbacks,
                         .prepare = terms->prepare,
                         .ctx = ctx,
                         .preferred = terms->preferred ? machine_make(pool, terms->preferred) : NULL,
                         .hint = terms->hint,
                         .slot = terms->slot,
                         .service = terms->service,
                         .batch = terms->batch,
                         .packed = terms->packed,
                         .pinned = terms->pinned,
                         .fails_over = terms->fails_over,
                         .headroom_mode = !terms->preferred ? HEADROOM_NEW
                                          : terms->grows    ? HEADROOM_RESTART_LARGER
                                                            : HEADROOM_RESTART};
    if (d->preferred) d->preferred->demands.preference_count++;
    if (d->shape->leaf->of_batches) d->headroom_mode = HEADROOM_PREEMPTIBLE;
    demand_gang_init(&d->gang);
    request_init(&d->request, &d->shape->leaf->node);
    d->request.need = &d->shape->need;
    d->request.size = d->shape->size;
    queue_init(&d->in_shape);
    queue_init(&d->in_searching);
    queue_init(&d->in_preferring);
    return d;
}

void demand_free(struct demand *demand) {
    if (!demand) return;
    demand_count(demand, 0);
    if (demand->preferred) demand->preferred->demands.preference_count--;
    if (demand->preferred) machine_invalidate(demand->pool, demand->preferred);
    shape_release(demand->pool, demand->shape);
    packing_done(&demand->packing);
    free(demand);
}

void demand_count(struct demand *demand, uint32_t count) {
    struct pool *pool = demand->pool;
    bool waited = demand->request.count > 0;
    bool of_batches = demand->shape->leaf->of_batches;
    if (!of_batches) pool->demands.copy_count += (uint64_t)count - demand->request.count;
    request_set_count(pool, &demand->request, count);
    if (!demand->batch.gang) nominations_trim(pool, &demand->request, count);
    if (waited == (count > 0)) return;
    if (of_batches) pool->demands.batch_count += (uint64_t)(count > 0) - waited;
    preemption_enlist(pool, &demand->request, count > 0 && !demand->batch.gang);
    if (demand->batch.gang) gang_withdraw(pool, demand);
    wait_end(demand);
    quota_watch_end(&demand->request);
    packing_restart(&demand->packing);
    pending_set(demand, count > 0);
    search_set(demand, count > 0);
}

void demand_waited(struct demand *demand, uint64_t ms) {
    demand->request.since_ms = demand->pool->now_ms > ms ? demand->pool->now_ms - ms : 0;
}

uint32_t demand_nominated(const struct demand *demand) {
    return request_nominated_tasks(&demand->request.nominations);
}

bool demand_reclaims_share(const struct demand *demand) {
    for (const struct nomination *n = NULL; (n = nomination_of_request(&demand->request.nominations, n));)
        if (n->by_share) return true;
    return false;
}

void demand_retry(struct demand *demand) {
    if (demand->request.count == 0 || !queue_empty(&demand->in_searching)) return;
    packing_restart(&demand->packing);
    search_set(demand, true);
}

bool demand_unschedulable(const struct demand *demand) {
    return demand_found_no_machine(demand);
}

bool pool_quota_allows(struct pool *pool, const char *role, const struct resources *amounts) {
    const struct state *state = pool->view.state;
    struct headroom headroom;
    ledger_headroom(&pool->ledger, ledger_account(&pool->ledger, state, role_nearest(state, role)->number),
                    HEADROOM_AFTER_OFFERS, &headroom);
    return headroom_exceeded(&pool->ledger, &headroom, amounts) == 0;
}

void pool_charge_judgement(struct pool *pool, uint32_t weight) {
    pool->work -= WORK_CONSTRAINTS * (int64_t)weight;
}

/* ---- placing ---- */

static void on_retry(struct pool *pool, struct timer *timer) {
    (void)pool;
    demand_retry(QUEUE_ENTRY(timer, struct demand, retry));
}

void demand_retry_at(struct demand *demand, uint64_t due_ms) {
    timer_set(demand->pool, &demand->retry, due_ms, on_retry);
}

/* Rescinds the machine's offers, but waits a moment for a recent one. That is likely to be answered, and its ACCEPT
 * would fail. */
static bool offers_rescind_when_due(struct pool *pool, struct demand *demand, struct machine *m) {
    uint64_t due_ms = 0;
    for (const struct allocation *allocation = NULL;
         (allocation = allocation_on_machine(&m->allocations, allocation));) {
        const struct offer *offer = &allocation->offer;
        if (!offer->accepting) due_ms = offer->made_ms + POOL_OFFER_WAIT_MS;
    }
    if (!demand->waiting_since_ms) demand->waiting_since_ms = pool->now_ms;
    if (due_ms > demand->waiting_since_ms + POOL_OFFER_WAIT_MS) due_ms = demand->waiting_since_ms + POOL_OFFER_WAIT_MS;
    if (due_ms > pool->now_ms) {
        demand_retry_at(demand, due_ms);
        return false;
    }
    machine_rescind_offers(pool, m);
    machine_refresh(pool, m);
    return true;
}

/* A batch keeps its place in the order. If it was unschedulable it stays so, because no other machine has changed. */
enum answer demand_grant(struct pool *pool, struct demand *demand, struct machine *m,
                         const struct resources *free_now) {
    bool reserved_here = machine_reserver(&m->reservation) == &demand->request,
         of_batches = demand->shape->leaf->of_batches;
    if (!of_batches || timer_is_set(&demand->retry)) search_set(demand, true);
    if (reserved_here) machine_reservation_release(pool, m);
    if (!reserved_here) demand->request.since_ms = pool->now_ms;
    wait_end(demand);
    if (!of_batches) pending_set(demand, true);
    pool->work -= of_batches ? WORK_START : WORK_GRANT;
    bool taken =
        demand->callbacks->grant(demand->ctx, machine_agent(pool, m), free_now); /* This may free the demand. */
    if (!taken) return ANSWER_LATER;
    packing_note_start(pool, m);
    return ANSWER_YES;
}

static enum answer grant(struct pool *pool, struct demand *demand, struct machine *m) {
    struct resources free_now = {0};
    if (demand->shape->leaf->of_batches && !m->reserved_roles) return demand_grant(pool, demand, m, &m->free);
    machine_available(pool, m, demand, false, &free_now);
    enum answer answer = demand_grant(pool, demand, m, &free_now);
    resources_done(&free_now);
    return answer;
}

/* Returns by how much a copy exceeds the headroom, in thousandths of all resources together. */
static ledger_sum demand_lacks(const struct pool *pool, const struct demand *demand) {
    struct headroom headroom;
    ledger_sum sum = 0;
    ledger_headroom(&pool->ledger, demand->request.leaf->account, demand->headroom_mode, &headroom);
    for (uint32_t i = 0; i < pool->ledger.count; i++) {
        int64_t needs = resources_unreserved(&demand->request.need->amounts, pool->ledger.names[i]);
        if (needs > headroom.milli[i]) sum += needs - headroom.milli[i];
    }
    return sum;
}

/* Rescinds the offers that use up the demand's headroom, but only if the copy then fits into it. */
static bool offers_rescind_for_quota(struct pool *pool, const struct demand *demand) {
    struct allocation *chosen[RESCINDED_MAX];
    unsigned count = 0, visits = 0;
    ledger_sum lacks = demand_lacks(pool, demand);
    for (struct allocation *allocation = NULL; lacks > 0 && count < RESCINDED_MAX && visits < RESCIND_VISITS &&
                                               (allocation = allocation_in_pool(&pool->allocations, allocation));
         visits++) {
        if (allocation->offer.accepting || offer_outranks(allocation, demand)) continue;
        allocation_suppose(pool, allocation, true);
        ledger_sum then = demand_lacks(pool, demand);
        if (then < lacks)
            chosen[count++] = allocation;
        else
            allocation_suppose(pool, allocation, false);
        if (then < lacks) lacks = then;
    }
    pool->work -= (int64_t)visits * WORK_VISIT;
    for (unsigned i = 0; i < count; i++)
        allocation_suppose(pool, chosen[i], false);
    for (unsigned i = 0; i < count && lacks == 0; i++)
        offer_rescind(pool, chosen[i], false);
    return lacks == 0;
}

/* Whether the quotas allow a copy. If only offers are in the way, it waits a moment for their answers. */
static enum answer quota_admits(struct pool *pool, struct demand *demand) {
    struct choice choice;
    if (quota_allows_request(pool, &demand->request, demand->headroom_mode)) return ANSWER_YES;
    if (demand->headroom_mode != HEADROOM_NEW || !quota_allows_request(pool, &demand->request, HEADROOM_AFTER_OFFERS)) {
        wait_end(demand);
        return ANSWER_NO;
    }
    if (!demand->waiting_since_ms) demand->waiting_since_ms = pool->now_ms;
    if (pool->now_ms >= demand->waiting_since_ms + POOL_OFFER_WAIT_MS) {
        if (!packing_choose(pool, demand, (struct packing_terms){0}, &choice)) return ANSWER_LATER;
        if (choice.machine && offers_rescind_for_quota(pool, demand)) {
            machines_refresh(pool);
            if (quota_allows_request(pool, &demand->request, demand->headroom_mode)) return ANSWER_YES;
        }
        wait_end(demand);
        if (!choice.machine && !packing_blocked_by_offer(&demand->packing)) return ANSWER_NO;
        demand->waiting_since_ms = pool->now_ms;
    }
    demand_retry_at(demand, demand->waiting_since_ms + POOL_OFFER_WAIT_MS);
    return ANSWER_NO;
}

enum answer demand_place(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once) {
    struct choice choice;
    enum answer cleared = quota_admits(pool, demand);
    bool beyond_quota = cleared == ANSWER_NO && leaf_has_reservations(pool, demand->request.leaf);
    if (cleared == ANSWER_NO && !beyond_quota) search_set(demand, false);
    if (cleared != ANSWER_YES && !beyond_quota) return cleared;
    if (!beyond_quota && demand->shape->leaf->of_batches && batch_order_saves_quota(pool, demand, seed)) {
        demand_retry_at(demand, pool->now_ms + QUOTA_SAVING_MS);
        search_set(demand, false);
        return ANSWER_NO;
    }
    const struct packing_terms terms = {.seed = seed, .at_once = at_once, .beyond_quota = beyond_quota};
    if (!packing_choose(pool, demand, terms, &choice)) return ANSWER_LATER;
    if (beyond_quota) packing_restart(&demand->packing);
    if (choice.machine && (!choice.offered || offers_rescind_when_due(pool, demand, choice.machine)))
        return grant(pool, demand, choice.machine);
    if (!choice.machine && !beyond_quota) wait_end(demand);
    if (!choice.machine && packing_blocked_by_offer(&demand->packing))
        demand_retry_at(demand, pool->now_ms + POOL_OFFER_WAIT_MS);
    search_set(demand, false);
    return ANSWER_NO;
}

void demands_search(struct pool *pool) {
    while (!queue_empty(&pool->demands.searching_leaves) && pool->work > 0) {
        struct services_leaf *lowest = NULL;
        if (pool->ledger.guarantees) machines_refresh(pool);
        tree_refresh(pool);
        for (struct queue *q = pool->demands.searching_leaves.next; q != &pool->demands.searching_leaves;
             q = q->next, pool->work -= WORK_VISIT) {
            struct services_leaf *leaf = QUEUE_ENTRY(q, struct services_leaf, demands.in_searching_leaves);
            if (!lowest || leaf_has_lower_share(&leaf->node, &lowest->node)) lowest = leaf;
        }
        CHECK(lowest);
        struct demand *demand = lowest->of_batches
                                    ? batch_order_searcher(pool, lowest)
                                    : QUEUE_ENTRY(lowest->demands.searching.next, struct demand, in_searching);
        if (demand_place(pool, demand, NULL, false) != ANSWER_LATER) continue;
        search_set(demand, true); /* A long search must not delay the other demands of its leaf. */
        return;
    }
}
