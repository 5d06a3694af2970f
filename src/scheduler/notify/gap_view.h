/* SPDX-License-Identifier: Apache-2.0
 * What one master has observed while there was no leader, and the note in which it tells the next leader. Pure.
 *
 * Times are monotonic times of this process. They are signed, because a gap can begin before this host has booted. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_GAP_VIEW_H
#define CONCLAVE_SCHEDULER_NOTIFY_GAP_VIEW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/health/masters.h"

#define GAP_VIEW_AGENTS     64
#define GAP_VIEW_ROWS       (2 + HEALTH_MASTERS_MAX + GAP_VIEW_AGENTS)
#define GAP_NOTE_HEAD_BYTES 9
#define GAP_NOTE_ROW_BYTES  26
#define GAP_NOTE_BYTES      (GAP_NOTE_HEAD_BYTES + GAP_VIEW_ROWS * GAP_NOTE_ROW_BYTES)
#define GAP_LONG_AGO_MS     (INT64_C(1) << 48)

/* Masters send these numbers to each other. The comments say what a row's `id` is. */
enum gap_row_kind {
    GAP_OBSERVED = 1, /* the time in which the sender was running; how much of it the agents were silent, in percent */
    GAP_STOPPED = 2,  /* the time in which the sender was stopped or paused; the sender */
    GAP_MASTER = 3,   /* a master that did not work */
    GAP_AGENT = 4,    /* the number of an agent that was silent */
    GAP_STOPPING = 5, /* the sender, which is being stopped in an orderly way; this row has a note of its own */
};

struct gap_row {
    enum gap_row_kind kind;
    enum master_fault fault; /* of a master */
    uint64_t id;
    int64_t from_ms, until_ms;
};

struct gap_view {
    uint64_t term; /* that has ended the gap */
    size_t count;
    struct gap_row rows[GAP_VIEW_ROWS];
};

/* Returns the size of the note. */
size_t gap_view_encode(const struct gap_view *view, uint64_t now_ms, uint8_t ret[GAP_NOTE_BYTES]);
/* Returns false if this is another kind of note. It skips rows that it does not understand. */
bool gap_view_decode(const uint8_t *data, size_t len, uint64_t now_ms, struct gap_view *ret);
/* Returns the first row of that kind, or NULL. */
const struct gap_row *gap_view_find(const struct gap_view *view, enum gap_row_kind kind);

#endif
