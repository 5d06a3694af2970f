/* SPDX-License-Identifier: Apache-2.0
 * The leader's last answers about HTTP requests. Pure. Refusals make room first, so strangers displace no permit. */
#ifndef CONCLAVE_AGENT_LINK_PERMIT_CACHE_H
#define CONCLAVE_AGENT_LINK_PERMIT_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/rights.h"

#define PERMITS_MAX          256
#define PERMIT_MS            10000
#define PERMIT_LEADERLESS_MS 300000

struct permit {
    uint8_t key[16]; /* the hash of the question */
    uint64_t asked_ms;
    int status;             /* of HTTP; 0: this place is free */
    char why[RIGHTS_BYTES]; /* the reason of a refusal, or the rights of an owner */
};

struct permit_cache { /* begins as all zero */
    struct permit permits[PERMITS_MAX];
};

/* Returns the answer if it is recent enough, or NULL. */
const struct permit *permit_cache_find(const struct permit_cache *cache, const uint8_t key[16], uint64_t now_ms,
                                       bool has_leader);
void permit_cache_put(struct permit_cache *cache, const struct permit *permit);

#endif
