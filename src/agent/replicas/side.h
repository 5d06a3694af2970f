/* SPDX-License-Identifier: Apache-2.0
 * The rules of one side of a replicated volume: what follows from the leader's order and from DRBD's state. Pure.
 * "Rule N" refers to docs/internals/DESIGN-REPLICAS.md.
 *
 *   side.c           takes orders, observations and results, and makes the report
 *   side_state.c     what that state means: whether the disk is complete, and whether the side may connect
 *   side_proof.c     whether the two disks are known to agree
 *   side_actions.c   what to do next
 *   side_checks.c    the preconditions of every action that can destroy data
 *
 * Actions run in three lanes, one at a time in each, so that a hung file system or disk never blocks a demotion. While
 * the device lane is idle, the caller reads fresh facts and calls side_observe, side_report and side_next, and then
 * side_next_on_files. It calls side_next_heartbeat, side_observe_io and side_report_disk regardless. Each action ends
 * with side_done. */
#ifndef CONCLAVE_AGENT_REPLICAS_SIDE_H
#define CONCLAVE_AGENT_REPLICAS_SIDE_H

#include "agent/replicas/heartbeat.h"
#include "agent/replicas/stuck_io.h"
#include "base/buf.h"
#include "wire/replica.h"

enum side_link { LINK_STANDALONE, LINK_CONNECTING, LINK_CONNECTED /* also during a resync */ };

struct side_facts {
    bool exists; /* the kernel has the minor; otherwise the next three rows are zeros, and `disk` is DISK_DISKLESS */
    enum side_link link;
    enum replica_disk disk, peer_disk;
    bool primary, peer_primary, suspended, resyncing, verifying, handshaking;
    struct io_counters io;
    uint32_t percent;        /* of the resync or the verify */
    uint32_t read_sectors;   /* from the local disk; it wraps around */
    uint32_t written_kb;     /* to the local disk; likewise */
    uint32_t received_kb;    /* from the peer; likewise */
    uint64_t out_of_sync;    /* bytes that are marked in the bitmap */
    uint64_t device_bytes;   /* of the DRBD device */
    uint64_t backing_bytes;  /* of the loop device below it */
    bool open;               /* tasks may mount it */
    bool in_use;             /* a task or a save has the volume, or is past its wait for it */
    bool files_busy;         /* an action on the files is running */
    bool file_system_errors; /* ext4 has recorded an error */
    bool needless_flushes;   /* cache flushes can reach DRBD, and the image is not known to require them */
    bool plain_kept;         /* the volume's plain directory is there, with its mark */
    bool halts;              /* the host is shutting down */
};

/* What outlives the agent. Each change is on the disk before anything follows from it. */
struct replica_metadata {
    struct replica_order order;  /* without its advice */
    struct replica_order linked; /* the order with which the connection was last configured */
    uint32_t number;             /* minor and port */
    uint8_t key[16];             /* this side's half of the connection's secret */

    enum disk_trust trust;
    bool sole_source; /* a complete primary has been standalone since, so the peer has no write that it lacks */
    bool ahead;       /* as in struct replica_evidence */
    bool salvageable; /* the image was invalidated, but is still consistent */
    bool discarded;  /* an operator chose the other side, so the image must become a restore point before it connects */
    uint64_t chosen; /* the last choice that it has consumed */

    /* side_proof.c explains these. */
    uint64_t linked_session, proven_session, clean_key;
    bool stopped_cleanly;
    bool peer_rotates_key; /* the peer is known to run 0.4.0 or later */
    bool checksums;        /* the connection was configured with csums-alg */

    bool filled, emptied; /* the copy into or out of the device is done */
    uint64_t file_system_bytes;
};

enum side_action {
    ACT_NOTHING,
    /* The device lane. All may be repeated, and none waits for I/O that DRBD has suspended. */
    ACT_SAVE,          /* writes `wanted` to the disk */
    ACT_ATTACH,        /* sets files, loop devices and minor up, and attaches. Only side_may_be_blank makes files */
    ACT_CONNECT,       /* sets the fencing, and connects by `linked`; with --discard-my-data if side_discards */
    ACT_DISCONNECT,    /* by force, so that neither disk becomes outdated */
    ACT_PROMOTE,       /* with the fencing on, so that it fails if the link has just been lost */
    ACT_PROMOTE_ALONE, /* with the fencing off meanwhile; by force only if side_forces */
    ACT_RESUME,        /* resumes suspended writes */
    ACT_OPEN,          /* discards the plain directory that has the volume's mark, and lets tasks mount the device */
    ACT_DEMOTE,        /* closes it to tasks, kills all that have it mounted, and only then resumes and demotes */
    ACT_RESIZE,        /* grows the files and loop devices, and on a primary the device */
    ACT_VERIFY,        /* starts an online verify */
    ACT_INVALIDATE,    /* makes the disk Inconsistent, and marks every block as out of sync */
    ACT_DOWN,          /* takes minor and loop devices away */
    ACT_WIPE,          /* the same, and deletes the image, or makes a restore point of a discarded one */
    ACT_REMOVE,        /* the same, and the metadata last. The side then ends */
    /* The heartbeat lane. */
    ACT_HEARTBEAT, /* writes `heartbeat.writing` to the disk */
    /* No lane. */
    ACT_LIMIT_RESYNC, /* sets the highest rate of a resync (resync_rate.h) */
    /* The files lane. */
    ACT_FILL,            /* makes the file system, and copies the plain directory into it */
    ACT_EMPTY,           /* copies the files into a plain directory, which gets the volume's mark */
    ACT_CHECK,           /* runs e2fsck -p if the file system is marked with errors */
    ACT_REPAIR,          /* runs the full e2fsck */
    ACT_GROW,            /* grows the file system to the device */
    ACT_MEASURE,         /* reports how many bytes are in use */
    ACT_DISABLE_FLUSHES, /* keeps cache flushes away from DRBD; the only one here that also runs on a secondary */
    ACT_COUNT
};

enum file_system_state {
    FILE_SYSTEM_UNCHECKED, /* since the last promotion */
    FILE_SYSTEM_CLEAN,
    FILE_SYSTEM_ERRORS, /* it is closed and checked when its last user has gone */
    FILE_SYSTEM_DAMAGED /* the check or the repair has failed */
};

enum verify_phase {
    VERIFY_IDLE,
    VERIFY_RUNNING,
    VERIFY_RESYNCING /* the side reconnects, which makes DRBD copy the differing blocks */
};

struct side {
    uint8_t self[16];
    struct replica_metadata stored; /* as it is on the disk */
    struct replica_metadata wanted; /* as it should be. The caller sets `number`, and again after a reboot */
    struct heartbeat heartbeat;
    struct stuck_io stuck_io;
    bool ordered;           /* `wanted.order` may be acted on */
    bool conversion_failed; /* ACT_FILL or ACT_EMPTY has, for the reason in `error` */
    const char *violation;  /* a precondition that has failed. The side stays stopped until the agent restarts */
    uint64_t bytes;         /* the caller sets this after ACT_MEASURE */
    char error[REPLICA_ERROR_BYTES];

    /* private */
    struct side_facts facts;
    struct replica_advice advice;
    struct replica_metadata saving;
    uint64_t spent_epoch; /* only a later epoch lets it write alone */
    uint64_t now_ms, disconnected_ms, peer_primary_ms, received_ms, retry_ms[ACT_COUNT];
    bool connecting; /* it has configured the connection, so StandAlone means that DRBD has refused the peer */
    unsigned refusals, failures;
    enum side_action failed;
    uint64_t growing_to;
    uint64_t converted_bytes; /* read from and written to the device by the running conversion */
    struct {
        enum verify_phase phase;
        uint64_t id, bytes_read; /* of the one that is running; id 0: it was not ordered */
        uint64_t finished, differing;
    } verify;
    struct {
        enum file_system_state state;
        uint64_t repairing, repaired;
        char error[REPLICA_ERROR_BYTES];
    } file_system;
};

struct side_start {
    const uint8_t *self;
    const struct replica_metadata *metadata;  /* NULL for a new side */
    const struct heartbeat_record *heartbeat; /* NULL if there is none */
    bool rebooted;                            /* the metadata were written in another boot */
    uint8_t random[16];
};

void side_init(struct side *s, const struct side_start *start, uint64_t now_ms);
/* Takes an order for the side's mark. `random` becomes its key if it needs a new one. */
void side_order(struct side *s, const struct replica_order *order, const uint8_t random[16]);
void side_leader_lost(struct side *s);

void side_observe(struct side *s, const struct side_facts *facts, uint64_t now_ms);
/* Call this every STUCK_IO_SAMPLE_MS. It needs only the facts of /proc/drbd, and `io`. */
void side_observe_io(struct side *s, const struct side_facts *facts, uint64_t now_ms);
/* The report counts as sent. While the device lane is busy, the caller repeats the last one. */
void side_report(struct side *s, struct replica_report *ret);
/* Updates the part of a report that needs no fresh facts. */
void side_report_disk(const struct side *s, struct replica_report *report);

enum side_action side_next(struct side *s);
enum side_action side_next_on_files(struct side *s);
/* `busy` says whether the heartbeat lane is. */
enum side_action side_next_heartbeat(struct side *s, bool busy, uint64_t now_ms);
/* `error` is NULL after a success. */
void side_done(struct side *s, enum side_action action, const char *error, uint64_t now_ms);

/* Whether the disk has every acknowledged write at this moment. */
bool side_has_current_data(const struct side *s);
/* Whether further tasks may mount the file system, provided that the side is open. */
bool side_admits_users(const struct side *s);

/* ---- side_checks.c. The worker calls these too, with the metadata that its action was given. ---- */

bool side_is_primary(const struct replica_metadata *metadata, const uint8_t self[16]);
bool side_is_unfilled(const struct replica_metadata *metadata);
/* Whether a restore has given the primary a trashed image, which it has not begun to use. */
bool side_awaits_trashed_image(const struct replica_metadata *metadata, const uint8_t self[16]);
bool side_may_be_blank(const struct replica_metadata *metadata, const uint8_t self[16]);
bool side_discards(const struct replica_order *order, const uint8_t self[16]);
bool side_forces(const struct replica_metadata *metadata, enum replica_disk disk);
/* Whether ACT_RESIZE may enlarge the device without asking the peer. */
bool side_may_force_resize(const struct replica_metadata *metadata, const struct side_facts *facts);
/* Whether DRBD accepts new requests without waiting for its peer or the agent. A change of write_cache requires this,
 * because it waits for blocked submitters while it holds a lock that DRBD's handshake needs. */
bool side_accepts_io(const struct side_facts *facts);
/* Returns why the action must not run, or NULL. */
const char *side_violation(enum side_action action, const struct replica_metadata *metadata, const uint8_t self[16],
                           const struct side_facts *facts);
const char *side_action_name(enum side_action action); /* "attach" */

/* Identifies a pair of keys by their first 8 bytes, in either order. It is never 0. */
static inline uint64_t session_of(uint64_t key, uint64_t peer_key) {
    return (key ^ peer_key) | 1;
}

#endif
