/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/accounts.h"

#include "scheduler/pool/private.h"

void accounts_init(struct pool *pool) {
    ledger_open(&pool->ledger, pool->view.state);
    pool->accounts.quota_changes = state_quota_changes(pool->view.state);
}

/* ---- following ---- */

void accounts_follow(struct pool *pool, uint32_t role) {
    struct account *account = ledger_account(&pool->ledger, pool->view.state, role);
    if (account && ledger_follow(&pool->ledger, pool->view.state, account)) quota_waiters_release(pool, account);
}

static void offer_charge(struct ledger *ledger, struct account *account, const struct offer *offer, int sign) {
    ledger_add_allocated(ledger, account, &offer->resources, sign);
    if (!offer->revocable) return;
    ledger_add_preemptible(ledger, account, &offer->resources, sign);
    ledger_add_free(ledger, &offer->resources, sign);
}

/* The victims of regular work count as free until they have gone, so its nomination is taken out of what is free. */
void nomination_charge(struct ledger *ledger, struct account *account, const struct nomination *nomination, int sign) {
    ledger_add_set_aside(ledger, account, &nomination->need.amounts, sign);
    if (leaf_is_batches(nomination->request->leaf))
        ledger_add_preemptible(ledger, account, &nomination->need.amounts, sign);
    else
        ledger_add_free(ledger, &nomination->need.amounts, -sign);
}

void allocation_charge(struct pool *pool, const struct allocation *allocation, int sign) {
    offer_charge(&pool->ledger, allocation->account, &allocation->offer, sign);
    if (sign < 0) quota_waiters_release(pool, allocation->account);
}

void slot_reservation_charge(struct pool *pool, const struct slot_reservation *reservation, int sign) {
    ledger_add_set_aside(&pool->ledger, reservation->account, &reservation->need.amounts, sign);
    if (sign < 0) quota_waiters_release(pool, reservation->account);
}

void allocation_suppose(struct pool *pool, const struct allocation *allocation, bool ended) {
    offer_charge(&pool->ledger, allocation->account, &allocation->offer, ended ? -1 : 1);
    ledger_add_free(&pool->ledger, &allocation->offer.resources, ended ? 1 : -1);
}

/* ---- a change of quotas ---- */

bool accounts_are_stale(const struct pool *pool) {
    return pool->accounts.forgotten || pool->accounts.quota_changes != state_quota_changes(pool->view.state);
}

void accounts_forget(struct pool *pool) {
    quota_waiters_release_all(pool);
    ledger_done(&pool->ledger);
    pool->accounts.forgotten = true;
}

void accounts_derive(const struct pool *pool, struct ledger *ret) {
    const struct state *state = pool->view.state;
    ledger_open(ret, state);
    for (uint64_t number = 0; ret->guarantees && (number = bits_next(machines_connected(&pool->machines), number));) {
        const struct machine *m = machine_get(pool, number);
        if (machine_counts_as_free(m)) ledger_add_free(ret, &m->free, 1);
    }
    preemptibles_charge(pool, ret, 1);
    for (const struct nomination *nomination = NULL; (nomination = nomination_in_pool(&pool->nominations, nomination));)
        nomination_charge(ret, ledger_account(ret, state, nomination->request->leaf->role), nomination, 1);
    for (const struct allocation *allocation = NULL;
         ret->count && (allocation = allocation_in_pool(&pool->allocations, allocation));)
        offer_charge(ret, ledger_account(ret, state, allocation->role), &allocation->offer, 1);
    for (const struct slot_reservation *reservation = NULL;
         ret->count && (reservation = slot_reservation_after(pool, reservation));)
        ledger_add_set_aside(ret, ledger_account(ret, state, reservation->role), &reservation->need.amounts, 1);
}

void accounts_renew(struct pool *pool) {
    const struct state *state = pool->view.state;
    struct ledger *ledger = &pool->ledger;
    accounts_forget(pool);
    accounts_derive(pool, ledger);
    pool->accounts.forgotten = false;
    pool->accounts.quota_changes = state_quota_changes(state);
    for (struct node *node = NULL; (node = tree_node_after(pool, node));)
        node->account = ledger_account(ledger, state, node->role);
    for (struct allocation *allocation = NULL; (allocation = allocation_in_pool(&pool->allocations, allocation));)
        allocation->account = ledger_account(ledger, state, allocation->role);
    for (struct slot_reservation *reservation = NULL; (reservation = slot_reservation_after(pool, reservation));)
        reservation->account = ledger_account(ledger, state, reservation->role);
}

/* ---- what is allowed ---- */

uint32_t headroom_cap(const struct pool *pool, const struct headroom *headroom, struct resources *resources) {
    uint32_t lines = headroom_exceeded(&pool->ledger, headroom, resources);
    for (uint32_t i = 0; lines >> i; i++)
        if (lines >> i & 1) resources_cap(resources, pool->ledger.names[i], headroom->milli[i]);
    return lines;
}

bool quota_allows_request(struct pool *pool, struct pending_request *request, enum headroom_mode headroom_mode) {
    struct headroom headroom;
    if (!quota_applies(&pool->ledger, request->leaf)) return true;
    ledger_headroom(&pool->ledger, request->leaf->account, headroom_mode, &headroom);
    uint32_t lines = headroom_exceeded(&pool->ledger, &headroom, &request->need->amounts);
    if (request->count > 0) quota_watch_begin(pool, request, &headroom, lines);
    return lines == 0;
}

bool quota_allows_offer(struct pool *pool, const struct allocation *allocation) {
    struct headroom headroom;
    allocation_suppose(pool, allocation, true);
    ledger_headroom(&pool->ledger, allocation->account,
                    allocation->offer.revocable ? HEADROOM_PREEMPTIBLE : HEADROOM_NEW, &headroom);
    allocation_suppose(pool, allocation, false);
    return headroom_exceeded(&pool->ledger, &headroom, &allocation->offer.resources) == 0;
}
