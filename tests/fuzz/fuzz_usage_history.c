/* SPDX-License-Identifier: Apache-2.0
 * A file of the usage history, both as it is and with valid checksums. Two newlines separate the bodies of the
 * records. A rollup must respect its budget, and a query must return valid JSON. */
#include "agent/common/sealed.h"
#include "agent/history/rollup.h"
#include "history_samples.h"

#define BUDGET 300

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void bodies_seal(const uint8_t *data, size_t size, struct buf *ret) {
    static const uint8_t head[SEALED_HEAD];
    while (size > 0) {
        const uint8_t *separator = memmem(data, size, "\n\n", 2);
        const size_t len = separator ? (size_t)(separator - data) : size, start = ret->len;
        CHECK(buf_append(ret, head, sizeof head) == 0 && buf_append(ret, data, len) == 0);
        sealed_close(ret->data + start, ret->len - start, load_u32("CNH1"));
        data += separator ? len + 2 : len;
        size -= separator ? len + 2 : len;
    }
}

static void rollup_check(const struct buf *file) {
    struct rollup_plan plan = {HISTORY_EPOCH_S, HISTORY_EPOCH_S + HISTORY_HOUR_S, {60, 300, HISTORY_HOUR_S}, BUDGET};
    struct history_record record;
    struct history_sample sample;
    struct buf block;
    size_t offset = 0, machine_bytes = 0;
    buf_init(&block, 64u << 20);
    (void)history_rollup(file, &plan, &block);
    for (size_t start = 0; history_record_next(block.data, block.len, &offset, &record); start = offset) {
        if (start == 0 && record.key.kind == SERIES_MACHINE) machine_bytes = offset;
        CHECK(history_sample_next(&record, &sample) && sample.start_s >= plan.since_s && sample.start_s < plan.until_s);
    }
    CHECK(!block.failed && offset == block.len && block.len - machine_bytes <= BUDGET);
    buf_done(&block);
}

/* The disk is full, so the store keeps the round in memory. */
static void query_check(const struct buf *file) {
    const struct disk_room disk = {0};
    const struct history_query query = {
        .since_s = HISTORY_EPOCH_S, .step_s = 10, .steps = 2, .limit = 3, .viewer = caller_unchecked};
    struct history_store *store = history_store_new(-1);
    struct arena arena;
    size_t omitted;
    arena_init(&arena, 16u << 20);
    CHECK(store && history_store_add(store, HISTORY_EPOCH_S, file, &disk, &omitted, NULL) != 0);
    CHECK(history_get(store, &query, &arena)->n_series <= 2 + query.limit);
    history_store_free(store);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct buf file;
    if (size > 65536) return 0;
    buf_init(&file, 4u << 20);
    (void)buf_append(&file, data, size);
    bodies_seal(data, size, &file);
    rollup_check(&file);
    query_check(&file);
    buf_done(&file);
    return 0;
}
