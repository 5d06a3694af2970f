/* SPDX-License-Identifier: Apache-2.0
 * The guard: what makes the Raft core of Debian's libraft 0.15 safe. It sits on both sides of `struct raft_io`:
 *
 *     core (struct raft)  <->  outer raft_io = the guard  <->  inner raft_io = store + peers, or the simulator
 *
 * and corrects what crosses that border, because every known safety fault of the core shows itself there.
 * corrections.h is the list. The modules, each above what it uses:
 *
 *     guard        wires them up
 *     incoming     what the core receives           outgoing   what the core sends
 *     read_index   linearizable reads               chunks     AppendEntries in pieces
 *     writes       the disk                         election   who leads, and when to campaign
 *     first_entry  the first entry of our term
 *     waits        timeouts that follow from syncs and round trips
 *     border       in and out of the core, and what must hold there
 *     core         reads struct raft
 *
 * Invariants it keeps: one entry is one buffer of a multiple of 8 bytes; the core never sees a failed write; nothing is
 * called back into the core from inside the core. Everything runs on one thread. Time and random numbers come from the
 * configuration only. */
#ifndef CONCLAVE_CONSENSUS_GUARD_H
#define CONCLAVE_CONSENSUS_GUARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <raft.h>

#include "base/err.h"
#include "base/queue.h"
#include "consensus/raft/election_cause.h"

#define GUARD_MEMBERS_MAX    7u
#define GUARD_TICK_MS        5u          /* what the guard asks of inner->start, whatever the core wants */
#define GUARD_RANK_MS        15u         /* step between the election timeouts of two voters */
#define GUARD_JITTER_MS      5u          /* added at random, 0..5 inclusive */
#define GUARD_YIELD_MS       40u         /* how long a candidate gives way to another */
#define GUARD_DEFER_MAX_MS   100u        /* and how long in all, for one loss of a leader */
#define GUARD_VOTE_REPEAT_MS 20u         /* between two rounds of a vote request, and of a read's probes */
#define GUARD_MESSAGE_BYTES  (1u << 20)  /* entry bytes of one AppendEntries; a longer entry travels alone */
#define GUARD_WINDOW_BYTES   (4u << 20)  /* entry bytes sent to one peer and not yet answered */
#define GUARD_FIRST_PATIENCE 4u          /* election timeouts that a leader's first write may take, see incoming.c */
#define GUARD_HELD_MAX       256u        /* held messages of each kind; more are dropped and sent again by the peer */
#define GUARD_HELD_BYTES     (16u << 20) /* entry bytes of held requests */
#define GUARD_WRITES_MAX     1024u       /* unfinished appends; one more ends the process */
#define GUARD_READS_MAX      4096u       /* waiting reads */
#define GUARD_FORWARDED_MAX  256u        /* reads of followers that a leader answers at a time */
#define GUARD_INTRODUCED_MAX 32u         /* ids that count as members besides ours */

/* The guard adds four message types to those of raft_io. A leader sends PROBE to confirm a read, and a follower sends
 * READ to its leader; each has a result. The inner send and recv must carry them like the others. Their payload is
 * `timeout_now`, with the term, and with the round or the read's number in last_log_index. In a result, last_log_term
 * is 0 for no. For yes it is 1 (PROBE) or the index to read at (READ). */
enum { GUARD_IO_PROBE = 100, GUARD_IO_PROBE_RESULT = 101, GUARD_IO_READ = 102, GUARD_IO_READ_RESULT = 103 };

struct guard; /* opaque */

enum guard_role { GUARD_UNAVAILABLE, GUARD_FOLLOWER, GUARD_PRE_CANDIDATE, GUARD_CANDIDATE, GUARD_LEADER };

enum guard_fatal {
    GUARD_FATAL_BREACH,      /* an invariant is broken: abort, keep the core file */
    GUARD_FATAL_DISK,        /* a write failed: durability unknown, stop; a restart is the only way on */
    GUARD_FATAL_UNAVAILABLE, /* the core gave up (out of memory, impossible log): stop */
    GUARD_FATAL_RESTART      /* entries were truncated on disk that the core still has: close the store so that the
                                truncation is durable, then restart the process */
};

/* Who we are in the cluster at this moment. */
struct guard_view {
    enum guard_role role;
    uint64_t term;
    uint64_t leader_id;        /* 0 while none is known; ourselves while leading */
    enum election_cause cause; /* of a candidate */
};

/* What is known of a voter's disk and of the way to it. 0: fast, or not known. */
struct guard_pace {
    unsigned sync_ms, round_trip_ms;
    bool older;     /* its program has fixed timers */
    bool disk_full; /* it discards the entries that it receives */
};

struct guard_config {
    void *ctx;                    /* first argument of all callbacks */
    unsigned election_ms;         /* 300; at least 2 x heartbeat_ms. See guard_election_ms */
    unsigned heartbeat_ms;        /* 50 */
    unsigned install_snapshot_ms; /* 2,000: until an unanswered snapshot is sent again */
    /* Monotonic milliseconds, and 64 uniformly random bits. */
    uint64_t (*now_ms)(void *ctx);
    uint64_t (*rng)(void *ctx);
    /* Stores term and vote (0: none) in one change, durable on return. Returns 0 or a RAFT_* code. */
    int (*store_vote)(void *ctx, uint64_t term, uint64_t voted_for);
    /* Is asked at each tick about every voter, ourselves included. May be NULL. */
    struct guard_pace (*pace)(void *ctx, uint64_t id);
    /* Writes the first entry of a term that we lead: memory of raft_malloc, a multiple of 8 bytes. It becomes the
     * core's. Returns 0; anything else is fatal (GUARD_FATAL_UNAVAILABLE). Called outside the core. */
    int (*first_entry)(void *ctx, uint64_t term, struct raft_buffer *ret);
    /* Whether the node has lost entries. It then does not lead at its start, even if its log makes it the only voter,
     * and it votes even if its log does not make it a member. The owner withholds ticks and votes for as long as they
     * are unsafe. May be NULL. */
    bool (*has_lost_entries)(void *ctx);
    /* Role, term or known leader changed. Called after the core has returned; may call guard_propose. May be NULL. */
    void (*changed)(void *ctx, const struct guard_view *view);
    /* The process must end. Need not return; if it returns, the guard is dead: it does and answers nothing any more. */
    void (*fatal)(void *ctx, enum guard_fatal kind, const char *why);
};

/* Makes a guard between `inner` (borrowed until guard_free; the guard sets inner->data and owns it) and `outer`, whose
 * functions it fills in; give `outer` to raft_init. Config is copied. Returns NULL without memory.
 *
 * What the guard needs of `inner`, beyond the contract in raft.h:
 *  - init, close, load, start, bootstrap, recover: as in raft.h. start is asked for a tick every GUARD_TICK_MS.
 *  - send(inner, req, message, cb): takes its own copy (encodes) before it returns; nothing of `message` is valid
 *    after. `req` and `cb` are NULL, except for RAFT_IO_INSTALL_SNAPSHOT: there the data stays valid until cb(req,
 *    status), called later exactly once if send returned 0. Any non-zero return means "not sent" and is taken as a lost
 *    message; it must be given when the peer's queue is full, so that chunks end there instead of getting a hole.
 *    server_id may be one that is not connected, or unknown.
 *  - recv(inner, message): entries of one AppendEntries share one batch (raft_malloc), which is non-NULL if there are
 *    entries; every length is bounded and every entry's length a multiple of 8 before. Never called inside send.
 *    Messages of ids that are not in the configuration may be delivered.
 *  - append: completes in the order of submission, never inside append; a failed write is not reported: call the
 *    process's own fail-stop, or complete with a status and the guard does (GUARD_FATAL_DISK).
 *  - truncate: ordered before every later append and after every earlier one.
 *  - snapshot_put, snapshot_get: as in raft.h; a failed install (trailing 0) is fatal as well.
 *  - close: completes outstanding appends, sends and snapshot requests first.
 *  - set_term, set_vote, time, random: never called; may be NULL. async_work: passed on if version is 2. */
struct guard *guard_new(struct raft_io *outer, struct raft_io *inner, const struct guard_config *config);
/* After raft_close's callback, or instead of it if the process ends. */
void guard_free(struct guard *g);

/* Sets the core's timing and pre-vote, calls raft_start and settles (a single voter leads on return). Call after
 * raft_init. Returns what raft_start does (a RAFT_* code, text in raft_errmsg). */
int guard_start(struct guard *g);

/* Call this after every call into the core that does not go through the guard (raft_add, raft_assign, raft_remove,
 * raft_transfer): flushes deferred callbacks, retries the first entry, checks the invariants. */
void guard_settle(struct guard *g);

/* raft_apply with one buffer (raft_malloc, a positive multiple of 8 bytes). 0: the buffer is the core's and `cb` fires
 * once. ERR_NOT_LEADER: not leading, our first entry is not yet appended, or a transfer is pending. ERR_BUSY: called
 * inside a callback of the core (do it after it). ERR_INVALID: the length. ERR_NOMEM. On error the buffer is still the
 * caller's. */
int guard_propose(struct guard *g, struct raft_apply *req, const struct raft_buffer *buf, raft_apply_cb cb);

/* Puts entries into a follower's or candidate's log that do not come from a leader. `entries` is a request whose term
 * is at least ours, and its payload is taken in any case. It may have no entries, and then only raises our term. The
 * node becomes a follower that knows no leader. Nothing is acknowledged or committed.
 * ERR_BUSY: the node leads, or its writes are unfinished. */
int guard_adopt(struct guard *g, struct raft_append_entries *entries);

/* True when the membership may be changed: leading, and an entry of our own term is committed. */
bool guard_can_change(const struct guard *g);

/* First thing in fsm.apply: returns the index being applied, after checking that it may be (COMMIT_CHECK). A breach
 * goes to fatal and returns 0: then apply must not change anything. */
uint64_t guard_apply_index(struct guard *g);
/* First thing in fsm.snapshot: when false, return RAFT_BUSY (PENDING_CHANGE). */
bool guard_snapshot_allowed(struct guard *g);

/* A snapshot that was received is being installed, or its request still waits for its turn. */
bool guard_installs(const struct guard *g);

/* A hint of the transport: the process of `id` is gone (connection refused, or another process answered). If it is the
 * leader we follow, it is forgotten and the election timer runs out after rank x 15 ms + U(0,5). Safety does not depend
 * on it. */
void guard_peer_dead(struct guard *g, uint64_t id);

/* Counts `id` in the leader's next check of its quorum. This confirms no read and commits nothing. */
void guard_peer_alive(struct guard *g, uint64_t id);

/* Returns the leader of the current term, even if this node has stopped waiting for it; 0 if none is known. */
uint64_t guard_term_leader(const struct guard *g);

/* Restarts the timeout of a leadership transfer, unless its target already has the whole log. */
void guard_transfer_extend(struct guard *g);

/* Replaces the ids that count as members besides those of our configuration; at most GUARD_INTRODUCED_MAX. They come
 * from a newer committed configuration that our log lacks, so that a member that was away can vote for new members. Or
 * they come from the previous configuration while ours is uncommitted, because a removal in our log may never
 * commit. */
void guard_introduce(struct guard *g, const uint64_t *ids, unsigned n);

/* One linearizable read. The caller owns the memory until the callback. */
struct guard_read {
    void *data; /* the caller's */
    /* status 0: apply up to `index`, then answer. Else ERR_NOT_LEADER (also: leadership lost), ERR_TIMEOUT (no majority
     * answered within the election timeout) or ERR_CLOSED. Called outside the core, possibly before guard_read_index
     * returns. */
    void (*cb)(struct guard_read *read, int status, uint64_t index);
    struct queue link;    /* private, as all below */
    uint64_t round;       /* first probe round that counts; a follower's: its number at the leader */
    uint64_t index;       /* commit index when the read was accepted */
    uint64_t deadline_ms; /* */
};
/* On a leader: notes the commit index and asks a majority whether our term is still the newest. Returns 0 and cb fires
 * once; or ERR_NOT_LEADER (not leading, or no entry of our own term is committed yet), ERR_BUSY (GUARD_READS_MAX are
 * waiting), and cb does not fire. Results of AppendEntries are not used as proof: they do not tell which request they
 * answer. */
int guard_read_index(struct guard *g, struct guard_read *read);
/* The same on a follower that knows its leader: the leader does the above for us and tells the index. ERR_NOT_LEADER:
 * no leader is known. */
int guard_read_follower(struct guard *g, struct guard_read *read);

/* How often the guard changed something, for /metrics and for tests: X(name, correction or reason). */
#define GUARD_COUNTERS(X)                                                                                              \
    X(first_entries, "FIRST_ENTRY")                                                                                    \
    X(results_held, "FIRST_ENTRY")                                                                                     \
    X(results_clamped, "TRUE_CLAIMS")                                                                                  \
    X(results_stale, "STALE_RESULTS")                                                                                  \
    X(ticks_withheld, "QUIET_CAMPAIGN")                                                                                \
    X(votes_refused, "ONE_VOTE")                                                                                       \
    X(completions_withheld, "COMMIT_ORDER")                                                                            \
    X(applies_checked, "COMMIT_CHECK")                                                                                 \
    X(requests_held, "WRITES_FIRST")                                                                                   \
    X(requests_trimmed, "TRIM")                                                                                        \
    X(rejections_hinted, "CONFLICT_HINT")                                                                              \
    X(chunks, "CHUNKS: additional messages sent for split requests")                                                   \
    X(commits_clamped, "CHUNKS: leader_commit was lowered")                                                            \
    X(snapshots_refused, "PENDING_CHANGE")                                                                             \
    X(checks, "INVARIANTS")                                                                                            \
    X(outsiders_ignored, "MEMBERS_ONLY")                                                                               \
    X(terms_corrected, "LATER_TERM")                                                                                   \
    X(learners_asked, "LEARNER_VOTES")                                                                                 \
    X(held_dropped, "a queue of held messages was full")                                                               \
    X(votes_repeated, "a vote request was resent")                                                                     \
    X(votes_deferred, "a candidate yielded to another candidate")                                                      \
    X(probes, "READ_QUORUM: leadership confirmation requests")                                                         \
    X(leaders_forgotten, "the leader's process exited")                                                                \
    X(leaders_doubted, "an unresponsive leader was dropped when another node requested a vote")                        \
    X(reads_forwarded, "this leader served a read for a follower")

struct guard_counters {
#define GUARD_COUNTER(name, why) uint64_t name;
    GUARD_COUNTERS(GUARD_COUNTER)
#undef GUARD_COUNTER
};

struct guard_peer_status {
    uint64_t id;
    bool voter;
    uint64_t match_index; /* leader only, as the next three */
    uint64_t next_index;
    uint64_t snapshot_index; /* of the snapshot that is being sent to it; 0: none */
    uint64_t window_bytes;   /* entry bytes sent and not yet answered */
    int64_t last_contact_ms; /* since its last message; -1 this process has never heard from it */
};

struct guard_status {
    struct guard_view view;
    uint64_t commit_index, applied_index, last_index, stored_index, snapshot_index;
    uint64_t first_index; /* lowest entry still in the log; last_index + 1 when there is none */
    bool leader_ready;    /* leading, and an entry of our own term is committed */
    unsigned unfinished_writes;
    unsigned peer_count; /* members of the configuration other than ourselves, at most GUARD_MEMBERS_MAX */
    struct guard_peer_status peers[GUARD_MEMBERS_MAX];
};
void guard_status(struct guard *g, struct guard_status *ret);
/* The election timeout in force: the configured one, or more if disks are slow or masters are far apart (waits.h). */
unsigned guard_election_ms(const struct guard *g);
const struct guard_counters *guard_counters(const struct guard *g);

/* It has called `fatal`, and does and answers nothing any more. */
bool guard_dead(const struct guard *g);

#endif
