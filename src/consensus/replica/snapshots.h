/* SPDX-License-Identifier: Apache-2.0
 * Snapshots of the state, taken and restored without a pause.
 *
 * The core asks for a snapshot in the middle of its work and wants all bytes at once, so it gets a placeholder. The
 * real snapshot begins in a step of the applier, when the state is exactly at the snapshot's index. The application
 * then writes a little in each turn, and the store writes the file on another thread. store_snapshot_begin completes
 * when the file is durable. Until then the core keeps its log, and takes and installs no other snapshot.
 *
 * A snapshot is due when the log has grown by one of these since the last one:
 *  - snapshot_bytes of entry data. By default a master takes a 32nd of its memory for that, from 4 to 64 MiB.
 *  - 100,000 entries.
 *  - Written bytes, padding included, that reach the largest of 64 MiB, snapshot_bytes and this process's last
 *    snapshot.
 * Each node raises the 64 MiB and snapshot_bytes by up to 7/16, by its id, so that nodes do not all write at once.
 * The core can only count entries, so its threshold is set to 1 when a snapshot is due, and to infinity afterwards.
 *
 * A restore only swaps pointers, because the store has already loaded the state, at the start or as it arrived. The
 * core sees only a manifest. The old state is freed on another thread. */
#ifndef CONCLAVE_CONSENSUS_SNAPSHOTS_H
#define CONCLAVE_CONSENSUS_SNAPSHOTS_H

#include <raft.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/local.h"

struct snapshots {
    struct local *local;
    struct applier *applier;
    uint64_t log_bytes, log_entries; /* since the last one */
    uint64_t disk_bytes_before;      /* what the log had written by then, with padding */
    uint64_t damaged_seen;           /* how many files the store had found damaged at the last look */
    bool asked;                      /* the core waits for one of ours */
    bool open;                       /* and it is being written */
    struct buf bytes;                /* of it, on their way to the store */
    uint64_t credit_us;              /* time that it may take until the next tick */
    struct {
        uint64_t index, bytes, begun_us, busy_us, slice_us;
    } figures; /* of it, for the log */
};

void snapshots_init(struct snapshots *s, struct local *local, struct applier *applier);
/* Stops the core from asking for snapshots by itself. Call it after raft_init. */
void snapshots_start(struct snapshots *s);

/* fsm.snapshot and fsm.restore. They return RAFT_* codes. */
int snapshots_take(struct snapshots *s, struct raft_buffer *bufs[], unsigned *n_bufs);
int snapshots_restore(struct snapshots *s, struct raft_buffer *buf);

/* One more entry of so many bytes is committed. */
void snapshots_count_entry(struct snapshots *s, size_t len);
/* Makes a snapshot due, unless one that includes `index` is being written. */
void snapshots_want(struct snapshots *s, uint64_t index);
/* Writes on for a slice. */
void snapshots_turn(struct snapshots *s);
void snapshots_tick(struct snapshots *s);
/* Whether the next turn has something to do for it. */
bool snapshots_go_on(const struct snapshots *s);
/* A turn took so long while a snapshot was being written. */
void snapshots_note_slice(struct snapshots *s, uint64_t us);
void snapshots_abandon(struct snapshots *s); /* at the end of the replica */

#endif
