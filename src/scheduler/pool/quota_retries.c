/* SPDX-License-Identifier: Apache-2.0
 * Tries the released requests again, and runs the scans of clients (quota_waiters.h). */
#include "scheduler/pool/private.h"

#define TOKENS_SHARED 100 /* While machines are deferred too, fewer tokens are not worth a cycle. */

static bool threshold_is_passed(const struct threshold *threshold, const struct headroom *headroom) {
    for (uint32_t i = 0; threshold->lines >> i; i++)
        if (threshold->lines >> i & 1 && headroom->milli[i] > threshold->milli[i]) return true;
    return false;
}

/* ---- being released ---- */

static void scan_queue(struct pool *pool, struct client *c) {
    queue_remove(&c->quota.in_scanners);
    queue_push(c->state == CLIENT_ACTIVE ? &pool->quota_waiters.scanners : &pool->quota_waiters.declining_scanners,
               &c->quota.in_scanners);
}

static void scan_begin(struct pool *pool, struct client *c) {
    c->quota.blocked_at.lines = 0;
    leaf_set_at_quota(&c->node, false);
    c->quota.last_agent = c->quota.agent_cursor;
    c->quota.has_wrapped = false;
    scan_queue(pool, c);
}

static void client_released(struct pool *pool, struct client *c) {
    struct headroom headroom;
    ledger_headroom(&pool->ledger, c->node.account, HEADROOM_NEW, &headroom);
    if (threshold_is_passed(filters_threshold(&c->filters), &headroom)) filters_end_capped(pool, c);
    quota_watch_begin(pool, &c->request, &headroom, filters_threshold(&c->filters)->lines);
    if (client_headroom_mode(pool, c) == HEADROOM_PREEMPTIBLE)
        ledger_headroom(&pool->ledger, c->node.account, HEADROOM_PREEMPTIBLE, &headroom);
    if (threshold_is_passed(&c->quota.blocked_at, &headroom)) scan_begin(pool, c);
    quota_watch_begin(pool, &c->request, &headroom, c->quota.blocked_at.lines);
}

static void released_run(struct pool *pool, struct queue *released) {
    for (; !queue_empty(released) && pool->work > 0; pool->work -= 2 * WORK_VISIT) {
        struct pending_request *request = QUEUE_ENTRY(released->next, struct pending_request, quota_watch.on_account);
        struct client *client = client_of(request->leaf);
        quota_watch_end(request);
        if (client)
            client_released(pool, client);
        else
            demand_retry(QUEUE_ENTRY(request, struct demand, request));
    }
}

/* ---- scans ---- */

static struct machine *scan_next(struct pool *pool, struct client *c) {
    uint64_t number = bits_next(machines_offerable(&pool->machines), c->quota.agent_cursor);
    if (!number && !c->quota.has_wrapped) {
        c->quota.has_wrapped = true;
        number = bits_next(machines_offerable(&pool->machines), c->quota.agent_cursor = 0);
    }
    return number && !(c->quota.has_wrapped && number > c->quota.last_agent) ? machine_get(pool, number) : NULL;
}

/* The machine is served in the usual order, so whoever comes before the client gets it. Returns false if it has to go
 * on in the next cycle. */
static bool scan_step(struct pool *pool, struct client *c) {
    struct machine *m = c->state <= CLIENT_UNRESPONSIVE && !client_is_at_quota(pool, c) ? scan_next(pool, c) : NULL;
    if (!m) {
        queue_remove(&c->quota.in_scanners);
        return true;
    }
    uint32_t number = m->number;
    machine_refresh(pool, m);
    enum answer answer = client_takes(pool, c, m, &m->free, ALL_RESOURCES);
    if (answer == ANSWER_YES && c->state != CLIENT_ACTIVE) client_queue_put_first(pool, c);
    enum wake_reason reason = c->state == CLIENT_ACTIVE ? WAKE_ACTIVE : WAKE_DEFERRED;
    if (answer == ANSWER_LATER || (answer == ANSWER_YES && !machine_serve(pool, m, reason))) return false;
    c->quota.agent_cursor = number;
    scan_queue(pool, c);
    return true;
}

/* Declining clients leave half of the tokens to the deferred machines. */
static void scans_run(struct pool *pool) {
    int64_t floor = wakeups_count(&pool->wakeups, WAKE_DEFERRED) > 0 && offer_tokens(&pool->wakeups) > 0
                        ? offer_tokens(&pool->wakeups) / 2
                        : 0;
    for (; pool->work > 0; pool->work -= WORK_VISIT) {
        bool declining = offer_tokens(&pool->wakeups) > floor && !queue_empty(&pool->quota_waiters.declining_scanners);
        struct queue *waiting = queue_empty(&pool->quota_waiters.scanners) && declining
                                    ? &pool->quota_waiters.declining_scanners
                                    : &pool->quota_waiters.scanners;
        if (queue_empty(waiting) || !scan_step(pool, QUEUE_ENTRY(waiting->next, struct client, quota.in_scanners)))
            return;
    }
}

/* ---- one cycle ---- */

/* Offers that the new quotas do not allow are rescinded, the oldest first. */
static void quotas_changed(struct pool *pool) {
    accounts_renew(pool);
    tree_invalidate_all(pool);
    for (struct node *node = NULL; (node = tree_node_after(pool, node));) {
        struct client *c = client_of(node);
        /* Its thresholds refer to the lines of the old ledger. */
        if (c && filters_threshold(&c->filters)->lines) filters_end_capped(pool, c);
        if (c && c->quota.blocked_at.lines) scan_begin(pool, c);
        if (c) client_quotas_changed(c);
    }
    for (struct allocation *allocation = allocation_in_pool(&pool->allocations, NULL), *next;
         allocation && pool->ledger.count; allocation = next) {
        struct machine *m = allocation->machine;
        next = allocation_in_pool(&pool->allocations, allocation);
        allocation->capped = 0;
        if (allocation->offer.accepting || quota_allows_offer(pool, allocation)) continue;
        offer_rescind(pool, allocation, false);
        machine_refresh(pool, m);
    }
}

bool quota_waiters_due(const struct pool *pool) {
    return quota_may_have_grown(pool) || !queue_empty(&pool->quota_waiters.scanners) ||
           (!queue_empty(&pool->quota_waiters.declining_scanners) &&
            offer_tokens(&pool->wakeups) >= (wakeups_count(&pool->wakeups, WAKE_DEFERRED) > 0 ? TOKENS_SHARED : 1));
}

void quota_waiters_scan(struct pool *pool) {
    if (accounts_are_stale(pool)) quotas_changed(pool);
    released_run(pool, &pool->quota_waiters.just_declined);
    scans_run(pool);
}

void quota_waiters_retry(struct pool *pool) {
    quota_waiters_follow_surplus(pool);
    released_run(pool, &pool->quota_waiters.released);
}
