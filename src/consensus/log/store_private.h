/* SPDX-License-Identifier: Apache-2.0
 * What the files of the store share; nobody else includes it. */
#ifndef CONCLAVE_CONSENSUS_STORE_PRIVATE_H
#define CONCLAVE_CONSENSUS_STORE_PRIVATE_H

#include "base/buf.h"
#include "base/queue.h"
#include "consensus/log/file_check.h"
#include "consensus/log/identity.h"
#include "consensus/log/proof.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/store.h"
#include "consensus/log/store_scrub.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal.h"

/* The one snapshot that is being put. */
struct store_put {
    bool busy;
    bool running; /* its job is under way; `status`, `err`, `damaged`, `in_use`, `work` and `writer` are the job's until
                     then */
    bool bits;    /* the state comes through store_snapshot_feed */
    bool ended;   /* and its end has come */
    bool given_up;
    bool repairs; /* a repair or a purge needs it, so the file is read back before any other is removed */
    bool last;    /* the job writes the end */
    struct disk_job job;
    unsigned trailing; /* 0: an install */
    struct raft_io_snapshot_put *req;
    const struct raft_snapshot *snapshot;
    struct snapshot_id damaged[SNAPSHOT_FILES_MAX]; /* to be removed */
    size_t n_damaged;
    struct snapshot_id in_use[STORE_SOURCES_MAX]; /* not to be removed */
    size_t n_in_use;
    struct snapshot_writer *writer;
    struct buf queue, work; /* of the state: waiting, being written */
    int status;
    struct err err;
};

/* One snapshot that is being read for a follower. */
struct store_get {
    struct queue link;
    struct store *store;
    struct disk_job job;
    struct raft_io_snapshot_get *req;
    struct snapshot_id id;
    struct raft_snapshot *snapshot;
    int status;
    struct fault fault;
    struct err err;
};

/* A snapshot file that another node sends. */
struct store_receive {
    bool busy;
    bool running;   /* its job is under way; all but `queue` and `abandoned` is the job's until then */
    bool abandoned; /* nobody wants to know any more */
    struct disk_job job;
    struct snapshot_id id;
    uint64_t size, offset; /* of the file; of `work` in it */
    uint64_t queued;       /* bytes that have come */
    struct snapshot_decoder *decoder;
    void *loader;
    struct buf queue, work;
    struct snapshot_manifest manifest; /* once whole */
    bool whole;
    int loader_status; /* what the loader said last */
    store_receive_cb cb;
    void *cb_data;
    int status;
    struct err err;
};

/* A loaded state that waits for its restore, and the file in SNAPSHOT_ARRIVING that it came from. */
struct store_arrived {
    void *loader; /* NULL: none */
    struct snapshot_manifest manifest;
};

/* The owner's note that is being written. */
struct store_note {
    bool running; /* its job is under way */
    struct disk_job job;
    const char *name;
    bool probe;
    int status;
    uint8_t block[DISK_BLOCK];
};

struct store_proof {
    struct log_proof stored;
    struct log_proof next; /* the job owns this and `status` while it runs */
    int status;
    bool running;
    bool is_last;    /* the store is closing, and writes no further proof */
    uint64_t due_ms; /* 0: the log has nothing newer */
    struct disk_job job;
    void (*written)(struct store *s); /* called after each job; it may free the store */
    bool is_linked;                   /* the file's name is durable; only the job uses this */
};

/* In the order of a scrub pass. The files before STORE_FILE_SEGMENT are small, and their content is in memory. */
enum store_file {
    STORE_FILE_IDENTITY,
    STORE_FILE_VOTE,
    STORE_FILE_KNOWN_NODES,
    STORE_FILE_SEGMENT,
    STORE_FILE_SNAPSHOT,
    STORE_FILE_END
};

struct small_file {
    const char *name;
    size_t len;
    uint8_t bytes[VOTE_FILE_BYTES];
};

struct store_scrub {
    const struct known_nodes *known_nodes;
    bool active;   /* a pass is in progress */
    bool checking; /* `check` has begun */
    bool running;  /* the job owns `check` and `result` */
    struct disk_job job;
    struct file_check check;
    enum file_check_result result;
    enum store_file kind; /* of the current file */
    struct small_file small;
    uint64_t seq, last_seq; /* the current segment, and the last one that existed when the pass began */
    struct snapshot_id snapshots[SNAPSHOT_KEPT + SNAPSHOT_FILES_MAX]; /* still to be checked, last first */
    size_t n_snapshots;
    uint64_t snapshots_written; /* the store's count when `check` began */
    uint64_t read_bytes;
};

struct store_repair {
    enum { REPAIR_IDLE, REPAIR_SNAPSHOT, REPAIR_LOG } phase;
    bool needed[STORE_FILE_END];
    struct damaged_file {
        enum store_file kind;
        struct store_damage damage;
    } files[STORE_DAMAGE_MAX]; /* for reports only, so files that do not fit are still repaired */
    unsigned n_files;
    struct err failure; /* of the current attempt */
};

struct store_purge {
    enum { PURGE_IDLE, PURGE_SNAPSHOT, PURGE_LOG } phase;
    uint64_t snapshots_written; /* the store's count when the attempt began */
    uint64_t index;             /* of the snapshot that the new log follows */
};

struct store {
    struct store_config config;
    struct identity identity;
    struct vote vote;
    bool loaded, closing, dead;
    unsigned depth; /* of callbacks that we are inside of */
    struct err err; /* of the last call */
    struct wal *wal;
    struct wal_record *records; /* scratch of store_append */
    size_t cap_records;

    struct snapshot_id snapshots[SNAPSHOT_KEPT]; /* good ones on disk, newest first */
    size_t n_snapshots;
    struct snapshot_id damaged[SNAPSHOT_FILES_MAX]; /* removed with the next one that is written */
    size_t n_damaged;
    uint64_t snapshot_bytes; /* file size of the newest */
    struct store_put put;
    struct queue gets;
    struct queue sources; /* struct store_source */
    struct store_receive receive;
    struct store_arrived arrived;
    struct queue leaving; /* loaders that a job is freeing */
    struct store_note note;
    struct store_proof proof;
    struct store_scrub scrub;
    struct store_repair repair;
    struct store_purge purge;
    uint64_t snapshots_written;
    uint64_t verified_index; /* of the newest snapshot, if it was read from the device and found intact */

    uint64_t torn_bytes, vote_writes, probes;
    bool probe_failed;
    bool vote_repaired, snapshot_fallback, reinstalled;
    void (*closed)(void *data);
    void *closed_data;
};

/* Reports to the owner, once; nothing completes afterwards. */
void store_die(struct store *s, const struct err *err);
/* The raft code for one of ours. */
int store_raft_code(int rc);
struct wal_config store_wal_config(struct store *s);
/* Frees a closing store if nothing is under way. */
void store_close_try(struct store *s);
/* Completes snapshot requests that are out with RAFT_CANCELED. */
void store_snapshots_cancel(struct store *s);
/* Remembers that a snapshot file is bad. */
void store_snapshot_mark(struct store *s, const struct snapshot_id *id);
bool store_snapshot_marked(const struct store *s, const struct snapshot_id *id);
void store_snapshot_unmark(struct store *s, const struct snapshot_id *id);
/* Returns true for the newest snapshot and the one before it. */
bool store_snapshot_kept(const struct store *s, const struct snapshot_id *id);

/* store_proof.c */
void store_proof_tick(struct store *s, uint64_t now_ms);
/* Brings the proof of a closing store up to date. Returns false while it is being written. */
bool store_proof_finish(struct store *s);

/* store_repair.c */
/* Writes the content that a small file must have now. */
void store_small_file(const struct store *s, enum store_file kind, struct small_file *ret);
void store_damage_add(struct store *s, enum store_file kind, const struct file_check *check);

/* store_transfer.c */
/* Whether snapshots pass through the core as manifests, their states through loaders. */
static inline bool store_loads(const struct store *s) {
    return s->config.loader.open != NULL;
}
/* Frees a loader on another thread. NULL is harmless. */
void store_loader_free(struct store *s, void *loader);
/* The file that has arrived is the one that this manifest names. */
bool store_arrived_is(const struct store *s, const struct snapshot_manifest *m);
/* Snapshots that are being sent, so that their files must stay. Returns how many. */
size_t store_snapshots_in_use(const struct store *s, struct snapshot_id ret[STORE_SOURCES_MAX]);
/* Nothing of it is under way. */
bool store_transfers_idle(const struct store *s);
/* Frees what waits, at the end of the store. */
void store_transfers_free(struct store *s);
/* Sets snapshot_bytes. */
void store_snapshot_measure(struct store *s);

#endif
