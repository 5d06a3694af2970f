/* SPDX-License-Identifier: Apache-2.0
 * Says whether a role holds more than its fair share, as a service of another role sees it. The two are compared where
 * their paths through the tree part. The share is that of `conclave role ls`: the roles in use divide by their weights.
 *
 * The tree orders only active roles. So the usage of all roles is derived from the state when it is asked for, and is
 * cached for one pass of preemption. Meanwhile it follows only the preemptible tasks. */
#ifndef CONCLAVE_SCHEDULER_POOL_FAIR_SHARES_H
#define CONCLAVE_SCHEDULER_POOL_FAIR_SHARES_H

#include "base/slab.h"
#include "scheduler/pool/pool.h"

struct fair_shares {                 /* private */
    struct slab_table usage_by_role; /* struct role_usage */
    uint64_t derived_ms;
};

void fair_shares_init(struct pool *pool);
void fair_shares_forget(struct pool *pool);
/* Call it before role_exceeds_share, and while no victim is chosen. */
void fair_shares_renew(struct pool *pool);
/* A preemptible task of the role has started if `sign` is 1, and is going to end if `sign` is -1. */
void fair_shares_follow(struct pool *pool, uint32_t role, const struct resources *taken, int sign);
bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival);

#endif
