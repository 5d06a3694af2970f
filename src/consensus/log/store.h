/* SPDX-License-Identifier: Apache-2.0
 * The storage half of a raft_io: term and vote, the log, snapshots, over one disk (disk.h). The owner fills its raft_io
 * with functions that call these; nothing here knows of the network, of time or of the Raft core's struct.
 *
 * After any crash, store_load finds every write that completed with status 0. That includes successful calls of
 * store_set_vote and store_bootstrap. It finds nothing else, except perhaps entries at the end whose completion was
 * pending. If data is missing, it fails, and store_error names file, offset and remedy.
 *
 * A write that fails is never reported upward: `fatal` is called, and from then on nothing completes. Restart is the
 * recovery. The only exception is a snapshot of ours (trailing > 0) that finds no space: it completes with
 * RAFT_NOSPACE and changes nothing. While the store needs a repair (store_scrub.h), that holds for any error.
 *
 * Return values are libraft's (0 or a positive RAFT_*), except where `struct err` is a parameter. */
#ifndef CONCLAVE_CONSENSUS_STORE_H
#define CONCLAVE_CONSENSUS_STORE_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/fragments.h"
#include "consensus/log/snapshot_file.h"

#define STORE_SEGMENT_DEFAULT (64u << 20)
#define STORE_FEED_BYTES      (4u << 20) /* of a snapshot of our own that wait to be written */
#define STORE_SOURCES_MAX     8u         /* snapshots that are being sent */

struct store; /* opaque */

/* A loader receives the state from a snapshot file, at the start or from another node. It gets the bytes in pieces, so
 * they are never all in memory. `data` and `end` run on the threads of disk jobs, one at a time for each loader. `free`
 * runs on any thread. The application provides these functions (replica.h).
 *
 * With loaders, what passes through the Raft core as the data of a raft_snapshot is a manifest of 64 bytes
 * (snapshot_file.h), and the core's restore asks store_loader_take for the loader that belongs to it. Without (`open`
 * is NULL: a simulation or a test of the core alone) it is the state itself, in memory. */
struct store_loader_ops {
    void *(*open)(void *ctx); /* never NULL */
    int (*data)(void *loader, const uint8_t *data, size_t len, struct err *err);
    int (*end)(void *loader, struct err *err); /* all bytes were given; 0: it may be restored from */
    void (*free)(void *loader);
    void *ctx;
};

struct store_config {
    struct disk *disk; /* borrowed until the store is gone; its directory has been formatted (identity.h) */
    uint8_t cluster_id[16];
    uint64_t node_id;
    uint64_t segment_bytes; /* of new segments, a multiple of 4096, at least 5 blocks; 0 = default */
    uint64_t nonce_seed;    /* of segment nonces; 0: from the kernel. Simulations give one */
    struct store_loader_ops loader;
    unsigned seal_after_ms; /* idle time after which the last group is sealed; 0 = 20 */
    /* The store keeps a proof of the log's length (proof.h), and store_load sets a damaged log aside instead of failing
     * (reinstall_damaged). The owner must then respect store_non_voting. */
    bool repairs_itself;
    const char *data_dir; /* the path of `disk`, or NULL; borrowed by store_load and store_read_fragments */
    /* The store cannot go on. `err` is borrowed. Comes from the loop, possibly inside a call into the store; the store
     * may not be freed in it. */
    void (*fatal)(void *data, const struct err *err);
    void *data;
};

/* Checks the identity. Reads nothing else: call store_load or store_bootstrap next. `config` is copied. */
int store_open(const struct store_config *config, struct store **ret, struct err *err);

/* The store waits for running writes and jobs, and drops queued writes. It completes open requests with RAFT_CANCELED,
 * frees itself and calls `closed`. An idle store does all this before the call returns. */
void store_close(struct store *s, void (*closed)(void *data), void *data);
/* The disk has forgotten everything that was under way (a simulated crash): completes what is out with RAFT_CANCELED
 * and frees the store at once. */
void store_abandon(struct store *s);

/* As raft_io's load. Owns nothing afterwards: snapshot, entries and their batches are the core's to free (raft_free).
 * RAFT_CORRUPT, RAFT_IOERR or RAFT_NOMEM with the reason in store_error. May be called once. */
int store_load(struct store *s, raft_term *ret_term, raft_id *ret_voted_for, struct raft_snapshot **ret_snapshot,
               raft_index *ret_start_index, struct raft_entry **ret_entries, size_t *ret_n_entries);
/* As raft_io's bootstrap: term 1, the configuration as entry 1; durable on return. RAFT_CANTBOOTSTRAP if there is any
 * entry, snapshot, vote or later term. Called before store_load. */
int store_bootstrap(struct store *s, const struct raft_configuration *configuration);

/* Term and vote (0: none) in one change, which takes STORE_VOTE_SYNCS durable writes. Durable on return. */
#define STORE_VOTE_SYNCS 2u
int store_set_vote(struct store *s, raft_term term, raft_id voted_for);

/* The term up to which the node is non-voting (reinstall.h), 0: it is not. Valid after store_load. */
uint64_t store_non_voting(const struct store *s);
/* While the node is non-voting: how far its lost log reached, and whether an operator has accepted the loss. */
struct log_extent store_lost_extent(const struct store *s);
bool store_loss_accepted(const struct store *s, uint64_t last_index);
/* Reads what is intact of the logs that were set aside automatically. */
int store_read_fragments(const struct store *s, uint64_t snapshot_index, struct fragments *ret, struct err *err);
/* These three are durable on return. The node has caught up, and votes from now on. */
int store_set_voting(struct store *s);
/* Our state is not the majority's: the directory must not be started as it is. */
int store_mark_diverged(struct store *s);
/* A leader lacks what was applied here. The directory may be started as it is; --reinstall gives it up. */
int store_mark_replaced(struct store *s);

/* Appends entries after the last one. They are copied before the call returns; completions come in the order of the
 * calls, never inside this call. RAFT_TOOBIG: an entry is larger than store_entry_max; nothing was taken. */
int store_append(struct store *s, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                 raft_io_append_cb cb);
/* Drops entries from `index` on: after everything appended before, before everything appended later. */
int store_truncate(struct store *s, raft_index index);

/* trailing > 0: a snapshot of our own; at least `trailing` entries before it, and all since the previous snapshot, are
 * kept. trailing == 0: an install: the whole log is dropped once the file is durable and the next entry is
 * snapshot->index + 1; nothing may be appended between this call and its completion.
 * One at a time; `snapshot` must stay valid until the completion. */
int store_snapshot_put(struct store *s, unsigned trailing, struct raft_io_snapshot_put *req,
                       const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb);
/* The same for a snapshot of our own (trailing > 0) whose state comes bit by bit: the buffers of `snapshot` are not
 * looked at. Its completion comes after the end was fed, or earlier with RAFT_NOSPACE. */
int store_snapshot_begin(struct store *s, unsigned trailing, struct raft_io_snapshot_put *req,
                         const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb);
/* The first tells whether the snapshot needs more bytes. The second tells how many fit now; 0 means waiting for a disk
 * job. store_snapshot_feed also accepts more than that. */
bool store_snapshot_wants(const struct store *s);
size_t store_snapshot_room(const struct store *s);
/* The next bytes, moved out of `bytes`; `end`: there are no more. ERR_CLOSED if none are wanted. */
int store_snapshot_feed(struct store *s, struct buf *bytes, bool end);
/* Abandons the snapshot, which then completes with RAFT_CANCELED. It does nothing if no bytes are wanted. */
void store_snapshot_give_up(struct store *s);

/* Reads the newest snapshot; the callback owns it. A damaged one is RAFT_CORRUPT (and counted), none RAFT_NOTFOUND.
 * With loaders only its ends are read, and the data is a manifest; store_source_* read the rest. */
int store_snapshot_get(struct store *s, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb);

/* ---- files on their way to another node and from it; with loaders only ---- */

/* The file of a snapshot, read and verified from its beginning to its end. It is not removed before the close. */
struct store_source; /* opaque */
typedef void (*store_source_cb)(void *data, int status, const uint8_t *bytes, size_t len);
/* ERR_NOT_FOUND: it is not there any more; ERR_LIMIT, ERR_NOMEM. */
int store_source_open(struct store *s, const struct snapshot_manifest *m, struct store_source **ret);
/* The next up to `len` bytes, borrowed until the callback returns; one read at a time. status ERR_CORRUPT: the file is
 * damaged (and marked so). */
void store_source_read(struct store_source *source, size_t len, store_source_cb cb, void *data);
/* No callback comes afterwards. */
void store_source_close(struct store_source *source);

/* Begins to receive another node's snapshot file of `size` bytes. The store verifies, loads and writes the bytes as
 * they arrive, and `cb` reports the progress in order. The last `cb` has a manifest when the file is durable, verified
 * and loaded. store_snapshot_put (trailing 0) then installs that manifest, and store_loader_take returns the state.
 *
 * On failure the last `cb` has a status: ERR_CORRUPT (damaged) or ERR_LIMIT (no space). A state that does not load is
 * fatal, as at the start. The call returns ERR_BUSY while another snapshot arrives or is being installed. It discards
 * an earlier snapshot that was not installed; see store_arrived_forget. */
typedef void (*store_receive_cb)(void *data, int status, uint64_t bytes, const struct snapshot_manifest *manifest);
int store_receive_begin(struct store *s, const struct snapshot_id *id, uint64_t size, store_receive_cb cb, void *data);
/* The next bytes, copied. At most SNAPSHOT_WINDOW bytes may be ahead of what `cb` told: the sender sees to that. */
int store_receive_data(struct store *s, const uint8_t *bytes, size_t len);
/* No callback comes afterwards. What has come is removed; ERR_BUSY until then. */
void store_receive_abandon(struct store *s);

/* The first tells whether a loaded snapshot is waiting to be taken. The second frees that snapshot and removes its
 * file, on another thread. Call it when nobody is going to install the snapshot. */
bool store_arrived(const struct store *s);
void store_arrived_forget(struct store *s);

/* The loader that holds the state of this manifest: what the start has loaded, or what was received. Its owner now
 * restores from it. NULL: there is none. */
void *store_loader_take(struct store *s, const struct snapshot_manifest *m);
/* The same loader, to be looked at; it stays the store's. */
const void *store_loader_arrived(const struct store *s, const struct snapshot_manifest *m);
/* Frees a loader on another thread. */
void store_loader_drop(struct store *s, void *loader);

/* Writes one block into a small file of the caller, in place and on another thread. With `probe` it also syncs the
 * file, and store_stats reports the result. It returns false if another note is being written or the store is
 * closing. */
bool store_note(struct store *s, const char *name, const uint8_t block[DISK_BLOCK], bool probe);

/* To be called every few milliseconds with a monotonic time: seals the last group, retries what waits for space. */
void store_tick(struct store *s, uint64_t now_ms);

/* Largest entry that can be stored. */
size_t store_entry_max(const struct store *s);
/* Why the last call that returned RAFT_* did. */
const struct err *store_error(const struct store *s);

struct store_stats {
    uint64_t first_index, last_index; /* of the log on disk, last durable; first > last when it is empty */
    uint64_t term, voted_for;
    uint64_t snapshot_index, snapshot_term; /* newest on disk, 0 none */
    uint64_t groups, entries, bytes;        /* written since start; bytes include padding */
    uint64_t seals;                         /* of `groups`, those without an entry */
    uint64_t syncs;                         /* durable writes of any kind since start */
    const struct latency *sync_latency;     /* of group writes since start; borrowed; NULL: not loaded yet */
    uint64_t pending_bytes;                 /* accepted and not yet durable */
    uint64_t log_bytes;                     /* all segments, spares too */
    uint64_t torn_bytes;                    /* cut from the end at load */
    uint64_t stalled_ms;                    /* how long appends have waited for a new segment; 0 = not waiting */
    uint64_t snapshots_damaged;             /* found at load or by snapshot_get */
    uint64_t probes;                        /* finished since start (store_note) */
    bool probe_failed;                      /* the latest one had an I/O error */
    bool vote_repaired, snapshot_fallback;  /* what load had to do */
    bool reinstalled;                       /* likewise: it has set a damaged log aside */
};
void store_stats(const struct store *s, struct store_stats *ret);
/* Returns ERR_NOT_FOUND if a file that the next start needs was deleted. Writes to an open file do not show that. */
int store_check_files(const struct store *s, struct err *err);

/* The free space and its two marks, which follow from the sizes of a segment and of the newest snapshot. Below `soft`
 * the owner refuses what makes the state grow. Below `hard` it hands over, and takes entries only into the preallocated
 * `log_room`. */
struct store_space {
    uint64_t free_bytes, soft_bytes, hard_bytes;
    uint64_t log_room, segment_bytes;
};
int store_space(struct store *s, struct store_space *ret, struct err *err);

#endif
