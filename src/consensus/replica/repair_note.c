/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/repair_note.h"

#include "base/array.h"
#include "consensus/peers/peer_codec.h"

#define NOTE_MARK     5 /* no protobuf message starts with this byte */
#define HEAD_BYTES    2u
#define REPORT_VALUES 9u
#define RUN_VALUES    4u

static void head_encode(enum repair_note_kind kind, struct buf *ret) {
    (void)buf_append_byte(ret, NOTE_MARK);
    (void)buf_append_byte(ret, (uint8_t)kind);
}

static void values_encode(const uint64_t *values, size_t n, struct buf *ret) {
    for (size_t i = 0; i < n; i++)
        (void)buf_append_u64(ret, values[i]);
}

static bool values_decode(const uint8_t *data, uint64_t *ret, size_t n) {
    for (size_t i = 0; i < n; i++) {
        ret[i] = load_u64(data + 8 * i);
        if (ret[i] >= PEER_NUMBER_MAX) return false;
    }
    return true;
}

static bool run_is_valid(const struct entry_run *run) {
    return run->first > 0 && run->first <= run->last && run->term > 0 && run->prev_term <= run->term;
}

enum repair_note_kind repair_note_kind(const uint8_t *data, size_t len) {
    bool is_ours = len >= HEAD_BYTES && data[0] == NOTE_MARK && data[1] <= REPAIR_NOTE_ENTRIES;
    return is_ours ? (enum repair_note_kind)data[1] : REPAIR_NOTE_NONE;
}

void repair_report_encode(const struct repair_report *r, struct buf *ret) {
    const uint64_t values[REPORT_VALUES] = {r->term,          r->non_voting,  r->lost.end.index,
                                            r->lost.end.term, r->lost.length, r->end.index,
                                            r->end.term,      r->claim,       r->accepts_loss};
    head_encode(REPAIR_NOTE_REPORT, ret);
    values_encode(values, REPORT_VALUES, ret);
    for (const struct entry_run *run = r->runs.items; run < r->runs.items + r->runs.n; run++)
        values_encode((const uint64_t[RUN_VALUES]){run->first, run->last, run->term, run->prev_term}, RUN_VALUES, ret);
}

bool repair_report_decode(const uint8_t *data, size_t len, struct repair_report *ret) {
    const size_t runs_at = HEAD_BYTES + 8 * REPORT_VALUES, run_bytes = 8 * RUN_VALUES;
    uint64_t v[REPORT_VALUES];
    if (len < runs_at || (len - runs_at) % run_bytes != 0 || (len - runs_at) / run_bytes > CHAIN_RUNS_MAX) return false;
    if (!values_decode(data + HEAD_BYTES, v, REPORT_VALUES) || v[8] > 1) return false;
    ret->term = v[0];
    ret->non_voting = v[1];
    ret->lost = (struct log_extent){{v[2], v[3]}, v[4]};
    ret->end = (struct log_place){v[5], v[6]};
    ret->claim = v[7];
    ret->accepts_loss = v[8] != 0;
    ret->runs.n = 0;
    for (size_t at = runs_at; at < len; at += run_bytes) {
        if (!values_decode(data + at, v, RUN_VALUES)) return false;
        const struct entry_run run = {v[0], v[1], v[2], v[3]};
        if (!run_is_valid(&run)) return false;
        entry_runs_add(&ret->runs, run);
    }
    return true;
}

void repair_request_encode(const struct entry_run *wanted, struct buf *ret) {
    const uint64_t values[] = {wanted->first, wanted->last, wanted->term};
    head_encode(REPAIR_NOTE_REQUEST, ret);
    values_encode(values, ARRAY_SIZE(values), ret);
}

bool repair_request_decode(const uint8_t *data, size_t len, struct entry_run *ret) {
    uint64_t v[3];
    if (len != HEAD_BYTES + sizeof v || !values_decode(data + HEAD_BYTES, v, ARRAY_SIZE(v))) return false;
    *ret = (struct entry_run){v[0], v[1], v[2], 0};
    return run_is_valid(ret);
}

void repair_entries_encode(const struct raft_append_entries *entries, struct buf *ret) {
    const struct raft_message message = {.type = RAFT_IO_APPEND_ENTRIES, .append_entries = *entries};
    head_encode(REPAIR_NOTE_ENTRIES, ret);
    if (peer_message_encode(&message, ret) != 0) ret->failed = true;
}

bool repair_entries_decode(const uint8_t *data, size_t len, struct raft_message *ret) {
    if (peer_message_decode(data + HEAD_BYTES, len - HEAD_BYTES, ret) != 0) return false;
    if (ret->type == RAFT_IO_APPEND_ENTRIES && ret->append_entries.n_entries > 0) return true;
    peer_message_free(ret);
    return false;
}
