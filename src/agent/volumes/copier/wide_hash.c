/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/wide_hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

struct hash128 wide_hash_unchecked(const void *data, size_t len) {
    XXH128_hash_t h = XXH3_128bits(data, len);
    return (struct hash128){.lo = h.low64, .hi = h.high64};
}
