/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

struct hash128 hash128_of(const void *data, size_t len) {
    XXH128_hash_t h = XXH3_128bits(data, len);
    return (struct hash128){.lo = h.low64, .hi = h.high64};
}

uint64_t hash64_of(const void *data, size_t len) {
    return XXH3_64bits(data, len);
}

struct hash_stream *hash_stream_new(void) {
    XXH3_state_t *state = XXH3_createState();
    if (state) (void)XXH3_128bits_reset(state);
    return (struct hash_stream *)state;
}

void hash_stream_add(struct hash_stream *s, const void *data, size_t len) {
    (void)XXH3_128bits_update((XXH3_state_t *)s, data, len);
}

struct hash128 hash_stream_sum(const struct hash_stream *s) {
    XXH128_hash_t h = XXH3_128bits_digest((const XXH3_state_t *)s);
    return (struct hash128){.lo = h.low64, .hi = h.high64};
}

void hash_stream_free(struct hash_stream *s) {
    (void)XXH3_freeState((XXH3_state_t *)s);
}

struct hash128 hash128_add(struct hash128 a, struct hash128 b) {
    uint64_t lo = a.lo + b.lo;
    return (struct hash128){.lo = lo, .hi = a.hi + b.hi + (lo < a.lo)};
}

struct hash128 hash128_sub(struct hash128 a, struct hash128 b) {
    return (struct hash128){.lo = a.lo - b.lo, .hi = a.hi - b.hi - (a.lo < b.lo)};
}

bool hash128_equal(struct hash128 a, struct hash128 b) {
    return a.lo == b.lo && a.hi == b.hi;
}

void hash128_hex(struct hash128 h, char ret[33]) {
    static const char digits[] = "0123456789abcdef";
    for (int i = 0; i < 16; i++) {
        ret[i] = digits[h.hi >> (60 - 4 * i) & 15];
        ret[16 + i] = digits[h.lo >> (60 - 4 * i) & 15];
    }
    ret[32] = '\0';
}
