/* SPDX-License-Identifier: Apache-2.0
 * A slow and plain allocator that judges the pool. It adds up shares from the tasks, and what is free from the records,
 * and asks every leaf about every agent. It uses no order, index or cached verdict of the pool. */
#ifndef CONCLAVE_TESTS_POOL_ORACLE_H
#define CONCLAVE_TESTS_POOL_ORACLE_H

#include "scheduler/pool/pool.h"

/* The planner polls for what only time changes, so the pool may rest beside a free agent for this long. */
#define ORACLE_GRACE_MS 700

struct bidder;
struct machine;

/* Judges an offer that is about to be made. 0, or ERR_CORRUPT with why it is wrong (invariant poorest_is_first). */
int pool_oracle_offer(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                      const struct resources *offered, struct err *err);
/* ERR_CORRUPT: the pool has nothing to do, and something that is wanted fits a free agent (invariant
 * pool_rests_empty). */
int pool_oracle_rests(const struct pool *pool, struct err *err);

#endif
