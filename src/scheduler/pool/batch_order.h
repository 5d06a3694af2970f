/* SPDX-License-Identifier: Apache-2.0
 * The order of the demands of a role's batches. A machine goes to the first demand that fits it.
 *
 * A lane holds the demands of one user at one priority, the oldest batch first. Lanes are ordered by priority, and then
 * by the dominant share of their running tasks. Lanes with equal shares take turns. Starting a task therefore moves one
 * lane, however many batches it has. */
#ifndef CONCLAVE_SCHEDULER_POOL_BATCH_ORDER_H
#define CONCLAVE_SCHEDULER_POOL_BATCH_ORDER_H

#include "scheduler/pool/demand.h"
#include "scheduler/pool/fit_order.h"

struct machine;
struct services_leaf;

struct demand_order { /* private */
    uint64_t order_key;
    struct fit_entry in_order;
    struct ranked in_searchers;
    uint64_t unplaceable_until_ms; /* No quota is saved for it before then, because it fitted no machine. */
};

struct leaf_order { /* private */
    struct fit_order pending_lanes;
    struct ranking searching_lanes;
    struct resources_size share_divisor; /* with which the keys of those lanes were computed */
};

/* Puts the demand into the order of its leaf, or takes it out. Gangs are not in the order. */
void batch_order_set(struct demand *demand, bool waits);
/* Sets whether a pending demand has to search the index. */
void batch_order_search_set(struct demand *demand, bool searches);
/* Returns the first of the demands that have to search. There must be one. */
struct demand *batch_order_searcher(struct pool *pool, struct services_leaf *leaf);
/* Walks the pending demands whose size is within `size`, in their order. NULL begins, and NULL is the end. */
struct demand *batch_order_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                                const struct resources_size *size);
/* Returns the first demand that the machine could take if it were empty, as far as constraints are cached; or NULL. */
struct demand *batch_order_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m);
/* Whether `a` has a higher priority than `b`, or the same priority and a user with a lower share. */
bool batch_order_outranks(const struct demand *a, const struct demand *b);
/* Whether the demand must leave the rest of its role's limit to another user. `seed` is as in struct packing_terms. */
bool batch_order_saves_quota(struct pool *pool, const struct demand *demand, struct machine *seed);

#endif
