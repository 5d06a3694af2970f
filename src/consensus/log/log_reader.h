/* SPDX-License-Identifier: Apache-2.0
 * The entries of a node's log as a stream, for inspection: reads only, in constant memory, also beside the running
 * process (open the directory with disk_file_open_readonly).
 *
 * The reader scans the log twice, because a TRUNCATE or RESET record comes after the entries that it removes. Opening
 * notes these records. Walking then delivers the remaining entries in index order. The reader leaves out what was
 * written after it was opened, and a tail that is torn or being written. The last entries may be uncommitted, because
 * the log does not record the commit index. */
#ifndef CONCLAVE_CONSENSUS_LOG_READER_H
#define CONCLAVE_CONSENSUS_LOG_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/identity.h"

struct log_reader; /* opaque */

struct log_span {
    uint64_t first, last; /* entries; first > last when the log is empty */
    uint64_t first_term;  /* of the entry before `first`, as far as known */
    uint64_t last_term;   /* of `last`, or of the entry before an empty log */
    uint64_t torn_bytes;  /* of an unfinished write at the end, left out */
};

/* The disk is borrowed until the reader is closed. ERR_CORRUPT: the log is damaged (the text names file, offset and
 * remedy); *ret is set all the same and hands out the entries before the damage. Other errors: *ret is NULL.
 * ERR_NOT_FOUND: the directory is empty; ERR_LIMIT: over a million truncations. What looks damaged while it is being
 * written is read again a few times before it is believed. */
int log_reader_open(struct disk *disk, struct log_reader **ret, struct err *err);
/* The same for a directory of another format with the same segments, whose identity the caller has read. */
int log_reader_open_as(struct disk *disk, const struct identity *identity, struct log_reader **ret, struct err *err);
const struct log_span *log_reader_span(const struct log_reader *r);
/* Returns the damage that ends the readable part, as log_reader_open reported it, or NULL. */
const struct err *log_reader_damage(const struct log_reader *r);
void log_reader_close(struct log_reader *r); /* NULL is fine */

/* Types of entries, as exports and the API have them too. */
#define LOG_ENTRY_COMMANDS      1
#define LOG_ENTRY_BARRIER       2
#define LOG_ENTRY_CONFIGURATION 3

/* One entry. `type` is one of LOG_ENTRY_*. `data` is borrowed for the call. Return false to stop. */
typedef bool (*log_entry_cb)(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len);

/* Calls cb for the entries from..to (inclusive, in order; clipped to the span). ERR_CORRUPT: as at opening; entries
 * before the damage have been shown. ERR_BUSY: files were recycled meanwhile faster than they could be read. */
int log_reader_walk(struct log_reader *r, uint64_t from, uint64_t to, log_entry_cb cb, void *ctx, struct err *err);

#endif
