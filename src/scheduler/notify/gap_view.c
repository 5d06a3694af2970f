/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/gap_view.h"

#include "base/buf.h"

/* A note has the mark, the term, and the rows: kind, fault, ID, and how long ago the row began and ended. */
#define NOTE_MARK 47 /* no protobuf message starts with this byte, so older masters discard the note */

static uint64_t ago_ms(int64_t at_ms, uint64_t now_ms) {
    return at_ms < (int64_t)now_ms ? (uint64_t)((int64_t)now_ms - at_ms) : 0;
}

static int64_t time_load(const uint8_t *at, uint64_t now_ms) {
    uint64_t ago = load_u64(at);
    return (int64_t)now_ms - (ago < GAP_LONG_AGO_MS ? (int64_t)ago : GAP_LONG_AGO_MS);
}

size_t gap_view_encode(const struct gap_view *view, uint64_t now_ms, uint8_t ret[GAP_NOTE_BYTES]) {
    uint8_t *at = ret + GAP_NOTE_HEAD_BYTES;
    ret[0] = NOTE_MARK;
    store_u64(ret + 1, view->term);
    for (const struct gap_row *row = view->rows; row < view->rows + view->count; row++, at += GAP_NOTE_ROW_BYTES) {
        at[0] = (uint8_t)row->kind;
        at[1] = (uint8_t)row->fault;
        store_u64(at + 2, row->id);
        store_u64(at + 10, ago_ms(row->from_ms, now_ms));
        store_u64(at + 18, ago_ms(row->until_ms, now_ms));
    }
    return (size_t)(at - ret);
}

bool gap_view_decode(const uint8_t *data, size_t len, uint64_t now_ms, struct gap_view *ret) {
    if (len < GAP_NOTE_HEAD_BYTES || data[0] != NOTE_MARK) return false;
    ret->term = load_u64(data + 1);
    ret->count = 0;
    for (size_t i = GAP_NOTE_HEAD_BYTES; i + GAP_NOTE_ROW_BYTES <= len && ret->count < GAP_VIEW_ROWS;
         i += GAP_NOTE_ROW_BYTES) {
        const uint8_t *at = data + i;
        if (at[0] < GAP_OBSERVED || at[0] > GAP_STOPPING || at[1] >= MASTER_FAULTS) continue;
        const struct gap_row row = {at[0], at[1], load_u64(at + 2), time_load(at + 10, now_ms),
                                    time_load(at + 18, now_ms)};
        if (row.from_ms <= row.until_ms) ret->rows[ret->count++] = row;
    }
    return true;
}

const struct gap_row *gap_view_find(const struct gap_view *view, enum gap_row_kind kind) {
    for (const struct gap_row *row = view->rows; row < view->rows + view->count; row++)
        if (row->kind == kind) return row;
    return NULL;
}
