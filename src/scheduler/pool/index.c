/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/index.h"

#include "scheduler/pool/private.h"

/* On each axis, the first class is for less than one unit. Then comes a class for each doubling, or for each fourfold
 * in the case of memory. */
#define DEVICE_CLASSES    5
#define PROCESSOR_CLASSES 12
#define MEMORY_CLASSES    8
_Static_assert(BUCKETS == 1 + DEVICE_CLASSES * PROCESSOR_CLASSES * MEMORY_CLASSES, "bucket 0 is none");

static uint32_t class_of(int64_t milli, int64_t unit, unsigned shift, uint32_t classes) {
    uint32_t class = 0;
    for (int64_t units = milli / unit; units > 0 && class < classes - 1; units >>= shift)
        class += 1;
    return class;
}

uint32_t bucket_of(const struct resources_size *size) {
    uint32_t devices = class_of(size->milli[AXIS_DEVICES], 1000, 1, DEVICE_CLASSES);
    uint32_t processors = class_of(size->milli[AXIS_PROCESSORS], 125, 1, PROCESSOR_CLASSES);
    uint32_t memory = class_of(size->milli[AXIS_MEMORY], 32000, 2, MEMORY_CLASSES);
    return 1 + (devices * PROCESSOR_CLASSES + processors) * MEMORY_CLASSES + memory;
}

bool bucket_reaches(uint32_t bucket, uint32_t least) {
    uint32_t has = bucket - 1, needs = least - 1;
    return has >= needs && has % MEMORY_CLASSES >= needs % MEMORY_CLASSES &&
           has / MEMORY_CLASSES % PROCESSOR_CLASSES >= needs / MEMORY_CLASSES % PROCESSOR_CLASSES;
}

void index_put(struct pool *pool, struct machine *m, uint32_t bucket) {
    if (m->index.bucket_number == bucket) return;
    if (!m->index.bucket_number) (void)bits_add(&pool->index.indexed, m->number);
    if (!bucket) (void)bits_drop(&pool->index.indexed, m->number);
    if (m->index.bucket_number) (void)bits_drop(&pool->index.buckets[m->index.bucket_number], m->number);
    if (m->index.bucket_number && pool->index.buckets[m->index.bucket_number].count == 0)
        (void)bits_drop(&pool->index.filled, m->index.bucket_number);
    if (bucket) (void)bits_add(&pool->index.buckets[bucket], m->number);
    if (bucket) (void)bits_add(&pool->index.filled, bucket);
    m->index.bucket_number = bucket;
}

void index_done(struct pool *pool) {
    bits_clear(&pool->index.filled);
    bits_clear(&pool->index.indexed);
    for (size_t i = 0; i < BUCKETS; i++)
        bits_clear(&pool->index.buckets[i]);
}
