/* SPDX-License-Identifier: Apache-2.0
 * Keeps the leader's answers about services, and decides when to ask again and when an old answer must do. Pure.
 *
 * An answer expires 5 s after its lookup was sent, and a client gets the remaining time as its TTL. So while a leader
 * answers, nobody is sent to a copy later than 5 s after it has left the endpoints. */
#ifndef CONCLAVE_AGENT_DNS_CACHE_H
#define CONCLAVE_AGENT_DNS_CACHE_H

#include "base/map.h"
#include "base/queue.h"
#include "conclave/link.pb-c.h"

#define CACHE_FRESH_MS      5000
#define CACHE_EMPTY_MS      1000   /* the same for an answer without copies, so that a new service is found soon */
#define CACHE_STALE_MS      600000 /* old answers are given for so long after the leader was lost */
#define CACHE_RETRY_MS      200
#define CACHE_HOLD_MS       1000 /* a query waits so long for the leader before it gets an old answer */
#define CACHE_GIVE_UP_MS    4000 /* and so long if there is none; resolvers wait 5 s */
#define CACHE_KNOWN_BYTES   (32u << 20)
#define CACHE_UNKNOWN_BYTES (512u << 10)

struct dns_cache {
    struct map by_name;
    /* A full list drops what was used longest ago. There are two, so that wrong names cannot push services out. */
    struct cache_list {
        struct queue entries;
        size_t bytes, bytes_max;
    } known, unknown;
    bool linked; /* to a leader */
    uint64_t lost_ms;
};

struct cache_result {
    enum { CACHE_FRESH, CACHE_STALE, CACHE_WAIT, CACHE_FAIL } verdict;
    bool ask;                   /* the caller must send a Lookup now */
    ProtobufCBinaryData packed; /* Endpoints, if fresh or stale; valid until the next call */
    uint32_t ttl_s;
};

/* It begins without a leader. */
void dns_cache_init(struct dns_cache *cache, uint64_t now_ms);
void dns_cache_done(struct dns_cache *cache);
void dns_cache_linked(struct dns_cache *cache, bool linked, uint64_t now_ms);
/* Says what to do with a query that has waited so long. After CACHE_WAIT the caller tries again later. */
struct cache_result dns_cache_get(struct dns_cache *cache, const char *service, uint64_t waited_ms, uint64_t now_ms);
/* Keeps an answer, unless nobody asked for it or a newer one is there. */
void dns_cache_put(struct dns_cache *cache, const Conclave__Link__Endpoints *endpoints);

#endif
