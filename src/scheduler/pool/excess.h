/* SPDX-License-Identifier: Apache-2.0
 * Says whether a role holds more than its fair share, as a service of another role sees it. The two are compared where
 * their ways through the tree part. The share is that of `conclave role ls`: the roles in use divide by their weights.
 */
#ifndef CONCLAVE_SCHEDULER_POOL_EXCESS_H
#define CONCLAVE_SCHEDULER_POOL_EXCESS_H

#include "scheduler/pool/pool.h"

void standings_init(struct pool *pool);
void standings_forget(struct pool *pool);
/* Call it before role_exceeds_share, and while no victim is chosen. */
void standings_renew(struct pool *pool);
/* A borrower of the role has come to stay, or is to go. */
void standings_follow(struct pool *pool, uint32_t role, const struct resources *taken, int sign);
bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival);

#endif
