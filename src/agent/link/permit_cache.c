/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/permit_cache.h"

#include <string.h>

const struct permit *permit_cache_find(const struct permit_cache *cache, const uint8_t key[16], uint64_t now_ms,
                                       bool has_leader) {
    for (const struct permit *p = cache->permits; p < cache->permits + PERMITS_MAX; p++)
        if (p->status && !memcmp(p->key, key, sizeof p->key))
            return now_ms - p->asked_ms < (has_leader ? PERMIT_MS : PERMIT_LEADERLESS_MS) ? p : NULL;
    return NULL;
}

static uint64_t worth(const struct permit *p) {
    return p->asked_ms + (p->status == 200 ? PERMIT_LEADERLESS_MS : 0);
}

void permit_cache_put(struct permit_cache *cache, const struct permit *permit) {
    struct permit *place = cache->permits;
    for (struct permit *p = cache->permits; p < cache->permits + PERMITS_MAX; p++) {
        bool same = !memcmp(p->key, permit->key, sizeof p->key);
        if (same || worth(p) < worth(place)) place = p;
        if (same) break;
    }
    *place = *permit;
}
