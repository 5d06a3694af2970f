/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/batch_order.h"

#include <string.h>

#include "scheduler/pool/private.h"

#define SHARE_BITS     42
#define FIRST_VISITS   16
#define MEASURED_MAX   16 /* The size of a lane with more demands only shrinks. */
#define UNPLACEABLE_MS 1000

struct batch_lane {
    struct pool *pool;
    int32_t priority;
    struct resources_size held;
    struct fit_order pending;          /* of demands */
    struct ranking searchers;          /* those that have to search */
    struct leaf_order *order;          /* valid while it has pending demands */
    struct fit_entry in_pending_lanes; /* No pending demand is smaller than its size, on any axis. */
    struct ranked in_searching_lanes;
};

static struct batch_lane *lane_at(const struct fit_entry *entry) {
    return RANKED_ENTRY(entry, struct batch_lane, in_pending_lanes);
}

static struct demand *demand_at(const struct fit_entry *entry) {
    return RANKED_ENTRY(entry, struct demand, order.in_order);
}

/* ---- lanes ---- */

static uint64_t lane_key(const struct batch_lane *lane) {
    const struct resources_size *total = tree_divisor_size(&lane->pool->tree);
    uint64_t dominant = 0;
    for (unsigned axis = 0; axis < AXES; axis++) {
        const uint64_t share = share_of((uint64_t)lane->held.milli[axis], total->milli[axis]);
        if (share > dominant) dominant = share;
    }
    if (dominant >> SHARE_BITS) dominant = (UINT64_C(1) << SHARE_BITS) - 1;
    return (uint64_t)(BATCH_PRIORITY_MAX - lane->priority) << SHARE_BITS | dominant;
}

static void lane_put(struct batch_lane *lane, struct resources_size size) {
    const uint64_t key = lane_key(lane);
    fit_order_put(&lane->order->pending_lanes, &lane->in_pending_lanes, key, size);
    if (ranked_is_in(&lane->in_searching_lanes) && lane->in_searching_lanes.key != key)
        ranking_put(&lane->order->searching_lanes, &lane->in_searching_lanes, key);
}

/* Shares are comparable only if they have the same divisor. The divisor never changes during a walk. */
static void lanes_follow_total(struct pool *pool, struct leaf_order *order) {
    const struct resources_size *total = tree_divisor_size(&pool->tree);
    if (memcmp(&order->share_divisor, total, sizeof *total) == 0) return;
    struct fit_order stale = order->pending_lanes;
    memset(&order->pending_lanes, 0, sizeof order->pending_lanes);
    order->share_divisor = *total;
    for (struct fit_entry *first; (first = fit_entry_of(ranking_from(&stale.entries, 0)));) {
        fit_order_remove(&stale, first);
        lane_put(lane_at(first), first->size);
        pool->work -= WORK_VISIT;
    }
}

struct batch_lane *batch_lane_new(struct pool *pool, int32_t priority) {
    struct batch_lane *lane = pool_alloc(sizeof *lane);
    lane->pool = pool;
    lane->priority = priority;
    return lane;
}

void batch_lane_free(struct batch_lane *lane) {
    CHECK(lane->pending.entries.count == 0 && lane->searchers.count == 0);
    free(lane);
}

void batch_lane_charge(struct batch_lane *lane, const struct resources_size *each, int64_t tasks) {
    for (unsigned axis = 0; axis < AXES; axis++)
        lane->held.milli[axis] += each->milli[axis] * tasks;
    if (lane->pending.entries.count > 0) lane_put(lane, lane->in_pending_lanes.size);
}

/* ---- demands ---- */

static void size_lower(struct resources_size *least, const struct resources_size *size) {
    for (unsigned axis = 0; axis < AXES; axis++)
        if (size->milli[axis] < least->milli[axis]) least->milli[axis] = size->milli[axis];
}

static struct resources_size lane_measure(const struct batch_lane *lane) {
    struct resources_size least = {{INT64_MAX, INT64_MAX, INT64_MAX}};
    if (lane->pending.entries.count > MEASURED_MAX) return lane->in_pending_lanes.size;
    for (const struct ranked *at = ranking_from(&lane->pending.entries, 0); at; at = ranked_next(at))
        size_lower(&least, &fit_entry_of(at)->size);
    return least;
}

void batch_order_set(struct demand *demand, bool waits) {
    struct batch_lane *lane = demand->batch.lane;
    lane->order = &demand->shape->leaf->order;
    if (waits)
        fit_order_put(&lane->pending, &demand->order.in_order, demand->order.order_key, demand->request.size);
    else
        fit_order_remove(&lane->pending, &demand->order.in_order);
    if (lane->pending.entries.count == 0) {
        fit_order_remove(&lane->order->pending_lanes, &lane->in_pending_lanes);
        return;
    }
    struct resources_size least = lane_measure(lane);
    if (waits) size_lower(&least, &demand->request.size);
    lane_put(lane, least);
}

void batch_order_search_set(struct demand *demand, bool searches) {
    struct batch_lane *lane = demand->batch.lane;
    struct ranking *lanes = &demand->shape->leaf->order.searching_lanes;
    if (searches)
        ranking_put(&lane->searchers, &demand->order.in_searchers, demand->order.order_key);
    else
        ranking_remove(&lane->searchers, &demand->order.in_searchers);
    if (lane->searchers.count == 0)
        ranking_remove(lanes, &lane->in_searching_lanes);
    else if (!ranked_is_in(&lane->in_searching_lanes))
        ranking_put(lanes, &lane->in_searching_lanes, lane_key(lane));
}

void demand_order(struct demand *demand, uint64_t number) {
    if (number == demand->order.order_key) return;
    demand->order.order_key = number;
    if (ranked_is_in(&demand->order.in_order.ranked)) batch_order_set(demand, true);
    if (ranked_is_in(&demand->order.in_searchers)) batch_order_search_set(demand, true);
}

/* ---- walks ---- */

struct demand *batch_order_searcher(struct pool *pool, struct services_leaf *leaf) {
    lanes_follow_total(pool, &leaf->order);
    const struct batch_lane *lane =
        RANKED_ENTRY(ranking_from(&leaf->order.searching_lanes, 0), struct batch_lane, in_searching_lanes);
    return RANKED_ENTRY(ranking_from(&lane->searchers, 0), struct demand, order.in_searchers);
}

struct demand *batch_order_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                                const struct resources_size *size) {
    const struct fit_entry *lane = NULL, *found = NULL;
    pool->work -= WORK_VISIT;
    if (after) {
        lane = &after->batch.lane->in_pending_lanes;
        found = fit_order_next(&after->batch.lane->pending, &after->order.in_order, size, &pool->work);
    } else {
        lanes_follow_total(pool, &leaf->order);
    }
    while (!found && (lane = fit_order_next(&leaf->order.pending_lanes, lane, size, &pool->work))) {
        found = fit_order_next(&lane_at(lane)->pending, NULL, size, &pool->work);
        if (!found) pool->work -= WORK_VISIT;
    }
    return found ? demand_at(found) : NULL;
}

struct demand *batch_order_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct demand *d = NULL;
    for (unsigned visits = 0; visits < FIRST_VISITS && (d = batch_order_next(pool, leaf, d, &m->total)); visits++)
        if (!shape_excludes(d->shape, m->number) && !resources_need_short(&d->shape->need, &agent->total)) return d;
    return NULL;
}

bool batch_order_outranks(const struct demand *a, const struct demand *b) {
    return lane_key(a->batch.lane) < lane_key(b->batch.lane);
}

/* ---- sharing a limit ---- */

static bool limit_allows(struct pool *pool, const struct demand *demand, enum headroom_mode mode,
                         const struct resources *amounts) {
    struct headroom headroom;
    ledger_headroom(&pool->ledger, demand->request.leaf->account, mode, &headroom);
    return headroom_exceeded(&pool->ledger, &headroom, amounts) == 0;
}

/* Whether only the limit keeps `rival` from starting, or would do so once `demand` has started a task. */
static bool needs_same_quota(struct pool *pool, struct demand *rival, const struct demand *demand,
                             struct machine *seed) {
    struct resources both = {0};
    struct choice choice;
    if (pool->now_ms < rival->order.unplaceable_until_ms) return false;
    pool->work -= 2 * WORK_SUM;
    resources_sum_add(&both, &rival->request.need->amounts);
    resources_sum_add(&both, &demand->request.need->amounts);
    const bool enough = limit_allows(pool, demand, HEADROOM_PREEMPTIBLE, &both);
    resources_done(&both);
    if (enough || !limit_allows(pool, rival, HEADROOM_AFTER_PREEMPTIBLE, &rival->request.need->amounts)) return false;
    packing_restart(&rival->packing);
    const bool placeable = packing_choose(pool, rival, (struct packing_terms){.seed = seed}, &choice) && choice.machine;
    packing_restart(&rival->packing);
    if (!placeable) rival->order.unplaceable_until_ms = pool->now_ms + UNPLACEABLE_MS;
    return placeable;
}

/* At a limit, the quota that a task frees would always go to a task of the same size on the same machine. So quota is
 * saved for a starving user who is ahead in the order, but needs a larger task or another machine. */
bool batch_order_saves_quota(struct pool *pool, const struct demand *demand, struct machine *seed) {
    const struct ranking *lanes = &demand->shape->leaf->order.pending_lanes.entries;
    const struct ranked *own = &demand->batch.lane->in_pending_lanes.ranked;
    if (lanes->count < 2 || !quota_applies(&pool->ledger, demand->request.leaf)) return false;
    const struct ranked *at = ranking_from(lanes, own->key >> SHARE_BITS << SHARE_BITS);
    for (unsigned visits = 0; at && at != own && visits < FIRST_VISITS; at = ranked_next(at), visits++) {
        const struct batch_lane *lane = lane_at(fit_entry_of(at));
        struct demand *rival = demand_at(fit_entry_of(ranking_from(&lane->pending.entries, 0)));
        pool->work -= WORK_VISIT;
        if (pool->now_ms >= rival->request.since_ms + POOL_STARVING_MS && needs_same_quota(pool, rival, demand, seed))
            return true;
    }
    return false;
}
