/* SPDX-License-Identifier: Apache-2.0
 * The guard between the core and the disk: which write was submitted in which term and for which request, what is
 * durable, and the end of the process on any error.
 *
 * The core never hears of a failed write of log or vote. It would shut down in the middle of a state change, and free
 * pointers that it has not set. The guard is dead by then, and drops whatever the core still sends. */
#ifndef CONCLAVE_CONSENSUS_WRITES_H
#define CONCLAVE_CONSENSUS_WRITES_H

#include "base/queue.h"
#include "consensus/raft/border.h"
#include "consensus/raft/first_entry.h"

/* The one snapshot_put that the core can have under way. */
struct write_snapshot {
    bool active;
    struct border_request request;   /* REQUEST_INSTALL when it is an install */
    struct raft_io_snapshot_put req; /* what the inner raft_io has */
    struct raft_io_snapshot_put *core_req;
    raft_io_snapshot_put_cb cb;
};

struct writes {
    struct border *border; /* given, as the next */
    struct first_entry *first;
    struct border_disk disk;
    uint64_t change_index; /* see writes_change_index */
    struct queue pending;  /* appends that the core still waits for, in order of submission */
    unsigned count;        /* of them */
    struct write_snapshot snapshot;
};

void writes_init(struct writes *w);
void writes_free(struct writes *w);

/* An append or the install of a snapshot is not finished. */
bool writes_unfinished(const struct writes *w);
bool writes_installing(const struct writes *w);
/* A snapshot is being written, ours or an installed one. */
bool writes_snapshotting(const struct writes *w);
unsigned writes_count(const struct writes *w); /* unfinished appends */
/* The last change of members in the log, committed or not; 0: none is known. */
uint64_t writes_change_index(const struct writes *w);
/* The oldest term in which an unfinished write was submitted; 0: there is none. */
uint64_t writes_oldest_term(const struct writes *w);
/* Tells the core of finished appends. `all`: also of those that COMMIT_ORDER withholds. Returns whether there were
 * any. */
bool writes_release(struct writes *w, bool all);
/* Drops our entries from `index` on, on disk only, and ends the process, so that it begins anew from there. */
void writes_cut_and_restart(struct writes *w, uint64_t index, const char *why);

/* Makes term and vote durable, in one change, unless they are. writes_set_term and writes_set_vote only note them.
 * This must come before any write of the log and any message, and before the core's next entry.
 *
 * A candidate is the exception. It asks for votes first and stores its own meanwhile, at its next tick or before it
 * counts a vote. Its request promises nothing but a log that is durable already, and the others learn of it before a
 * slow disk gives them time to stand as well. */
void writes_store_vote(struct writes *w);

/* The outer raft_io's functions of the same names. */
int writes_load(struct writes *w, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                raft_index *start_index, struct raft_entry *entries[], size_t *n_entries);
int writes_set_term(struct writes *w, raft_term term);
int writes_set_vote(struct writes *w, raft_id id);
int writes_append(struct writes *w, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                  raft_io_append_cb cb);
int writes_truncate(struct writes *w, raft_index index);
int writes_snapshot_put(struct writes *w, unsigned trailing, struct raft_io_snapshot_put *req,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb);
int writes_snapshot_get(struct writes *w, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb);

#endif
