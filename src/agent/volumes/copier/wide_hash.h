/* SPDX-License-Identifier: Apache-2.0
 * hash128_of, compiled for AVX2 on x86-64. Hashing is about half of a snapshot's pause without it. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_WIDE_HASH_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_WIDE_HASH_H

#include "base/hash.h"

struct hash128 wide_hash_unchecked(const void *data, size_t len);

static inline struct hash128 wide_hash(const void *data, size_t len) {
#ifdef __x86_64__
    if (!__builtin_cpu_supports("avx2")) return hash128_of(data, len);
#endif
    return wide_hash_unchecked(data, len);
}

#endif
