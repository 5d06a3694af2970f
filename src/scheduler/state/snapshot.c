/* SPDX-License-Identifier: Apache-2.0
 * Writing a snapshot: in one piece, a walk over the records; or bit by bit. Then the walk goes on a little at each
 * call. epoch_save writes a record just before it is changed or dropped, unless the walk has already reached it. So the
 * snapshot is the state at the moment of state_snapshot_begin, with its records in any order. A change waits for the
 * encoding of one record at most. */
#include "scheduler/state/snapshot.h"

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/state_private.h"

static void record_append(struct buf *ret, enum record_kind kind, const uint8_t *data, size_t len) {
    CHECK(len <= SNAPSHOT_RECORD_MAX);
    buf_append_byte(ret, (uint8_t)kind);
    buf_append_u32(ret, (uint32_t)len);
    buf_append(ret, data, len);
}

static void one_append(const struct state *state, enum record_kind kind, const void *record, struct buf *ret) {
    size_t len = record_bytes(state, kind, record, false);
    record_append(ret, kind, state->scratch->data, len);
}

/* Returns how many records the beginning has. */
static uint32_t begin_append(const struct state *state, struct buf *ret) {
    enum record_kind kind;
    const void *record;
    uint32_t i = 0;
    buf_append(ret, SNAPSHOT_MAGIC, SNAPSHOT_MAGIC_BYTES);
    for (; head_record(state, i, &kind, &record); i++)
        one_append(state, kind, record, ret);
    return i;
}

static void end_append(const struct state *state, uint64_t records, struct hash128 hash, struct buf *ret) {
    struct end_record end = {.records = records,
                             .hash_kind = STATE_HASH_KIND == SNAPSHOT_HASH_KIND_UNNAMED ? 0 : STATE_HASH_KIND};
    hash_store(hash, end.hash);
    one_append(state, RECORD_END, &end, ret);
}

/* ---- in one piece ---- */

int state_snapshot(const struct state *state, struct buf *ret) {
    CHECK(state->touched_count == 0);
    uint64_t records = begin_append(state, ret);
    for (enum record_kind kind = RECORD_AGENT; kind <= RECORD_LAST; kind = record_table_after(kind)) {
        const struct slab_table *table = table_of(state, kind);
        uint64_t number = 0;
        for (const void *r = slab_next(table, 0, &number); r && !ret->failed;
             r = slab_next(table, number + 1, &number)) {
            one_append(state, kind, r, ret);
            records++;
        }
    }
    end_append(state, records, state_hash(state), ret);
    return ret->failed ? ERR_LIMIT : 0;
}

/* ---- bit by bit ---- */

void state_snapshot_begin(struct state *state) {
    struct epoch *e = &state->epoch;
    CHECK(!e->active && state->touched_count == 0);
    uint64_t round = e->round + 1, exempt_bytes = 0;
    *e = (struct epoch){.active = true, .round = round, .kind = RECORD_AGENT, .hash = state_hash(state)};
    for (enum record_kind kind = RECORD_AGENT; kind <= RECORD_LAST; kind = record_table_after(kind)) {
        e->end[kind] = table_end(state, kind);
        e->records += slab_count(table_of(state, kind));
        if (bounds_count(kind, 1) == 0) exempt_bytes += slab_count(table_of(state, kind)) * SNAPSHOT_RECORD_MAX;
    }
    buf_init(&e->ready, SIZE_MAX / 2);
    e->written = begin_append(state, &e->ready);
    /* Each record is written once, and has at most the bytes that it counts for (bounds.h), unless it is exempt. */
    e->ready.max = e->ready.len + state->bytes + exempt_bytes + e->records * SNAPSHOT_RECORD_BYTES;
    e->records += e->written;
}

void epoch_save(struct state *state, enum record_kind kind, uint64_t number) {
    struct epoch *e = &state->epoch;
    CHECK(e->active);
    if (number >= e->end[kind] || kind < e->kind || (kind == e->kind && number < e->next)) return;
    struct slab_table *table = table_of(state, kind);
    if (slab_mark(table, number, e->round)) return;
    one_append(state, kind, slab_get(table, number), &e->ready);
    CHECK(!e->ready.failed); /* without memory a replica cannot go on */
    e->written++;
}

/* Writes the next record that nobody has written; false after the last one. */
static bool epoch_step(struct state *state, struct buf *ret) {
    struct epoch *e = &state->epoch;
    while (e->kind <= RECORD_LAST) {
        struct slab_table *table = table_of(state, e->kind);
        uint64_t number = 0;
        const void *record = slab_next(table, e->next, &number);
        if (!record || number >= e->end[e->kind]) {
            e->kind = record_table_after(e->kind);
            e->next = 0;
            continue;
        }
        e->next = number + 1;
        if (slab_mark(table, number, e->round)) continue;
        one_append(state, e->kind, record, ret);
        e->written++;
        return true;
    }
    return false;
}

/* Hands out at most `bytes` of what waits: after a stall of the disk it may be much, and to copy it takes time. */
static void ready_take(struct epoch *e, size_t bytes, struct buf *ret) {
    size_t left = e->ready.len - e->ready_at;
    if (bytes > left) bytes = left;
    buf_append(ret, e->ready.data + e->ready_at, bytes);
    e->ready_at += bytes;
    if (e->ready_at < e->ready.len) return;
    buf_clear(&e->ready);
    e->ready_at = 0;
}

int state_snapshot_more(struct state *state, size_t bytes, struct buf *ret, bool *ret_end) {
    struct epoch *e = &state->epoch;
    size_t wanted = bytes < SIZE_MAX - ret->len ? ret->len + bytes : SIZE_MAX;
    if (!e->active) return ERR_CLOSED;
    if (e->ready.len) ready_take(e, bytes, ret);
    bool more = true;
    while (more && ret->len < wanted && !ret->failed)
        more = epoch_step(state, ret);
    if (!more) {
        CHECK(e->written == e->records);
        end_append(state, e->records, e->hash, ret);
    }
    if (ret->failed) return ERR_LIMIT;
    if (!more) state_snapshot_end(state);
    *ret_end = !more;
    return 0;
}

void state_snapshot_end(struct state *state) {
    struct epoch *e = &state->epoch;
    buf_done(&e->ready);
    e->active = false;
}

bool state_snapshot_active(const struct state *state) {
    return state->epoch.active;
}

/* ---- one by one ---- */

void state_records(const struct state *state,
                   bool (*cb)(void *ctx, enum record_kind kind, uint64_t number, const uint8_t *data, size_t len),
                   void *ctx) {
    enum record_kind kind;
    const void *record;
    bool more = true;
    for (uint32_t i = 0; more && head_record(state, i, &kind, &record); i++) {
        size_t len = record_bytes(state, kind, record, false);
        uint64_t number = kind == RECORD_MEMBER ? ((const struct member_record *)record)->id : 0;
        more = cb(ctx, kind, number, state->scratch->data, len);
    }
    for (kind = RECORD_AGENT; kind <= RECORD_LAST; kind = record_table_after(kind)) {
        const struct slab_table *table = table_of(state, kind);
        uint64_t number = 0;
        for (record = slab_next(table, 0, &number); record && more; record = slab_next(table, number + 1, &number)) {
            size_t len = record_bytes(state, kind, record, false);
            more = cb(ctx, kind, number, state->scratch->data, len);
        }
    }
}

const uint8_t *state_task_record(const struct state *state, const struct task *task, size_t *ret_len) {
    *ret_len = record_bytes(state, RECORD_TASK, task, false);
    return state->scratch->data;
}
