/* SPDX-License-Identifier: Apache-2.0
 * Keeps the ledger in step with the state, the loans and the rooms, and notes who waits for it.
 *
 * A wish that a quota has hindered watches the highest account above it. If the guarantees of others were the cause, it
 * watches what is spare too. When either grows, the wish is released, and capped.c tries it again. */
#include "scheduler/pool/private.h"

/* ---- watching ---- */

static void all_release(struct pool *pool, struct queue *watchers) {
    while (!queue_empty(watchers)) {
        struct queue *first = watchers->next;
        queue_remove(first);
        queue_push(&pool->released, first);
    }
}

static struct account *highest_of(struct account *account) {
    while (account && account->above)
        account = account->above;
    return account;
}

void account_eased(struct pool *pool, struct account *account) {
    if (account) all_release(pool, &highest_of(account)->watchers);
}

void wish_watch(struct pool *pool, struct wish *wish, const struct allowance *allowance, uint32_t lines) {
    if (lines == 0) return;
    struct account *highest = queue_empty(&wish->on_account) ? highest_of(wish->leaf->account) : NULL;
    if (highest) queue_push(&highest->watchers, &wish->on_account);
    lines &= allowance->by_others;
    if (lines && queue_empty(&wish->on_spare)) queue_push(&pool->spare_watchers, &wish->on_spare);
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) mark_lower(&pool->spare_seen, i, ledger_spare(&pool->ledger, i));
}

void wish_unwatch(struct wish *wish) {
    queue_remove(&wish->on_account);
    queue_remove(&wish->on_spare);
}

bool spare_has_grown(const struct pool *pool) {
    for (uint32_t i = 0; pool->spare_seen.lines >> i; i++)
        if (pool->spare_seen.lines >> i & 1 && ledger_spare(&pool->ledger, i) > pool->spare_seen.milli[i]) return true;
    return false;
}

void spare_release(struct pool *pool) {
    while (!queue_empty(&pool->spare_watchers)) {
        struct wish *wish = QUEUE_ENTRY(pool->spare_watchers.next, struct wish, on_spare);
        wish_unwatch(wish);
        queue_push(&pool->released, &wish->on_account);
    }
    pool->spare_seen.lines = 0;
}

/* ---- following ---- */

void accounts_follow(struct pool *pool, uint32_t role) {
    struct account *account = ledger_account(&pool->ledger, pool->view.state, role);
    if (account && ledger_follow(&pool->ledger, pool->view.state, account)) account_eased(pool, account);
}

static void offer_charge(struct ledger *ledger, struct account *account, const struct offer *offer, int sign) {
    ledger_lend(ledger, account, &offer->resources, sign);
    if (!offer->revocable) return;
    ledger_evictable(ledger, account, &offer->resources, sign);
    ledger_free(ledger, &offer->resources, sign);
}

/* The victims of firm work count as free until they have gone, so its berth is taken out of that. */
void berth_charge(struct ledger *ledger, struct account *account, const struct berth *berth, int sign) {
    ledger_keep(ledger, account, &berth->need.amounts, sign);
    if (leaf_is_batches(berth->wish->leaf))
        ledger_evictable(ledger, account, &berth->need.amounts, sign);
    else
        ledger_free(ledger, &berth->need.amounts, -sign);
}

void loan_charge(struct pool *pool, const struct loan *loan, int sign) {
    offer_charge(&pool->ledger, loan->account, &loan->offer, sign);
    if (sign < 0) account_eased(pool, loan->account);
}

void room_charge(struct pool *pool, const struct room *room, int sign) {
    ledger_keep(&pool->ledger, room->account, &room->need.amounts, sign);
    if (sign < 0) account_eased(pool, room->account);
}

void loan_suppose(struct pool *pool, const struct loan *loan, bool ended) {
    offer_charge(&pool->ledger, loan->account, &loan->offer, ended ? -1 : 1);
    ledger_free(&pool->ledger, &loan->offer.resources, ended ? 1 : -1);
}

/* ---- a change of quotas ---- */

bool accounts_are_stale(const struct pool *pool) {
    return pool->accounts_forgotten || pool->quota_changes != state_quota_changes(pool->view.state);
}

void accounts_forget(struct pool *pool) {
    struct account **account;
    for (uint64_t role = 0; (account = slab_next(&pool->ledger.accounts, role, &role)); role++)
        all_release(pool, &(*account)->watchers);
    spare_release(pool);
    ledger_done(&pool->ledger);
    pool->accounts_forgotten = true;
}

void accounts_derive(const struct pool *pool, struct ledger *ret) {
    const struct state *state = pool->view.state;
    const struct room *room;
    ledger_open(ret, state);
    for (uint64_t number = 0; ret->guarantees && (number = bits_next(&pool->linked, number));) {
        const struct machine *m = machine_get(pool, number);
        if (m->in_ledger) ledger_free(ret, &m->free, 1);
    }
    borrowers_charge(pool, ret, 1);
    for (const struct queue *q = pool->berths.next; q != &pool->berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, in_all);
        berth_charge(ret, ledger_account(ret, state, berth->wish->leaf->role), berth, 1);
    }
    for (const struct ranked *at = ranking_from(&pool->loans, 0); at && ret->count; at = ranked_next(at)) {
        const struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        offer_charge(ret, ledger_account(ret, state, loan->role), &loan->offer, 1);
    }
    for (uint64_t number = 0; ret->count && (room = slab_next(&pool->rooms, number, &number)); number++)
        ledger_keep(ret, ledger_account(ret, state, room->role), &room->need.amounts, 1);
}

void accounts_renew(struct pool *pool) {
    const struct state *state = pool->view.state;
    struct ledger *ledger = &pool->ledger;
    struct room *room;
    accounts_forget(pool);
    accounts_derive(pool, ledger);
    pool->accounts_forgotten = false;
    pool->quota_changes = state_quota_changes(state);
    for (struct queue *q = pool->nodes.next; q != &pool->nodes; q = q->next) {
        struct node *node = QUEUE_ENTRY(q, struct node, in_all);
        node->account = ledger_account(ledger, state, node->role);
    }
    for (struct ranked *at = ranking_from(&pool->loans, 0); at; at = ranked_next(at)) {
        struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        loan->account = ledger_account(ledger, state, loan->role);
    }
    for (uint64_t number = 0; (room = slab_next(&pool->rooms, number, &number)); number++)
        room->account = ledger_account(ledger, state, room->role);
}

/* ---- what is allowed ---- */

uint32_t allowance_cap(const struct pool *pool, const struct allowance *allowance, struct resources *resources) {
    uint32_t lines = allowance_passed(&pool->ledger, allowance, resources);
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) resources_cap(resources, pool->ledger.names[i], allowance->milli[i]);
    return lines;
}

bool wish_is_allowed(struct pool *pool, struct wish *wish, enum asking asking) {
    struct allowance allowance;
    if (!leaf_is_bound(pool, wish->leaf)) return true;
    ledger_allowance(&pool->ledger, wish->leaf->account, asking, &allowance);
    uint32_t lines = allowance_passed(&pool->ledger, &allowance, &wish->need->amounts);
    if (wish->count > 0) wish_watch(pool, wish, &allowance, lines);
    return lines == 0;
}

bool loan_is_allowed(struct pool *pool, const struct loan *loan) {
    struct allowance allowance;
    loan_suppose(pool, loan, true);
    ledger_allowance(&pool->ledger, loan->account, loan->offer.revocable ? ASKING_BORROW : ASKING_NEW, &allowance);
    loan_suppose(pool, loan, false);
    return allowance_passed(&pool->ledger, &allowance, &loan->offer.resources) == 0;
}
