/* SPDX-License-Identifier: Apache-2.0
 * The index finds machines by size. It sorts them into buckets by the logarithms of their obtainable devices,
 * processors and memory. */
#ifndef CONCLAVE_SCHEDULER_POOL_INDEX_H
#define CONCLAVE_SCHEDULER_POOL_INDEX_H

#include "base/bits.h"
#include "scheduler/pool/pool.h"
#include "wire/resources_use.h"

#define BUCKETS 481

struct machine;

struct machine_index { /* private */
    uint32_t bucket_number;
};

struct size_index { /* private */
    struct bits buckets[BUCKETS];
    struct bits filled, indexed;
};

/* Returns 0 if nothing can be obtained on the machine. */
static inline uint32_t machine_bucket(const struct machine_index *entry) {
    return entry->bucket_number;
}

/* Returns the agents of one bucket. */
static inline const struct bits *index_bucket(const struct size_index *index, uint64_t bucket) {
    return &index->buckets[bucket];
}

/* Returns the numbers of the buckets that are not empty. */
static inline const struct bits *index_filled_buckets(const struct size_index *index) {
    return &index->filled;
}

/* Returns the agents of all buckets. */
static inline const struct bits *index_agents(const struct size_index *index) {
    return &index->indexed;
}

/* Moves the machine into that bucket. Bucket 0 takes it out of the index. */
void index_put(struct pool *pool, struct machine *m, uint32_t bucket);
void index_done(struct pool *pool);
uint32_t bucket_of(const struct resources_size *size);
/* Whether a machine of that bucket may have as much as one of the bucket `least`. */
bool bucket_reaches(uint32_t bucket, uint32_t least);

#endif
