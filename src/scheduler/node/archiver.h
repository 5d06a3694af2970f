/* SPDX-License-Identifier: Apache-2.0
 * Fills this master's archive (consensus/log/log_archive.h). Applied entries are copied into a chunk. libuv's pool
 * writes the chunk when it is full, or when a snapshot begins: until then the log has its entries, also after a crash.
 *
 * The cluster never waits for the archive. If the disk is too slow, too full or faulty, the archive gets a gap. */
#ifndef CONCLAVE_SCHEDULER_NODE_ARCHIVER_H
#define CONCLAVE_SCHEDULER_NODE_ARCHIVER_H

#include <uv.h>

#include "consensus/log/log_archive.h"
#include "scheduler/node/leader.h"

#define ARCHIVER_CHUNKS 4 /* in memory at most */

struct archiver {   /* all zero: it does nothing */
    uint64_t bytes; /* of the archive */
    /* private */
    struct {
        const struct leader *lead; /* NULL: the archive is open, or is not used */
        uint64_t log_last;         /* at the start of the process */
    } opening;
    const struct leader *lead;
    uv_loop_t *loop;
    uint64_t next;                             /* the entry that is to be copied */
    struct log_chunk *chunks[ARCHIVER_CHUNKS]; /* those that wait for the disk, the one that is filled, unused ones */
    unsigned waiting;
    uint64_t reserve_bytes, snapshot_index;
    uint64_t looked_ms, tended_ms;
    uint64_t wall_ms; /* the last time that the masters agreed with; a clock far ahead would call all files too old */
    bool tend;        /* snapshots and bounds are to be looked at */
    bool failing;     /* the last fault was logged */
    bool busy;        /* `job` is another thread's */
    struct archiver_job {
        uv_work_t work;
        struct log_chunk *chunk; /* NULL: it only tends */
        struct log_archive_bounds bounds;
        uint64_t bytes, wall_ms;
        int status;
        struct err err;
    } job;
};

/* Call it when the replica is open. It cannot fail. */
void archiver_open(struct archiver *a, const struct leader *lead, uv_loop_t *loop);
void archiver_applied(struct archiver *a, uint64_t index);
void archiver_snapshot_begins(struct archiver *a);
/* Writes the entries up to `index`, which must be applied. Returns true when none of them is left to be written. */
bool archiver_flush(struct archiver *a, uint64_t index);
void archiver_tick(struct archiver *a, uint64_t now_ms);
/* The loop must have ended. */
void archiver_done(struct archiver *a);

#endif
