/* SPDX-License-Identifier: Apache-2.0
 * The files of the usage history (docs/internals/AGENT-FORMATS.md). Every function blocks, and only one thread at a
 * time may use a store.
 *
 * A segment holds one hour of the wall clock. The newest two are heads, to which each round of samples is appended.
 * Older ones are compacted into blocks with one sample for each minute. Segments expire in the order of their creation
 * and never by date, so a step of the clock cannot delete the history.
 *
 * Samples that cannot be written wait in memory, where queries find them too. */
#ifndef CONCLAVE_AGENT_HISTORY_SEGMENTS_H
#define CONCLAVE_AGENT_HISTORY_SEGMENTS_H

#include "agent/common/disk_room.h"
#include "agent/history/record.h"

#define HISTORY_DIRECTORY    "history"
#define HISTORY_SEGMENTS_MAX (7 * 24 + 4) /* A few more than a week, because a step of the clock can take two. */

struct history_store; /* opaque */

/* Borrows the descriptor, and does no I/O yet. Returns NULL without memory. */
struct history_store *history_store_new(int work_fd);
void history_store_free(struct history_store *store);

/* Stores one round: records of any number, each with one sample of HISTORY_INTERVAL_S that begins at `start_s`.
 * `disk` describes the file system now. An error means that the round is only in memory, or that a head could not be
 * compacted. Sets *ret_omitted to the number of series that have exceeded their role's share. */
int history_store_add(struct history_store *store, uint64_t start_s, const struct buf *records,
                      const struct disk_room *disk, size_t *ret_omitted, struct err *err);
/* Visits at least the records that have samples in the range. A file that cannot be read is a gap. */
void history_store_read(struct history_store *store, uint64_t since_s, uint64_t until_s,
                        void (*visit)(void *ctx, struct history_record *record), void *ctx);
/* Returns the time of the sample that was stored first, or 0. */
uint64_t history_store_first_s(struct history_store *store);

#endif
