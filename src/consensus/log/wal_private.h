/* SPDX-License-Identifier: Apache-2.0
 * What wal.c (appending and writing), wal_pool.c (segment files) and wal_rewrite.c (repair) share. */
#ifndef CONCLAVE_CONSENSUS_WAL_PRIVATE_H
#define CONCLAVE_CONSENSUS_WAL_PRIVATE_H

#include "base/latency.h"
#include "base/rng.h"
#include "consensus/log/file_repair.h"
#include "consensus/log/wal.h"
#include "consensus/log/wal_terms.h"

#define WAL_RECYCLE_MAX 64u  /* segments in one job */
#define WAL_RETRY_MS    500u /* between attempts to make a segment while the disk is full */
#define WAL_KEPT_MAX    2u   /* group buffers kept for re-use */
#define WAL_NONE        UINT64_MAX

/* Filling a new segment with zeros spares each later write an update of the file's metadata, but the disk gets every
 * byte twice. So while writes are large, a new segment is only allocated: it is bare. When they are small again, the
 * log leaves a bare segment early. */
#define WAL_LARGE_WRITE (32u << 10)
#define WAL_SMALL_WRITE (16u << 10)
#define WAL_WRITES_MEAN 64u /* about so many writes make up the mean */

struct wal_waiter {
    wal_done_cb done;
    void *data;
};

/* One write, being filled or in flight. */
struct wal_group {
    struct wal_group *next;
    uint8_t *buf; /* a block for a segment header, then the group; aligned to a block */
    size_t cap;   /* bytes for the group */
    size_t length;
    uint32_t count;
    uint64_t entries;     /* of `count`, those that are entries */
    uint64_t first_index; /* index of the next entry when it was begun */
    uint64_t prev_term;   /* of the entry before first_index */
    uint64_t next_index;  /* after its last record */
    uint64_t last_term;   /* of the entry before next_index */
    uint64_t lowest;      /* lowest index that one of its records takes back; WAL_NONE */
    uint64_t last_live;   /* its highest entry that none of its records takes back; 0 none */
    uint64_t start;       /* where the log begins after it, if a record moved that; 0 */
    struct wal_waiter *waiters;
    size_t n_waiters, cap_waiters;
};

/* The job that prepares the next segment and makes spares of old ones; one at a time. The fields are the job's while
 * it is under way. */
struct wal_pool {
    struct disk_job job;
    bool busy;
    uint64_t recycle[WAL_RECYCLE_MAX];
    bool recycle_keep[WAL_RECYCLE_MAX]; /* has the right size for a spare */
    bool recycle_damaged[WAL_RECYCLE_MAX];
    size_t n_recycle;
    bool recycle_base; /* the first of them is a base segment */
    uint64_t prepare;  /* seq to make ready, 0 none */
    bool bare;         /* it is made without zeros */
    uint64_t spares[WAL_SPARES_MAX];
    size_t n_spares;
    int status;
    struct err err;
};

/* A base segment on its way to the disk. Its job takes the place of the pool's, so the two never overlap. */
struct wal_rewrite {
    uint8_t *image;          /* the whole file; NULL if no rewrite is in progress */
    struct wal_group *after; /* the last group that was accepted before the rewrite, until it is durable */
    struct wal_segment_header header;
    struct wal_group_header *groups; /* the last one is a seal */
    size_t n_groups;
    uint64_t end; /* offset after the last group */
    bool purges;  /* no old file is kept as a spare */
    enum file_repair_result result;
    struct err err;
};

struct wal {
    struct wal_config config;
    struct rng rng;
    bool dead;         /* after fatal */
    bool stopped;      /* begins nothing new */
    bool calling_back; /* inside the waiters' callbacks */

    /* durable */
    struct wal_segment *segments; /* begun ones; the last is being written */
    size_t n_segments, cap_segments;
    uint64_t seq;    /* of the last segment, 0 none */
    uint64_t offset; /* where its next group goes */
    bool final;
    bool sealed; /* nothing would be gained by a seal now */
    uint64_t number;
    uint32_t crc;
    uint64_t start, durable_next;
    struct wal_mark last_records;
    uint64_t cut;    /* entries up to here are not needed */
    bool next_ready; /* file seq + 1 is prepared */
    bool next_bare, next_damaged;
    uint64_t mean_write; /* bytes, of the latest writes */

    /* accepted */
    struct wal_terms terms;
    uint64_t next; /* index of the next entry */
    struct wal_group *head, *tail;
    struct wal_group *kept;
    size_t n_kept;
    uint64_t pending_bytes;
    uint64_t vote_version;

    /* the write in flight */
    bool writing;
    bool opening;                /* it begins a segment */
    struct wal_group *in_flight; /* NULL: a seal */
    struct wal_group_header header;
    struct wal_segment_header segment_header;
    uint8_t *seal; /* one block */

    struct wal_rewrite rewrite;
    struct wal_pool pool;
    size_t n_spares; /* as of the last job's end */
    uint64_t now_ms, idle_since_ms, stalled_since_ms, retry_at_ms;
    bool stalled; /* a group waits for a segment */

    uint64_t groups, seals, entries, bytes;
    struct latency latency;
};

/* Starts a write if there is something to write and nothing in flight. */
void wal_pump(struct wal *w);
/* Starts the pool's job if there is something for it to do. */
void wal_pool_run(struct wal *w);
/* Durably removes the segment files below a base segment. */
int wal_remove_obsolete(struct disk *disk, uint64_t base_seq, struct err *err);
/* Starts the rewrite's job unless the pool is busy. All earlier groups must be durable. */
void wal_rewrite_run(struct wal *w);
void wal_rewrite_free(struct wal *w);
void wal_die(struct wal *w, const struct err *err);
/* Fills in the header of a segment that begins with group `g`. */
void wal_segment_begin(struct wal *w, const struct wal_group *g, struct wal_segment_header *ret);

#endif
