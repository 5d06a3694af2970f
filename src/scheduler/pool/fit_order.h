/* SPDX-License-Identifier: Apache-2.0
 * An ordered set that finds its first entry that fits into a given size. Entries with equal keys keep the order in
 * which they were put.
 *
 * Thousands of entries that are too large may come first. The set therefore remembers, for a few sizes, how far a walk
 * got without a match, and the next walk starts there. */
#ifndef CONCLAVE_SCHEDULER_POOL_FIT_ORDER_H
#define CONCLAVE_SCHEDULER_POOL_FIT_ORDER_H

#include "base/ranking.h"
#include "wire/resources_use.h"

#define SHORTCUTS 8

struct fit_entry { /* read only */
    struct ranked ranked;
    struct resources_size size;
};

struct shortcut { /* No entry before `start` fits into this size. */
    struct resources_size size;
    struct ranked *start; /* NULL is the end of the order. */
};

struct fit_order {          /* All zero is the empty set. */
    struct ranking entries; /* read only */
    /* private */
    struct shortcut shortcuts[SHORTCUTS];
    uint32_t shortcut_count, shortcut_next;
};

static inline struct fit_entry *fit_entry_of(const struct ranked *ranked) {
    return ranked ? RANKED_ENTRY(ranked, struct fit_entry, ranked) : NULL;
}

/* Adds or updates the entry. It keeps its position if its key is unchanged. */
void fit_order_put(struct fit_order *order, struct fit_entry *entry, uint64_t key, struct resources_size size);
/* The entry need not be in the set. */
void fit_order_remove(struct fit_order *order, struct fit_entry *entry);
/* Walks the entries that fit into `size`, and charges *work for skipped ones. NULL begins, and NULL is the end. */
struct fit_entry *fit_order_next(struct fit_order *order, const struct fit_entry *after,
                                 const struct resources_size *size, int64_t *work);

#endif
