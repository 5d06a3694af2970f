/* SPDX-License-Identifier: Apache-2.0 */
#include "base/ranking.h"

/* The finalizer of MurmurHash3, so that the shape of the tree is the same in every run. Never 0. */
static uint32_t priority_of(uint32_t n) {
    n = (n ^ n >> 16) * 0x85ebca6bu;
    n = (n ^ n >> 13) * 0xc2b2ae35u;
    return (n ^ n >> 16) | 1;
}

static struct ranked **link_to(struct ranking *ranking, const struct ranked *entry) {
    return entry->above ? &entry->above->below[entry->above->below[1] == entry] : &ranking->root;
}

/* Lifts an entry over the one above it, and keeps the order. */
static void rotate_up(struct ranking *ranking, struct ranked *entry) {
    struct ranked *above = entry->above;
    int side = above->below[1] == entry;
    struct ranked *between = entry->below[!side];
    *link_to(ranking, above) = entry;
    entry->above = above->above;
    entry->below[!side] = above;
    above->above = entry;
    above->below[side] = between;
    if (between) between->above = above;
}

void ranking_remove(struct ranking *ranking, struct ranked *entry) {
    if (!ranked_is_in(entry)) return;
    while (entry->below[0] && entry->below[1])
        rotate_up(ranking, entry->below[entry->below[1]->priority > entry->below[0]->priority]);
    struct ranked *only = entry->below[entry->below[0] == NULL];
    *link_to(ranking, entry) = only;
    if (only) only->above = entry->above;
    *entry = (struct ranked){.key = entry->key};
    ranking->count--;
}

void ranking_put(struct ranking *ranking, struct ranked *entry, uint64_t key) {
    struct ranked **link = &ranking->root, *above = NULL;
    ranking_remove(ranking, entry);
    for (; *link; link = &above->below[key >= above->key])
        above = *link;
    *entry = (struct ranked){.key = key, .above = above, .priority = priority_of(++ranking->added)};
    *link = entry;
    while (entry->above && entry->priority > entry->above->priority)
        rotate_up(ranking, entry);
    ranking->count++;
}

struct ranked *ranking_from(const struct ranking *ranking, uint64_t key) {
    struct ranked *found = NULL;
    for (struct ranked *at = ranking->root; at; at = at->below[at->key < key])
        if (at->key >= key) found = at;
    return found;
}

struct ranked *ranked_next(const struct ranked *entry) {
    struct ranked *at = entry->below[1];
    if (at) {
        while (at->below[0])
            at = at->below[0];
        return at;
    }
    while (entry->above && entry->above->below[1] == entry)
        entry = entry->above;
    return entry->above;
}
