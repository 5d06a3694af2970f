/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/quota_waiters.h"

#include "scheduler/pool/private.h"

#define TOKENS_SHARED 100 /* While machines are deferred too, fewer tokens are not worth a cycle. */

static bool threshold_is_passed(const struct threshold *threshold, const struct headroom *headroom) {
    for (uint32_t i = 0; threshold->lines >> i; i++)
        if (threshold->lines >> i & 1 && headroom->milli[i] > threshold->milli[i]) return true;
    return false;
}

void quota_waiters_init(struct pool *pool) {
    queue_init(&pool->quota_waiters.surplus_watchers);
    queue_init(&pool->quota_waiters.released);
    queue_init(&pool->quota_waiters.just_declined);
    queue_init(&pool->quota_waiters.scanners);
    queue_init(&pool->quota_waiters.declining_scanners);
}

/* ---- watching ---- */

static void all_release(struct pool *pool, struct queue *watchers) {
    while (!queue_empty(watchers)) {
        struct queue *first = watchers->next;
        queue_remove(first);
        queue_push(&pool->quota_waiters.released, first);
    }
}

static struct account *highest_of(struct account *account) {
    while (account && account->above)
        account = account->above;
    return account;
}

void quota_waiters_release(struct pool *pool, struct account *account) {
    if (account) all_release(pool, &highest_of(account)->watchers);
}

void quota_watch_begin(struct pool *pool, struct pending_request *request, const struct headroom *headroom,
                       uint32_t lines) {
    if (lines == 0) return;
    struct account *highest = queue_empty(&request->quota_watch.on_account) ? highest_of(request->leaf->account) : NULL;
    if (highest) queue_push(&highest->watchers, &request->quota_watch.on_account);
    lines &= headroom->by_others;
    if (lines && queue_empty(&request->quota_watch.on_surplus))
        queue_push(&pool->quota_waiters.surplus_watchers, &request->quota_watch.on_surplus);
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) threshold_lower(&pool->quota_waiters.surplus_seen, i, ledger_surplus(&pool->ledger, i));
}

void quota_watch_end(struct pending_request *request) {
    queue_remove(&request->quota_watch.on_account);
    queue_remove(&request->quota_watch.on_surplus);
}

static bool surplus_has_grown(const struct pool *pool) {
    for (uint32_t i = 0; pool->quota_waiters.surplus_seen.lines >> i; i++)
        if (pool->quota_waiters.surplus_seen.lines >> i & 1 &&
            ledger_surplus(&pool->ledger, i) > pool->quota_waiters.surplus_seen.milli[i])
            return true;
    return false;
}

static void surplus_release(struct pool *pool) {
    while (!queue_empty(&pool->quota_waiters.surplus_watchers)) {
        struct pending_request *request =
            QUEUE_ENTRY(pool->quota_waiters.surplus_watchers.next, struct pending_request, quota_watch.on_surplus);
        quota_watch_end(request);
        queue_push(&pool->quota_waiters.released, &request->quota_watch.on_account);
    }
    pool->quota_waiters.surplus_seen.lines = 0;
}

void quota_waiters_release_all(struct pool *pool) {
    struct account **account;
    for (uint64_t role = 0; (account = slab_next(&pool->ledger.accounts, role, &role)); role++)
        all_release(pool, &(*account)->watchers);
    surplus_release(pool);
}

void quota_recheck(struct pool *pool, struct pending_request *request) {
    queue_remove(&request->quota_watch.on_account);
    queue_push(&pool->quota_waiters.released, &request->quota_watch.on_account);
}

/* ---- clients ---- */

void quota_client_blocked(struct pool *pool, struct client *client, const struct headroom *headroom, uint32_t lines) {
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) threshold_lower(&client->quota.blocked_at, i, headroom->milli[i]);
    quota_watch_begin(pool, &client->request, headroom, lines);
}

void quota_client_declined(struct pool *pool, struct client *client) {
    if (!client->quota.blocked_at.lines) return;
    queue_remove(&client->request.quota_watch.on_account);
    queue_push(&pool->quota_waiters.just_declined, &client->request.quota_watch.on_account);
}

void quota_client_activated(struct pool *pool, struct client *client) {
    if (queue_empty(&client->quota.in_scanners)) return;
    queue_remove(&client->quota.in_scanners);
    queue_push(&pool->quota_waiters.scanners, &client->quota.in_scanners);
}

void quota_client_leave(struct client *client) {
    quota_watch_end(&client->request);
    queue_remove(&client->quota.in_scanners);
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

bool quota_may_have_grown(const struct pool *pool) {
    return accounts_are_stale(pool) || !queue_empty(&pool->quota_waiters.released) ||
           !queue_empty(&pool->quota_waiters.just_declined) || surplus_has_grown(pool);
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
    if (surplus_has_grown(pool)) surplus_release(pool);
    released_run(pool, &pool->quota_waiters.released);
}
