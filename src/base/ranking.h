/* SPDX-License-Identifier: Apache-2.0
 * An intrusive ordered set: entries by a key, and those with equal keys in the order in which they came. Pure.
 *
 * It is a treap, so adding, removing and finding take logarithmic time. Unlike a heap it can be walked in order. */
#ifndef CONCLAVE_BASE_RANKING_H
#define CONCLAVE_BASE_RANKING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ranked {   /* all zero: in no ranking */
    uint64_t key; /* read only */
    /* private */
    struct ranked *above, *below[2];
    uint32_t priority;
};

struct ranking { /* all zero is the empty one */
    uint32_t count;
    /* private */
    uint32_t added;
    struct ranked *root;
};

#define RANKED_ENTRY(entry, type, field) ((type *)((char *)(entry)-offsetof(type, field)))

static inline bool ranked_is_in(const struct ranked *entry) {
    return entry->priority != 0;
}

/* Puts the entry behind all whose key is not larger. It may be in this ranking already. */
void ranking_put(struct ranking *ranking, struct ranked *entry, uint64_t key);
/* Removing an entry that is in no ranking is harmless. */
void ranking_remove(struct ranking *ranking, struct ranked *entry);
/* Returns the first entry whose key is not smaller, or NULL. */
struct ranked *ranking_from(const struct ranking *ranking, uint64_t key);
struct ranked *ranked_next(const struct ranked *entry); /* NULL behind the last */

#endif
