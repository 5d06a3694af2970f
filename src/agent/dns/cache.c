/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/cache.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"

struct entry {
    struct cache_list *list;
    struct queue on_list;
    uint64_t asked_ms;          /* the last question; 0: none */
    uint64_t born_ms, life_ms;  /* of the answer */
    ProtobufCBinaryData packed; /* no data: there is no answer yet */
    char name[];
};

static uint64_t name_hash(const char *name) {
    return hash64_of(name, strlen(name));
}

static bool name_equal(const void *ctx, const void *name, uint64_t value) {
    (void)ctx;
    return !strcmp(((const struct entry *)(uintptr_t)value)->name, name);
}

static struct entry *entry_find(const struct dns_cache *cache, const char *name) {
    return (struct entry *)(uintptr_t)map_get(&cache->by_name, name_hash(name), name_equal, NULL, name);
}

static size_t entry_bytes(const struct entry *e) {
    return sizeof *e + strlen(e->name) + e->packed.len;
}

static void list_leave(struct entry *e) {
    e->list->bytes -= entry_bytes(e);
    queue_remove(&e->on_list);
}

/* Drops the oldest entries until so many bytes fit, or none is left. */
static void list_trim(struct dns_cache *cache, struct cache_list *list, size_t bytes) {
    for (struct queue *q = list->entries.next; q != &list->entries && list->bytes + bytes > list->bytes_max;) {
        struct entry *e = QUEUE_ENTRY(q, struct entry, on_list);
        q = q->next;
        list_leave(e);
        (void)map_drop(&cache->by_name, name_hash(e->name), (uintptr_t)e);
        free(e->packed.data);
        free(e);
    }
}

static void list_enter(struct dns_cache *cache, struct cache_list *list, struct entry *e) {
    list_trim(cache, list, entry_bytes(e));
    e->list = list;
    list->bytes += entry_bytes(e);
    queue_push(&list->entries, &e->on_list);
}

/* Finds or makes the entry, and marks it as used last. */
static struct entry *entry_use(struct dns_cache *cache, const char *name) {
    struct entry *e = entry_find(cache, name);
    if (e) {
        queue_remove(&e->on_list);
        queue_push(&e->list->entries, &e->on_list);
        return e;
    }
    size_t size = strlen(name) + 1;
    e = calloc(1, sizeof *e + size);
    CHECK(e);
    memcpy(e->name, name, size);
    map_put(&cache->by_name, name_hash(name), (uintptr_t)e);
    list_enter(cache, &cache->unknown, e);
    return e;
}

void dns_cache_init(struct dns_cache *cache, uint64_t now_ms) {
    *cache = (struct dns_cache){
        .known.bytes_max = CACHE_KNOWN_BYTES, .unknown.bytes_max = CACHE_UNKNOWN_BYTES, .lost_ms = now_ms};
    queue_init(&cache->known.entries);
    queue_init(&cache->unknown.entries);
}

void dns_cache_done(struct dns_cache *cache) {
    list_trim(cache, &cache->known, CACHE_KNOWN_BYTES);
    list_trim(cache, &cache->unknown, CACHE_UNKNOWN_BYTES);
    map_done(&cache->by_name);
}

void dns_cache_linked(struct dns_cache *cache, bool linked, uint64_t now_ms) {
    if (cache->linked && !linked) cache->lost_ms = now_ms;
    cache->linked = linked;
}

struct cache_result dns_cache_get(struct dns_cache *cache, const char *service, uint64_t waited_ms, uint64_t now_ms) {
    struct entry *e = entry_use(cache, service);
    struct cache_result ret = {.verdict = CACHE_WAIT, .packed = e->packed};
    uint64_t age_ms = now_ms - e->born_ms;
    uint64_t silent_ms = cache->linked ? 0 : now_ms - cache->lost_ms;
    if (silent_ms < waited_ms) silent_ms = waited_ms;
    /* An entry is refreshed at half its lifetime, so queries for a name in steady use never wait. */
    ret.ask = cache->linked && age_ms >= e->life_ms / 2 && (!e->asked_ms || now_ms - e->asked_ms >= CACHE_RETRY_MS);
    if (ret.ask) e->asked_ms = now_ms;
    if (age_ms < e->life_ms) {
        ret.verdict = CACHE_FRESH;
        ret.ttl_s = (uint32_t)((e->life_ms - age_ms) / 1000);
    } else if (e->packed.data && silent_ms >= CACHE_HOLD_MS && silent_ms < CACHE_STALE_MS) {
        ret.verdict = CACHE_STALE;
    } else if (waited_ms >= CACHE_GIVE_UP_MS) {
        ret.verdict = CACHE_FAIL;
    }
    return ret;
}

void dns_cache_put(struct dns_cache *cache, const Conclave__Link__Endpoints *endpoints) {
    struct entry *e = entry_find(cache, endpoints->lookup->service);
    uint64_t asked_ms = endpoints->lookup->asked_ms;
    if (!e || asked_ms > e->asked_ms || asked_ms < e->born_ms) return;
    uint8_t *data = malloc(protobuf_c_message_get_packed_size(&endpoints->base));
    CHECK(data);
    list_leave(e);
    free(e->packed.data);
    e->packed = (ProtobufCBinaryData){protobuf_c_message_pack(&endpoints->base, data), data};
    e->born_ms = asked_ms;
    e->life_ms = endpoints->n_copies ? CACHE_FRESH_MS : CACHE_EMPTY_MS;
    list_enter(cache, endpoints->exists ? &cache->known : &cache->unknown, e);
}
