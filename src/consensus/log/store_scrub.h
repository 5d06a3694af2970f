/* SPDX-License-Identifier: Apache-2.0
 * Scrubbing and repair of a loaded store. The owner sets the pace by calling the step functions. A pass and a repair
 * attempt never overlap, but all other operations of the store continue during both.
 *
 * A pass (store_scrub.c) rereads every file that a start needs. A repair (store_repair.c) uses only what is in memory:
 *
 *  1. It replaces the identity, vote and known_nodes files, if they are damaged.
 *  2. If a snapshot or segment is damaged, it has the owner write a snapshot.
 *  3. If a damaged segment remains, it rewrites the entries after that snapshot (wal_rewrite.c).
 *
 * Each step syncs a temporary file, reads it back, and commits it with one rename. Old files are removed only after
 * that, so a crash or an error never leaves less on the disk than was there before. */
#ifndef CONCLAVE_CONSENSUS_STORE_SCRUB_H
#define CONCLAVE_CONSENSUS_STORE_SCRUB_H

#include "consensus/log/known_nodes.h"
#include "consensus/log/store.h"

#define STORE_DAMAGE_MAX 32u

struct store_damage {
    char file[DISK_NAME_MAX];
    char text[128];
};

/* `known_nodes` also supplies the identity. It is borrowed until the store closes. */
void store_scrub_begin(struct store *s, const struct known_nodes *known_nodes);
/* Starts reading the next piece, unless a read is in progress. Returns false when the pass is complete. */
bool store_scrub_step(struct store *s);

struct store_scrub_stats {
    uint64_t read_bytes; /* since the start */
    uint64_t pass_bytes; /* the approximate size of a pass */
    unsigned damaged_files;
    const struct store_damage *first_damage; /* NULL if there is none */
};
void store_scrub_stats(const struct store *s, struct store_scrub_stats *ret);

/* These are called from within store_repair_step. */
struct store_repair_ops {
    /* Calls store_snapshot_begin for the applied state, or returns false if no snapshot is possible now. */
    bool (*snapshot)(void *ctx);
    /* Returns an entry after the newest snapshot, as it was loaded or appended. */
    const struct raft_entry *(*entry)(void *ctx, uint64_t index);
    void (*repaired)(void *ctx, const struct store_damage *damage);
    void *ctx;
};

bool store_needs_repair(const struct store *s);
/* Starts or continues a repair attempt. Returns ERR_BUSY while it is in progress, and 0 when no damage is left. After
 * any other result, the next call starts a new attempt. */
int store_repair_step(struct store *s, const struct store_repair_ops *ops, struct err *err);

/* Removes the past from an intact store, with the steps of a repair: it writes and verifies a snapshot, and replaces
 * the log with the entries after it. The results are as for store_repair_step, and the two never overlap.
 *
 * After a success, the store no longer uses any snapshot before *ret_index, and the caller deletes those files. */
int store_purge_step(struct store *s, const struct store_repair_ops *ops, uint64_t *ret_index, struct err *err);

#endif
