/* SPDX-License-Identifier: Apache-2.0
 * A set of borrowed texts, for finding one that is given twice. It is a struct map, which map_done frees. */
#ifndef CONCLAVE_BASE_NAME_SET_H
#define CONCLAVE_BASE_NAME_SET_H

#include <string.h>

#include "base/hash.h"
#include "base/map.h"

static inline bool name_set_equal(const void *ctx, const void *name, uint64_t value) {
    (void)ctx;
    return !strcmp((const char *)(uintptr_t)value, name);
}

/* Returns the set's own pointer to that text, or NULL. */
static inline const char *name_set_find(const struct map *set, const char *name) {
    return (const char *)(uintptr_t)map_get(set, hash64_of(name, strlen(name)), name_set_equal, NULL, name);
}

/* Returns false if the set has the text already. */
static inline bool name_set_add(struct map *set, const char *name) {
    uint64_t hash = hash64_of(name, strlen(name));
    if (map_get(set, hash, name_set_equal, NULL, name)) return false;
    map_put(set, hash, (uintptr_t)name);
    return true;
}

#endif
