/* SPDX-License-Identifier: Apache-2.0
 * The demands of a role's batches have a fixed order: the highest priority first, and then the oldest batch. A machine
 * goes to the first demand that fits it.
 *
 * Thousands that are too large may stand before that one. So a leaf remembers, for a few sizes, how far a walk has come
 * without finding any, and the next walk begins there. */
#ifndef CONCLAVE_SCHEDULER_POOL_BATCH_ORDER_H
#define CONCLAVE_SCHEDULER_POOL_BATCH_ORDER_H

#include "base/ranking.h"
#include "scheduler/pool/demand.h"
#include "wire/resources_use.h"

#define SHORTCUTS 8

struct machine;
struct services_leaf;

struct shortcut { /* No demand before this key fits into this size. */
    struct resources_size size;
    uint64_t key;
};

struct demand_order { /* private */
    uint64_t order_key;
    struct ranked in_order;
};

struct leaf_order {         /* private */
    struct ranking ordered; /* the pending demands, without gangs */
    struct shortcut shortcuts[SHORTCUTS];
    uint32_t shortcut_next;
};

/* The demand with the lower key comes first. */
static inline uint64_t batch_order_key(const struct demand_order *order) {
    return order->order_key;
}

/* Puts the demand into the order of its leaf, or takes it out. */
void batch_order_set(struct demand *demand, bool waits);
/* Derives the key from the priority and this number. Returns whether it has changed. */
bool batch_order_renumber(struct demand *demand, uint64_t number);
/* Walks the pending demands whose size is within `size`, in their order. NULL begins, and NULL is the end. */
struct demand *batch_order_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                                const struct resources_size *size);
/* Returns the first demand that the machine could take if it were empty, as far as constraints are cached; or NULL. */
struct demand *batch_order_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m);

#endif
