/* SPDX-License-Identifier: Apache-2.0
 * The types and limits of consensus/replica.h that the parts of a replica need too. */
#ifndef CONCLAVE_CONSENSUS_REPLICA_TYPES_H
#define CONCLAVE_CONSENSUS_REPLICA_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "consensus/raft/election_cause.h"

#define REPLICA_MEMBERS_MAX 7
#define REPLICA_COMMAND_MAX (1u << 20) /* bytes of one command */
#define REPLICA_ADDRESS_MAX 128
#define REPLICA_VERSION_MAX 20 /* bytes of a program's version, terminator included */

struct net; /* net/net.h */
struct tls; /* net/tls.h */

/* A place in the log: entry index (from 1) and the command's ordinal in that entry (from 0). Written INDEX.N. */
struct position {
    uint64_t index;
    uint32_t n;
};

enum replica_role { REPLICA_FOLLOWER, REPLICA_CANDIDATE, REPLICA_LEADER };

/* What the application does for the replica. All are called from the loop, `ctx` first. */
struct replica_app {
    void *ctx;
    /* Writes the first command of a term that this node leads; it will be alone in the term's first entry. Must
     * succeed. Comes before role_changed tells of it, and while entries of older terms may still be unapplied. */
    void (*first_command)(void *ctx, uint64_t term, struct buf *ret);
    /* Whether the program can apply the command. Asked for all commands of an entry, in order, before the first of them
     * is applied; not 0 is fatal with status 4, and nothing of the entry is applied. The bytes are borrowed until
     * entry_applied, and apply gets the same: so the program may decode them here, once. If that takes long, it may
     * return ERR_BUSY, and is asked about the same command again in the next turn. May be NULL. */
    int (*admit)(void *ctx, const uint8_t *command, size_t len, struct err *err);
    /* One committed command (borrowed bytes). `ticket` is what this node gave to replica_propose for it in this run
     * of the process, or NULL. There is no error: a bad command is an outcome. The application may stop the process. */
    void (*apply)(void *ctx, uint64_t term, struct position at, const uint8_t *command, size_t len, void *ticket);
    /* The last command of entry `index` has been applied: the place to note the state hash. */
    void (*entry_applied)(void *ctx, uint64_t index);
    /* The hash of the state after entry `index`, if it is still known: false else, and for a position that was not
     * applied. Replicas compare it (agreement.h). NULL: they do not. */
    bool (*hash)(void *ctx, uint64_t index, uint8_t ret[16]);
    /* Leadership was lost before the outcome was known: the command may or may not commit later. */
    void (*dropped)(void *ctx, void *ticket);
    /* Role, term or known leader changed; leader_id is 0 while none is known. A leader may propose at once, but its
     * state is current only when its own first_command has been applied. */
    void (*role_changed)(void *ctx, enum replica_role role, uint64_t term, uint64_t leader_id);
    /* These write a snapshot while the state keeps changing. snapshot_begin fixes the state to be written, between two
     * entries. snapshot_more appends about `bytes` bytes to `ret`, and sets *ret_end with the last ones. Each call may
     * take only a fraction of a millisecond. snapshot_end abandons the snapshot. Only one is written at a time.
     * Commands are applied between the calls, but no snapshot is restored. */
    void (*snapshot_begin)(void *ctx);
    int (*snapshot_more)(void *ctx, size_t bytes, struct buf *ret, bool *ret_end);
    void (*snapshot_end)(void *ctx);
    /* These restore a snapshot. A loader takes its bytes in pieces of any size, on another thread, or on the loop at
     * the start. loader_end tells whether the state is usable; ERR_CORRUPT and ERR_INCOMPATIBLE are fatal with status
     * 4. `loaded` swaps the state with the loader's, on the loop, and must be quick. The loader is then freed with the
     * old state, on any thread. Several loaders may exist at a time. */
    void *(*loader_open)(void *ctx); /* never NULL */
    int (*loader_data)(void *loader, const uint8_t *data, size_t len, struct err *err);
    int (*loader_end)(void *loader, struct err *err);
    void (*loader_free)(void *loader);
    /* The newest term that a loaded state knows of, the index of that term's first entry, and who led it; false: none.
     * May be NULL: then it is not noticed when a snapshot lacks what was applied here. */
    bool (*loader_term)(const void *loader, uint64_t *ret_term, uint64_t *ret_index, uint64_t *ret_leader);
    void (*loaded)(void *ctx, void *loader);
    /* Small applications leave the nine above NULL and give these: the whole state as bytes, at most 1 GiB; and back.
     * A restore that returns non-zero is fatal; its bytes are borrowed. */
    int (*snapshot)(void *ctx, struct buf *ret);
    int (*restore)(void *ctx, const uint8_t *data, size_t len, struct err *err);
    /* The member `id` has sent this with replica_note. The bytes are borrowed. May be NULL. */
    void (*note)(void *ctx, uint64_t id, const uint8_t *data, size_t len);
    /* Scrubbing has repaired a file. `damage` describes what was wrong. May be NULL. */
    void (*repaired)(void *ctx, const char *file, const char *damage);
    /* The process must end with `exit_status` (1: restart it; 4: corrupt or incompatible; 0: this node was removed from
     * the cluster, there is nothing left to do). `why` has been logged. Nothing is promised afterwards. */
    void (*fatal)(void *ctx, int exit_status, const char *why);
};

struct replica_member {
    uint64_t id;                       /* never 0, never re-used */
    char address[REPLICA_ADDRESS_MAX]; /* HOST:PORT of its peer port */
};

struct replica_config {
    const char *data_dir;                               /* exists, ours alone (locked) */
    uint8_t cluster_id[16];                             /* all masters of a cluster are given the same */
    uint64_t node_id;                                   /* ours, one of members */
    const char *listen;                                 /* HOST:PORT of our peer port */
    struct replica_member members[REPLICA_MEMBERS_MAX]; /* the first voters; later, where to look for members */
    unsigned member_count;
    char http[REPLICA_ADDRESS_MAX], link[REPLICA_ADDRESS_MAX]; /* of the application, told to the others; or "" */
    /* A pristine directory is not bootstrapped: the node waits until the cluster has added it (replica_change) and its
     * leader calls. `members` may then be just ourselves. The directory remembers it. */
    bool join;
    unsigned heartbeat_ms;   /* 50 */
    unsigned election_ms;    /* 300 */
    uint64_t segment_bytes;  /* of a log segment; 0 = 64 MiB */
    uint64_t snapshot_bytes; /* log bytes between snapshots; 0 = 64 MiB */
    uint64_t waiting_bytes;  /* of commands that wait to be submitted; 0 = 64 MiB */
    uint64_t memory_bytes;   /* that this process may use, as told to the other masters; 0 = not known */
    /* Time between the starts of two scrub passes; 0 = scrub only on request. */
    uint64_t scrub_interval_ms;
    /* What our program can apply, as told to the other masters: a number that means something to the application only,
     * 0 = does not say; and its version, for people. */
    uint32_t program_level;
    char program_version[REPLICA_VERSION_MAX];
    uint32_t hash_kind; /* hashes of different kinds are not compared: another number whenever the hash of the same
                           state becomes another; 0: never compared */
    bool skip_hold;     /* forget that an entry ended the program (crash_mark.h), and try it again */
    bool hold_ends;     /* rather than stay in hold, fail to open with ERR_CORRUPT */
    bool reinstall;     /* set damaged data aside and get it anew from the leader (reinstall.h) */
    struct tls *tls;    /* of the links between masters, borrowed until closed; NULL = none */
    struct net *net;    /* of the same loop, borrowed until closed; NULL = the replica makes its own */
};

enum replica_change_type {
    REPLICA_ADD,     /* a new node, as a learner: it gets the log and has no vote */
    REPLICA_PROMOTE, /* a learner becomes a voter, once it has caught up */
    REPLICA_DEMOTE,  /* a voter becomes a learner */
    REPLICA_REMOVE,
    REPLICA_TRANSFER, /* another voter becomes the leader */
    REPLICA_MOVE      /* members get other addresses; only a leader itself begins this (moves.h) */
};

struct replica_change {
    enum replica_change_type type;
    uint64_t id;         /* ADD: never used before. TRANSFER: 0 = the living voter with the longest log */
    const char *address; /* ADD: HOST:PORT of its peer port */
    bool force;          /* also if fewer than a majority of the voters would be alive afterwards; ADD: also while the
                            data directory of a voter is gone */
    enum election_cause cause; /* TRANSFER: the reason, which the next leader records */
    const char *user;          /* TRANSFER: who has asked for it; may be NULL */
};

const char *replica_change_name(enum replica_change_type type); /* "add" */

#define REPLICA_DRAIN_MS         100u  /* that a hand-over waits for what is under way */
#define REPLICA_PROMOTE_LAG_MAX  2000u /* entries that a learner may be behind when it is to be promoted */
#define REPLICA_TRANSFER_LAG_MAX 500u  /* and that a voter may be behind when it is to lead */

/* How much space the disk of a data directory has (store.h); higher is worse. FULL: below the hard mark, and the log
 * has less than a segment of the space that it has set aside, so that it takes no entries of others. */
enum replica_space { REPLICA_SPACE_OK, REPLICA_SPACE_SOFT, REPLICA_SPACE_HARD, REPLICA_SPACE_FULL };

/* Why we refuse a member that came to us; only its operator can fix that. */
enum replica_refusal { REPLICA_TAKEN, REPLICA_REFUSED_WIPED, REPLICA_REFUSED_OLDER };

struct replica_scrub_status {
    bool pending;    /* a requested pass, or the repair that follows it, has not finished */
    uint64_t passes; /* finished since the start, each including an attempt to repair what it found */
    uint64_t read_bytes;
    unsigned damaged_files; /* not repaired yet */
    char problem[480];      /* unrepaired damage, or the reason why scrubbing is not possible; "" if there is none */
};

#endif
