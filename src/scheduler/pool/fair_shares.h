/* SPDX-License-Identifier: Apache-2.0
 * Says whether a role holds more than its fair share, as a service of another role sees it. The two are compared where
 * their paths through the tree part. The share is that of `conclave role ls`: the roles in use divide by their weights.
 *
 * The tree orders only active roles. So the usage of all roles is derived from the state when it is asked for, and is
 * cached for one pass of preemption. Meanwhile it follows only the preemptible tasks and the nominations.
 *
 * For elastic.h it also compares the weighted shares of two such branches, as they would be after an eviction. */
#ifndef CONCLAVE_SCHEDULER_POOL_FAIR_SHARES_H
#define CONCLAVE_SCHEDULER_POOL_FAIR_SHARES_H

#include "base/slab.h"
#include "scheduler/pool/pool.h"

struct node;

struct fair_shares {                 /* private */
    struct slab_table usage_by_role; /* struct role_usage */
    uint64_t derived_ms;
    struct slab_table nominated_by_role; /* struct resources; unlike the usage, these sums are always current */
};

void fair_shares_init(struct pool *pool);
void fair_shares_forget(struct pool *pool);
/* Call it before role_exceeds_share, and while no victim is chosen. */
void fair_shares_renew(struct pool *pool);
/* A preemptible task of the role has started if `sign` is 1, and is going to end if `sign` is -1. */
void fair_shares_follow(struct pool *pool, uint32_t role, const struct resources *taken, int sign);
bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival);
/* The same, but the role's own tasks and each role between it and the parting must also exceed their shares. */
bool role_exceeds_share_throughout(struct pool *pool, uint32_t role, uint32_t rival);

/* Resources are nominated for the role if `sign` is 1, and no longer if `sign` is -1. */
void fair_shares_nominate(struct pool *pool, uint32_t role, const struct resources *amounts, int sign);
/* Walks the roles that have nominations. 0 begins, and 0 is the end. */
uint32_t fair_shares_nominated_after(const struct pool *pool, uint32_t role);

/* Computes the claim of the leaf's role: its share with `amounts`, and with all that is nominated or allocated for it.
 * Call fair_shares_renew first. The claim is valid for this cycle, until the next call. */
void fair_shares_claim(struct pool *pool, const struct node *leaf, const struct resources *amounts);

enum share_basis { BASIS_TASKS, BASIS_WITH_NOMINATIONS };
/* Whether the claim of `claimant` is at most the share of `role`, each divided by its weight. */
bool claim_is_within_share(struct pool *pool, uint32_t claimant, uint32_t role, enum share_basis basis);
/* Whether the claim is below that share, and would not be above it after the role has lost `loss`. */
bool claim_justifies_loss(struct pool *pool, uint32_t claimant, uint32_t role, enum share_basis basis,
                          const struct resources *loss);

#endif
