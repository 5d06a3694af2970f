/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/quota_waiters.h"

#include "scheduler/pool/private.h"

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

void quota_waiters_follow_surplus(struct pool *pool) {
    if (surplus_has_grown(pool)) surplus_release(pool);
}

bool quota_may_have_grown(const struct pool *pool) {
    return accounts_are_stale(pool) || !queue_empty(&pool->quota_waiters.released) ||
           !queue_empty(&pool->quota_waiters.just_declined) || surplus_has_grown(pool);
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
