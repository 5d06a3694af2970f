/* SPDX-License-Identifier: Apache-2.0
 * The public face of consensus: the running replicated log. Tools that read its files use consensus/log instead.
 *
 * A replica is one master's copy of the log. The leader's replica accepts commands. Every replica gives its application
 * a snapshot, if there is one, and then each committed command after it, once and in log order. When it falls far
 * behind, another snapshot takes the place of the commands between.
 *
 * Behind this header stand the Raft core, the guard that makes it safe (guard.h), the write-ahead log (store.h) and the
 * connections to the other masters (peers.h). Nothing outside src/consensus includes them or raft.h, so the core stays
 * replaceable.
 *
 * Invariants: apply is called in position order and never re-entrantly; a ticket given to replica_propose comes back
 * exactly once, through apply or through dropped; no call of the application happens inside a call into the replica.
 * Everything runs on the thread of `loop`. */
#ifndef CONCLAVE_CONSENSUS_REPLICA_H
#define CONCLAVE_CONSENSUS_REPLICA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "base/alarms.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/latency.h"
#include "consensus/replica/types.h"
#include "wire/health/masters.h"

struct replica; /* opaque */

/* Hold: if applying the same command has crashed the program twice, the replica opens without reading its log. It then
 * applies, votes and acknowledges nothing. replica_alarms reports HOLD with the position.
 *
 * Opens the data directory (verifying all of it), listens for peers and starts. After an error the loop must run to
 * unlock the directory and free the last memory. The only calls of the application from inside are those of a loader
 * and loaded, when there is a snapshot, and first_command, in a cluster of one.
 * Errors: ERR_LOCKED, ERR_CORRUPT (text names file, offset and remedy), ERR_INCOMPATIBLE, ERR_INVALID (wrong cluster or
 * node id), ERR_IO. `app` is copied. */
int replica_open(uv_loop_t *loop, const struct replica_config *config, const struct replica_app *app,
                 struct replica **ret, struct err *err);
/* Stops everything; tickets that are still out come back through dropped; then closed(ctx), once, and the memory is
 * gone. */
void replica_close(struct replica *replica, void (*closed)(void *ctx), void *ctx);

/* Queues one command (bytes are copied, 1..REPLICA_COMMAND_MAX). Commands of one loop turn share an entry.
 * Returns 0 and the ticket comes back once (a NULL ticket does not); or ERR_NOT_LEADER (also while leadership is handed
 * over), ERR_BUSY (the queue of 64 MiB or 200,000 commands is full), ERR_FULL (the disks of half of the voters have no
 * room for another entry), ERR_LIMIT, and the ticket does not come back. The leader also returns ERR_FULL when its own
 * log has no room. */
int replica_propose(struct replica *replica, const uint8_t *command, size_t len, void *ticket);

/* Whether commands that make the state grow may be proposed: neither we nor half of the voters are below the soft
 * reserve of their disks. The owner knows which commands those are; all others must go on, for they are what makes the
 * state smaller. */
bool replica_may_grow(const struct replica *replica);
/* Returns the free disk space that a master needs to stay clear of the soft reserve, or 0 if all masters have it. */
uint64_t replica_disk_wanted(const struct replica *replica);
/* Whether this master has lost entries, and has not got them back yet. */
bool replica_is_catching_up(const struct replica *r);

/* Returns the largest memory limit that this node and a majority of the voters all reach; UINT64_MAX: not known. */
uint64_t replica_memory(const struct replica *replica);

/* Whether `wall_ms`, just read from our clock, is within 30 s of the median of a majority's clocks. */
bool replica_clock_agreed(const struct replica *replica, uint64_t wall_ms);
/* Makes the time on which a majority of the voters agrees the reference time of clock_wall_ms. Call it in each tick. */
void replica_clock_follow(const struct replica *replica, uint64_t now_ms);
/* Within first_command: why this node has campaigned. */
struct election_reason replica_election_reason(const struct replica *replica);
/* The last wall time at which the application knew a working leader; 0: unknown. It reaches the disk within a few
 * seconds, so that the start of a power cut is known afterwards. */
uint64_t replica_leader_seen(const struct replica *replica);
void replica_set_leader_seen(struct replica *replica, uint64_t wall_ms);

/* Linearizable read: cb(ctx, 0) once this node has applied everything that was committed anywhere before the call; or
 * cb(ctx, ERR_NO_QUORUM | ERR_CLOSED). Called exactly once, never inside the call, and at most 1 s later, plus what
 * slow disks and distance add to the election timeout. The leader asks a majority, a follower asks its leader; without
 * a leader it waits for one. */
void replica_read(struct replica *replica, void (*cb)(void *ctx, int status), void *ctx);

/* Has this node take a snapshot when it applies its next entry, unless it is writing one that includes `index`. */
void replica_snapshot_wanted(struct replica *replica, uint64_t index);

/* Removes the applied entries from the log's files (store_purge_step). Repeat the call while it returns ERR_BUSY; the
 * call after any other result starts a new attempt. On success, the caller deletes the snapshots before *ret_index. */
int replica_purge(struct replica *replica, uint64_t *ret_index, struct err *err);

/* Starts a scrub pass at full speed (replica/scrubber.h). */
void replica_scrub(struct replica *replica);
void replica_scrub_status(const struct replica *replica, struct replica_scrub_status *ret);

/* Sends a few bytes to the application of another member, past the log. They are lost if it is not connected. */
void replica_note(struct replica *replica, uint64_t id, const uint8_t *data, size_t len);

/* ---- membership ---- */

/* Changes the membership, one change at a time, on the leader. Returns 0 and done(ctx, status, why) comes once, later:
 *   0                    committed (TRANSFER: this node leads no more; the target may not have won)
 *   ERR_UNKNOWN_OUTCOME  leadership was lost meanwhile: look who the members are
 *   ERR_TIMEOUT          the learner did not catch up; or the other did not take over, and we lead on
 *   ERR_NO_QUORUM        a voter was to leave, and too few of the others answered (f)
 *   ERR_CLOSED
 * Or it returns an error whose text says what to do, and done never comes. `force` overrides the reasons marked (f).
 *   ERR_NOT_LEADER
 *   ERR_BUSY       A change is under way, or the leader has committed nothing yet. The learner is not admitted yet, or
 *                  is non-voting (f).
 *   ERR_NOT_FOUND  There is no such member.
 *   ERR_EXISTS     The id or the address is taken, or the member has that role already.
 *   ERR_LIMIT      There are REPLICA_MEMBERS_MAX members.
 *   ERR_INVALID    The address is malformed, or the last voter would leave.
 *   ERR_NO_QUORUM  Too few voters would be alive (f). The voter that is to lead does not answer.
 *   ERR_FORBIDDEN  The leader itself would leave, or a learner would lead. The learner is silent or far behind (f).
 *                  The named voter is too far behind to lead (f). A voter's data directory is gone, for ADD (f).
 * While leadership is handed over nothing is proposed: what is under way is committed first, and replica_handing_over
 * says so. It takes an election timeout at most, plus the drain (member_change.h). */
int replica_change(struct replica *replica, const struct replica_change *change,
                   void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err);
/* What replica_change would refuse now: 0 or that error. */
int replica_change_check(const struct replica *replica, const struct replica_change *change, struct err *err);
/* Nothing new may be proposed: leadership is being handed over. */
bool replica_handing_over(const struct replica *replica);
/* The election timeout in force: the configured one, or more while disks are slow or masters are far apart. */
unsigned replica_election_ms(const struct replica *replica);
/* The highest id among the members, as far as this node knows. */
uint64_t replica_highest_id(const struct replica *replica);

struct replica_peer_status {
    uint64_t id;
    char address[REPLICA_ADDRESS_MAX];
    char http[REPLICA_ADDRESS_MAX], link[REPLICA_ADDRESS_MAX]; /* as it has told us since our start; else "" */
    char source[48]; /* the host from which it connects, while its settings name `address`; else "" */
    bool voter;
    bool connected;               /* an open connection from us to it */
    uint64_t match_index;         /* leader only */
    int64_t contact_ms;           /* since we last heard from it; -1 never */
    int64_t sync_ms;              /* what its recent durable writes took; -1 not connected, or an older program */
    int64_t round_trip_ms;        /* from us to it and back, lately; -1 not connected */
    enum replica_refusal refused; /* when it last said hello */
    char fault[160];              /* why its process and ours do not accept each other; "": no reason is known */
    uint32_t program_level;       /* of the process that last spoke to us under this id; 0 not known */
    char program_version[REPLICA_VERSION_MAX];
};

struct replica_status {
    bool hold;         /* the log was not read, so its positions here are 0 */
    bool disk_stalled; /* it has finished no write of the log for seconds */
    enum replica_role role;
    uint64_t node_id, term, leader_id;
    uint64_t first_index, last_index, commit_index, applied_index, snapshot_index;
    int64_t leader_since_ms; /* how long this leader has been known here; -1 while none is */
    uint64_t log_bytes, disk_free_bytes;
    uint64_t disk_soft_bytes; /* with less free than this, the alarm DISK_SOFT stands */
    bool disk_copies;         /* a write into the log needs new room, so a full disk ends the process */
    enum replica_space space;
    uint64_t writes, fsync_p99_us; /* durable writes since start, and what 99 of 100 took at most */
    uint64_t pending_commands, pending_bytes;
    uint64_t configuration_index; /* of the entry that says who the members are */
    int64_t change_ms;            /* since a change of the membership is under way; -1 none is */
    enum replica_change_type change;
    uint64_t change_id;
    unsigned peer_count; /* ourselves included */
    struct replica_peer_status peers[REPLICA_MEMBERS_MAX];
    struct masters_health health; /* in the order of `peers` */
};
void replica_status(struct replica *replica, struct replica_status *ret);
/* Adds the active alarms about the log, the disks, the clock and the other members. */
void replica_alarms(struct replica *replica, struct alarms *ret);
/* How long things have taken since the start. All are borrowed until the replica closes. */
struct replica_latencies {
    const struct latency *fsync;    /* one durable write of the log */
    const struct latency *commit;   /* of an entry of ours, from its first command until a majority has it */
    const struct latency *election; /* from the loss of a known leader until the next one is known here */
    const struct latency *loop_gap; /* from one tick of the loop to the next, which should take GUARD_TICK_MS */
};
void replica_latencies(struct replica *replica, struct replica_latencies *ret);
/* Everything that is counted since the start, for /metrics: cb for each, with a name that stays. */
void replica_counters(struct replica *replica, void (*cb)(void *ctx, const char *name, uint64_t value), void *ctx);

/* Reads committed entries from the core's log in memory. It calls cb for at most `count` entries, beginning with
 * `from`. `type` is 1 command batch, 2 barrier, 3 configuration. Returns 0, or ERR_NOT_FOUND when `from` is below
 * first_index (then *ret_first is set) or above the commit index. Bytes are borrowed. */
int replica_log_read(struct replica *replica, uint64_t from, unsigned count,
                     void (*cb)(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len),
                     void *ctx, uint64_t *ret_first, struct err *err);

#endif
