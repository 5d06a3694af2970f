/* SPDX-License-Identifier: Apache-2.0
 * The write-ahead log of one node: appends groups of records to a chain of segment files (wal_format.h), one write in
 * flight. What is appended while a write is under way goes into the next group, so the group grows with the load.
 *
 * The states of a segment file:
 *
 *   spare or new
 *     -> prepared   named as the next of the log; its content is meaningless
 *     -> begun      one write puts down its header and its first group
 *     -> final      its last group says so
 *     -> spare      again, when all its entries are below the cut
 *
 * FINAL is written only when the next file is prepared, so a log that ends in FINAL without a next file has lost one.
 *
 * After `fatal` nothing completes any more. */
#ifndef CONCLAVE_CONSENSUS_WAL_H
#define CONCLAVE_CONSENSUS_WAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/place.h"
#include "consensus/log/wal_format.h"
#include "consensus/log/wal_scan.h"

#define WAL_PENDING_MAX (256u << 20) /* bytes accepted and not durable: more is fatal */
#define WAL_SPARES_MAX  2u

struct wal; /* opaque */

struct wal_config {
    struct disk *disk;
    uint8_t cluster_id[16];
    uint64_t node_id;
    uint64_t segment_bytes; /* WAL_SEGMENT_MIN..WAL_SEGMENT_MAX, a multiple of DISK_BLOCK */
    uint64_t nonce_seed;    /* 0: from the kernel */
    unsigned seal_after_ms;
    void (*fatal)(void *data, const struct err *err);
    void (*idle)(void *data); /* after wal_stop, when the last thing under way has ended: the log may be freed */
    void *data;
};

/* Called when what was appended is durable, in the order of the calls; canceled: the log was closed first. */
typedef void (*wal_done_cb)(void *data, bool canceled);

/* Writes a log of one entry (index 1) into a directory without one, durably, before wal_open. */
int wal_bootstrap(const struct wal_config *config, const struct wal_record *first, struct err *err);

/* Opens for writing after what `scan` found (whose lists it takes over). Makes the first segment if there is none. */
int wal_open(const struct wal_config *config, struct wal_scan *scan, struct wal **ret, struct err *err);

/* Frees the log at once, and completes pending appends as canceled. Call it only when wal_idle, or after a simulated
 * crash. */
void wal_free(struct wal *w);
/* No write and no job is under way. */
bool wal_idle(const struct wal *w);
/* Begins nothing new from now on. */
void wal_stop(struct wal *w);

/* Appends records (entries, or one TRUNCATE or RESET), copied before it returns; `done` may be NULL. ERR_LIMIT: a
 * record is over wal_record_max; nothing was taken. Indexes of entries are counted. */
int wal_append(struct wal *w, const struct wal_record *records, size_t n, wal_done_cb done, void *data);
/* Data bytes that fit in one record. */
size_t wal_record_max(const struct wal *w);

/* Entries up to `index` are not needed any more: whole segments of them become spares. */
void wal_cut(struct wal *w, uint64_t index);
void wal_tick(struct wal *w, uint64_t now_ms);
/* Carried in each group from now on. */
void wal_set_vote_version(struct wal *w, uint64_t version);

uint64_t wal_first(const struct wal *w); /* index of the first entry on disk */
uint64_t wal_last(const struct wal *w);  /* of the last appended, durable or not */
uint64_t wal_last_durable(const struct wal *w);
uint64_t wal_group_number(const struct wal *w);            /* last durable group */
uint64_t wal_term_at(const struct wal *w, uint64_t index); /* 0: not there */
struct wal_mark {
    uint64_t group;       /* 0: none is known */
    struct log_place end; /* of the log after that group */
};
/* Returns the last durable group that is not a seal. */
struct wal_mark wal_last_records(const struct wal *w);
/* Bytes that can be written before another segment must be made: the rest of this one, the prepared one, the spares. */
uint64_t wal_room(const struct wal *w);
/* Writes the file name of the i-th segment in use. Returns false if there are fewer. */
bool wal_segment_file(const struct wal *w, size_t i, char ret[DISK_NAME_MAX]);

/* ---- scrubbing and repair (wal_rewrite.c) ---- */

/* The part of a segment file that is durable, and will not change while the file belongs to the log. */
struct wal_extent {
    uint64_t seq, nonce, bytes;
    uint64_t written; /* groups fill the file up to this offset, or up to a FINAL group; 0 in the prepared file */
};
/* Finds the first file of the log whose sequence number is at least `seq`. The prepared file is included. */
bool wal_extent_from(const struct wal *w, uint64_t seq, struct wal_extent *ret);
/* Returns false if the file no longer belongs to the log. A file leaves the log before it is renamed or removed. */
bool wal_mark_damaged(struct wal *w, uint64_t seq);
bool wal_damaged(const struct wal *w);

typedef struct wal_record (*wal_entry_cb)(void *ctx, uint64_t index);
/* Atomically replaces all segments with one that holds the entries after `index`, whose term is `term`. A verified
 * snapshot must cover the earlier entries. `entry` supplies each entry up to wal_last before the call returns. */
int wal_rewrite(struct wal *w, uint64_t index, uint64_t term, wal_entry_cb entry, void *ctx, struct err *err);
/* The same, but it also deletes the old segments and the spares, so that no file keeps an earlier entry. */
int wal_purge(struct wal *w, uint64_t index, uint64_t term, wal_entry_cb entry, void *ctx, struct err *err);
/* Returns true until a rewrite has ended, and all files that have left the log are gone. */
bool wal_replacing_files(const struct wal *w);
/* Returns why the last rewrite failed (code 0: it did not), in which case the old segments remain in use. */
const struct err *wal_rewrite_error(const struct wal *w);

struct wal_stats {
    uint64_t groups, seals, entries, bytes; /* since open */
    uint64_t pending_bytes, file_bytes, stalled_ms;
    const struct latency *latency; /* of writes since open; borrowed */
};
void wal_stats(const struct wal *w, struct wal_stats *ret);

#endif
