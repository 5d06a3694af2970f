/* SPDX-License-Identifier: Apache-2.0
 * A slow and plain allocator that judges the pool. It adds up shares from the tasks, and what is free from the records,
 * and asks every leaf about every agent. It uses no order, index or cached verdict of the pool. */
#ifndef CONCLAVE_TESTS_POOL_ORACLE_H
#define CONCLAVE_TESTS_POOL_ORACLE_H

#include "quota_model.h"
#include "scheduler/pool/pool.h"

/* The planner polls for what only time changes, so the pool may rest beside a free agent for this long. */
#define ORACLE_GRACE_MS 700

struct client;
struct machine;

/* Judges an offer that is about to be made. 0, or ERR_CORRUPT with why it is wrong (invariant poorest_is_first). */
int pool_oracle_offer(const struct pool *pool, const struct client *client, const struct machine *m,
                      const struct resources *offered, bool in_order, struct err *err);
/* ERR_CORRUPT: the pool has nothing to do, and something that is wanted fits a free agent (invariant
 * pool_rests_empty). */
int pool_oracle_rests(const struct pool *pool, struct err *err);

struct quota_view {
    struct model model;
    uint32_t numbers[MODEL_ROLES]; /* of its roles */
};
/* Fills the model of limits and guarantees from tasks, allocations and slot reservations. False: no role has any. */
bool pool_oracle_quotas(const struct pool *pool, struct quota_view *ret);
/* Judges an allocation by how things stood before it (invariants offers_respect_limits and guarantees_stay_free). */
enum model_verdict pool_oracle_takes(const struct pool *pool, struct quota_view *before, uint32_t role,
                                     const struct resources *taken);
/* Judges a task that the last command has launched (invariant limit_is_never_passed). */
int pool_oracle_launch(const struct pool *pool, uint64_t task, struct err *err);

#endif
