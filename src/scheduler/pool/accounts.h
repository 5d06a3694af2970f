/* SPDX-License-Identifier: Apache-2.0
 * Keeps the ledger (ledger.h) in step with the state, the allocations, the slot reservations and the nominations, and
 * answers what the quotas allow. */
#ifndef CONCLAVE_SCHEDULER_POOL_ACCOUNTS_H
#define CONCLAVE_SCHEDULER_POOL_ACCOUNTS_H

#include "scheduler/pool/tree.h"

struct allocation;
struct nomination;
struct pending_request;
struct slot_reservation;

struct accounts {           /* private */
    uint64_t quota_changes; /* state_quota_changes when the ledger was made */
    bool forgotten;
};

/* Whether a limit or a guarantee could keep anything from the leaf. */
static inline bool quota_applies(const struct ledger *ledger, const struct node *leaf) {
    return leaf->account || ledger->guarantees;
}

void accounts_init(struct pool *pool);
/* What the role consumes may have changed. */
void accounts_follow(struct pool *pool, uint32_t role);

/* These three enter something into the ledger if `sign` is 1, and take it out if `sign` is -1. */
void allocation_charge(struct pool *pool, const struct allocation *allocation, int sign);
void slot_reservation_charge(struct pool *pool, const struct slot_reservation *reservation, int sign);
void nomination_charge(struct ledger *ledger, struct account *account, const struct nomination *nomination, int sign);
/* Makes the ledger as it would be if the allocation had ended, or undoes that. */
void allocation_suppose(struct pool *pool, const struct allocation *allocation, bool ended);

/* ---- a change of quotas ---- */

bool accounts_are_stale(const struct pool *pool);
/* Ends all accounts. Nothing may use its pointer to one before accounts_renew. */
void accounts_forget(struct pool *pool);
/* Makes a new ledger from the state and the tables of the pool. */
void accounts_derive(const struct pool *pool, struct ledger *ret);
void accounts_renew(struct pool *pool);

/* ---- what is allowed ---- */

/* Reduces the resources to the headroom, and returns the lines that it has reduced, as bits. */
uint32_t headroom_cap(const struct pool *pool, const struct headroom *headroom, struct resources *resources);
/* Whether one task of the request may start. If not, a pending request begins to wait for more headroom. */
bool quota_allows_request(struct pool *pool, struct pending_request *request, enum headroom_mode headroom_mode);
/* Whether an outstanding offer could still be made under the current quotas. */
bool quota_allows_offer(struct pool *pool, const struct allocation *allocation);

#endif
