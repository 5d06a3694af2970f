/* SPDX-License-Identifier: Apache-2.0
 * The simulator: a whole cluster of masters in one thread, driven by one seed.
 *
 * What runs is what is shipped, from replica.h down: the replica with its batching, applier, reads and snapshots, the
 * guard, the Raft core, the store with log, vote and snapshot files, the codec of the peers; and above it the
 * scheduler's state machine. What is simulated is what they stand on:
 *
 *   shim.c     the event loop (uv_check, uv_idle, uv_timer), the clocks, randomness, the log and abort()
 *   wire*.c    peers.h: messages that are late, lost, doubled, overtaken, cut off one way or both
 *   medium.c   disk_file.h over simulated sectors (../../lib/sim_disk.h), and a shadow that counts what is durable
 *   host.c     one machine: a disk that outlives its processes, and the process (replica and state) on it
 *   judge.c    the invariants, judged from outside, after every step
 *   nemesis.c  the faults; modes.c the ways to combine them; members.c changes of the membership; harm.c data that is
 *              lost for good
 *   conditions.c  slow disks, distances and a broken link, which last, and the progress that is due under them
 *   shrink.c   a red seed with as few faults as still make it red
 *
 * In mode d whole masters run, with agents and frameworks around them: world.h. Mode i is described in health.h.
 *
 * The functions of the shims have the names of the real ones: the linker takes them instead. So a function that is
 * added to peers.h and used by the replica must be added to wire.c and peers_switch.c as well.
 *
 * Same seed, same build: same trace hash. Every fault has a number; a run with a list of faults to keep leaves all
 * others out (the nemesis draws from a stream of its own, so that what is left happens at the same time). */
#ifndef CONCLAVE_TESTS_CLUSTER_H
#define CONCLAVE_TESTS_CLUSTER_H

#include <setjmp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <uv.h>

#include "../../lib/event_queue.h"
#include "base/queue.h"
#include "base/rng.h"
#include "conclave/log.pb-c.h"
#include "consensus/raft/core.h"
#include "consensus/raft/corrections.h"
#include "consensus/raft/guard.h"
#include "consensus/replica_private.h"
#include "scheduler/state/state.h"

#define HOSTS_MAX       16u
#define ELECTION_MS     300u
#define HEARTBEAT_MS    50u
#define MS              1000u /* the clock counts microseconds */
#define FAULTS_KEPT_MAX 4096u
#define HANDLES_MAX     48u
#define PARKED_US       (UINT64_MAX / 8) /* events from this time on wait for cluster_unpark */
#define WALL_BEGIN_MS   UINT64_C(1700000000000)
#define AGENTS_MAX      4u
#define FRAMEWORKS_MAX  3u
#define EXTRA_PLACE     (HOSTS_MAX + AGENTS_MAX + FRAMEWORKS_MAX) /* of the further agents that only mode q has */
#define ALL_AGENTS_MAX  8u
#define MACHINES_MAX    (EXTRA_PLACE + ALL_AGENTS_MAX - AGENTS_MAX)
#define HASHES          1024u
#define CLUSTER_ID      "0123456789abcdef" /* 16 bytes */

struct cluster;
struct host;
struct shadow;
struct peers;
struct pipe;
struct world;

enum mode {
    MODE_SCRIPT,
    MODE_ISLANDS,
    MODE_MIX,
    MODE_HAMMER,
    MODE_TASKS,
    MODE_SERVICES,
    MODE_VOLUMES,
    MODE_BATCHES,
    MODE_LEASES,
    MODE_HEALTH,
    MODE_OVERLOAD,
    MODE_REVISIONS,
    MODE_FAILOVER,
    MODE_UNDO,
    MODE_BACKUPS,
    MODE_VOTERS,
    MODE_DAMAGE,
    MODE_OPERATIONS
};

/* X(NAME, "name in figures", modes that have it): what a seed was struck by. */
#define IN_A 1u
#define IN_B 2u
#define IN_C 4u
#define IN_E 16u
#define IN_F 32u
#define IN_G 64u
#define IN_H 128u
#define IN_I 256u
#define IN_J 512u
#define IN_K 1024u
#define IN_L 2048u
#define IN_M 4096u
#define IN_N 8192u
#define IN_O 16384u
#define IN_P 32768u
#define IN_Q 65536u
#define IN_D (8u | IN_E | IN_F | IN_G | IN_H) /* modes e to h have all faults of mode d */
#define STRIKES(X)                                                                                                     \
    X(ISLAND, "island", IN_A | IN_B | IN_C | IN_D)                                                                     \
    X(ONE_WAY, "one-way", IN_A | IN_B | IN_D)                                                                          \
    X(ISOLATED, "isolated", IN_C)                                                                                      \
    X(CRASH, "crash", IN_J | IN_A | IN_B | IN_C | IN_D)                                                                \
    X(CRASH_MAJORITY, "crash-majority", IN_B | IN_D)                                                                   \
    X(CRASH_ALL, "crash-all", IN_B | IN_D)                                                                             \
    X(PAUSE, "pause", IN_A | IN_B | IN_D)                                                                              \
    X(LOSS, "loss", IN_B | IN_D)                                                                                       \
    X(DELAY, "delay", IN_B | IN_D)                                                                                     \
    X(DUPLICATE, "duplicate", IN_B | IN_D)                                                                             \
    X(REORDER, "reorder", IN_A | IN_B | IN_C | IN_D)                                                                   \
    X(SLOW_DISK, "slow-disk", IN_A | IN_B | IN_D)                                                                      \
    X(EIO, "eio", IN_A | IN_B | IN_C | IN_D)                                                                           \
    X(ENOSPC, "enospc", IN_A | IN_B | IN_D)                                                                            \
    X(TORN_TAIL, "torn-tail", IN_B | IN_D)                                                                             \
    X(WIPE, "wipe", IN_B | IN_D)                                                                                       \
    X(REINSTALL, "reinstall", IN_B | IN_D)                                                                             \
    X(DRIFT, "drift", IN_A | IN_B | IN_C | IN_D)                                                                       \
    X(TRANSFER, "transfer", IN_J | IN_A | IN_B | IN_C | IN_D)                                                          \
    X(ADD, "add-learner", IN_A | IN_B | IN_C | IN_D)                                                                   \
    X(PROMOTE, "promote", IN_A | IN_B | IN_C | IN_D | IN_O)                                                            \
    X(DEMOTE, "demote", IN_B | IN_D | IN_O)                                                                            \
    X(REMOVE, "remove", IN_A | IN_B | IN_C | IN_D)                                                                     \
    X(REPLACE, "replace", IN_A | IN_B | IN_D | IN_O)                                                                   \
    X(CHANGE_UNDONE, "change-undone", IN_B | IN_D)                                                                     \
    X(CHUNKS, "chunks", IN_A | IN_B | IN_D)                                                                            \
    X(READ, "read", IN_A | IN_B | IN_C | IN_D)                                                                         \
    X(SNAPSHOT, "snapshot", IN_A | IN_B | IN_C | IN_D)                                                                 \
    X(INSTALL, "install", IN_A | IN_B | IN_C | IN_D)                                                                   \
    X(ELECTION_LOST, "election-lost", IN_A | IN_B | IN_C | IN_D)                                                       \
    X(AGENT_CRASH, "agent-crash", IN_D)                                                                                \
    X(AGENT_SHUTDOWN, "agent-shutdown", IN_D)                                                                          \
    X(AGENT_REBOOT, "agent-reboot", IN_D)                                                                              \
    X(AGENT_PAUSE, "agent-pause", IN_D)                                                                                \
    X(AGENT_DRIFT, "agent-drift", IN_D)                                                                                \
    X(WORK_LOST, "work-lost", IN_D)                                                                                    \
    X(LINK_CUT, "link-cut", IN_D)                                                                                      \
    X(SHIM_KILLED, "shim-killed", IN_D)                                                                                \
    X(FRAMEWORK_CRASH, "framework-crash", IN_D)                                                                        \
    X(FRAMEWORK_PAUSE, "framework-pause", IN_D)                                                                        \
    X(AMBUSH, "leader-mid-step", IN_D | IN_O)                                                                          \
    X(DRAIN, "drain", IN_D | IN_L)                                                                                     \
    X(MAINTENANCE, "maintenance", IN_D)                                                                                \
    X(GANG, "gang", IN_G)                                                                                              \
    X(EVICTION, "eviction", IN_G)                                                                                      \
    X(ATTEMPT_LOST, "attempt-lost", IN_G)                                                                              \
    X(CLOCK_AHEAD, "clock-ahead", IN_E)                                                                                \
    X(AT_BEGIN, "crash-at-begin", IN_E)                                                                                \
    X(AT_LAUNCH, "crash-at-launch", IN_E)                                                                              \
    X(AT_WITHDRAW, "crash-at-withdraw", IN_E)                                                                          \
    X(AT_KILL, "crash-at-kill", IN_E)                                                                                  \
    X(AT_FINISH, "crash-at-finish", IN_E)                                                                              \
    X(AT_TIME_OUT, "crash-at-time-out", IN_E)                                                                          \
    X(AT_UNDO, "crash-at-undo", IN_E)                                                                                  \
    X(AT_COMPLETE, "crash-at-complete", IN_E)                                                                          \
    X(MOVED, "volume-moved", IN_F)                                                                                     \
    X(MOVE_FAILED, "move-failed", IN_F)                                                                                \
    X(UNMOUNTED, "volume-missing", IN_F)                                                                               \
    X(ABANDONED, "volume-abandoned", IN_F)                                                                             \
    X(VOLUME_REMOVED, "volume-removed", IN_F)                                                                          \
    X(LEASE_LAPSED, "lease-lapsed", IN_H)                                                                              \
    X(LEASE_ENDED, "lease-ended", IN_H)                                                                                \
    X(RESTORE, "restore", IN_F | IN_H | IN_M | IN_N)                                                                   \
    X(LARGE_PACKETS, "large-packets", IN_I)                                                                            \
    X(LASTING_CUT, "lasting-cut", IN_I | IN_O)                                                                         \
    X(FIREWALL, "firewall", IN_I)                                                                                      \
    X(PERIODIC, "periodic", IN_I | IN_O)                                                                               \
    X(DISK_HUNG, "disk-hung", IN_I | IN_O)                                                                             \
    X(DISK_FULL, "disk-full", IN_I)                                                                                    \
    X(FROZEN, "frozen", IN_I | IN_O)                                                                                   \
    X(EMPTIED, "emptied", IN_I)                                                                                        \
    X(POWER_OFF, "power-off", IN_I | IN_L | IN_O)                                                                      \
    X(ONLY_SLOW, "only-slow", IN_I | IN_J)                                                                             \
    X(ATOMIC_ROLLBACK, "atomic-rollback", IN_K)                                                                        \
    X(MANUAL_ROLLBACK, "manual-rollback", IN_K)                                                                        \
    X(SERVICE_KEPT, "service-kept", IN_K)                                                                              \
    X(OVERTAKEN, "overtaken", IN_K)                                                                                    \
    /* the next six are in the order of enum volume_job_phase */                                                       \
    X(AT_CAPTURING, "fault-at-capturing", IN_M)                                                                        \
    X(AT_WAITING, "fault-at-waiting", IN_M)                                                                            \
    X(AT_PREPARING, "fault-at-preparing", IN_M)                                                                        \
    X(AT_STOPPING, "fault-at-stopping", IN_M)                                                                          \
    X(AT_SETTING_ASIDE, "fault-at-setting-aside", IN_M)                                                                \
    X(AT_INSTALLING, "fault-at-installing", IN_M)                                                                      \
    X(AT_REMOVAL, "fault-at-removal", IN_M)                                                                            \
    X(RESTORE_FAILED, "restore-failed", IN_M)                                                                          \
    X(JOB_ABANDONED, "job-abandoned", IN_M)                                                                            \
    X(POINT_EXPIRED, "point-expired", IN_M)                                                                            \
    X(AT_UPLOAD, "fault-at-upload", IN_N)                                                                              \
    X(AT_MANIFEST, "fault-at-manifest", IN_N)                                                                          \
    X(AT_RETENTION, "fault-at-retention", IN_N)                                                                        \
    X(AT_PRUNE, "fault-at-prune", IN_N)                                                                                \
    X(TARGET_CUT, "target-cut", IN_N)                                                                                  \
    X(WORKER_EXPIRED, "worker-expired", IN_N)                                                                          \
    X(LOCK_REMOVED, "lock-removed", IN_N)                                                                              \
    X(RECOVERY, "recovery", IN_N)                                                                                      \
    X(SITE_LOST, "site-lost", IN_N)                                                                                    \
    X(SHARED_UPLINK, "shared-uplink", IN_J)                                                                            \
    X(OTHER_CLIENT, "other-client", IN_J)                                                                              \
    X(ALARM_OFF, "alarm-off", IN_L)                                                                                    \
    X(ALARM_ON, "alarm-on", IN_L | IN_O)                                                                               \
    X(NOT_READY, "not-ready", IN_L)                                                                                    \
    X(FAILED_OVER, "failed-over", IN_L)                                                                                \
    X(LEADER_LOST, "leader-lost", IN_L)                                                                                \
    X(REGISTRY_DOWN, "registry-down", IN_L)                                                                            \
    X(OTHER_TENANT, "other-tenant", IN_L)                                                                              \
    X(UPDATED, "updated", IN_L)                                                                                        \
    X(VOTER_REPLACED, "voter-replaced", IN_O)                                                                          \
    X(VOTE_MOVED, "vote-moved", IN_O)                                                                                  \
    X(LEADER_YIELDED, "leader-yielded", IN_O)                                                                          \
    X(BIT_ROT, "bit-rot", IN_O)                                                                                        \
    X(ZEROED_TAIL, "zeroed-tail", IN_P)                                                                                \
    X(LOST_FILE, "lost-file", IN_P)                                                                                    \
    X(BAD_GROUP, "bad-group", IN_P)                                                                                    \
    X(HIDDEN_TRUNCATION, "hidden-truncation", IN_P)                                                                    \
    X(MISDIRECTED, "misdirected-write", IN_P)                                                                          \
    X(BAD_SECTOR, "bad-sector", IN_P)                                                                                  \
    X(BAD_SNAPSHOT, "bad-snapshot", IN_P)                                                                              \
    X(REPAIR_CUT, "repair-cut", IN_P)                                                                                  \
    X(DAMAGED_MINORITY, "damaged-minority", IN_P)                                                                      \
    X(DAMAGED_MAJORITY, "damaged-majority", IN_P)                                                                      \
    X(DAMAGED_ALL, "damaged-all", IN_P)                                                                                \
    X(LOSS_ACCEPTED, "loss-accepted", IN_P)                                                                            \
    /* the next two groups are in the order of a roll's phases */                                                      \
    X(LEADER_AT_CHECK, "leader-at-check", IN_Q)                                                                        \
    X(LEADER_AT_SELECT, "leader-at-select", IN_Q)                                                                      \
    X(LEADER_AT_EVACUATE, "leader-at-evacuate", IN_Q)                                                                  \
    X(LEADER_AT_STOP, "leader-at-stop", IN_Q)                                                                          \
    X(LEADER_AT_RUN, "leader-at-run", IN_Q)                                                                            \
    X(LEADER_AT_REBOOT, "leader-at-reboot", IN_Q)                                                                      \
    X(LEADER_AT_RETURN, "leader-at-return", IN_Q)                                                                      \
    X(LEADER_AT_FINISH, "leader-at-finish", IN_Q)                                                                      \
    X(HOST_AT_CHECK, "host-at-check", IN_Q)                                                                            \
    X(HOST_AT_SELECT, "host-at-select", IN_Q)                                                                          \
    X(HOST_AT_EVACUATE, "host-at-evacuate", IN_Q)                                                                      \
    X(HOST_AT_STOP, "host-at-stop", IN_Q)                                                                              \
    X(HOST_AT_RUN, "host-at-run", IN_Q)                                                                                \
    X(HOST_AT_REBOOT, "host-at-reboot", IN_Q)                                                                          \
    X(HOST_AT_RETURN, "host-at-return", IN_Q)                                                                          \
    X(HOST_AT_FINISH, "host-at-finish", IN_Q)                                                                          \
    X(SECOND_HOST, "second-host", IN_Q)                                                                                \
    X(REMOVAL_FAULT, "removal-fault", IN_Q)                                                                            \
    X(QUORUM_WAITS, "quorum-waits", IN_Q)                                                                              \
    X(REPLICA_WAITS, "replica-waits", IN_Q)                                                                            \
    X(COPY_WAITS, "copy-waits", IN_Q)                                                                                  \
    X(ORDER_WITHHELD, "order-withheld", IN_Q)                                                                          \
    X(WIDE_WAVE, "wide-wave", IN_Q)                                                                                    \
    X(STEP_FAILED, "step-failed", IN_Q)                                                                                \
    X(PAUSED, "paused", IN_Q)                                                                                          \
    X(HALTED, "halted", IN_Q)                                                                                          \
    X(CANCELED, "canceled", IN_Q)                                                                                      \
    X(ROLLED, "rolled", IN_Q)                                                                                          \
    X(UPGRADED, "upgraded", IN_Q)                                                                                      \
    X(ROLLED_BACK, "rolled-back", IN_Q)                                                                                \
    X(REMOVED, "removed", IN_Q)                                                                                        \
    X(BUSY, "busy", IN_I)                                                                                              \
    X(LEARNER, "learner", IN_I)                                                                                        \
    X(TRIED_HEALTHY, "tried-healthy", IN_I)                                                                            \
    X(TRIED_TOLERANCE, "tried-tolerance", IN_I)                                                                        \
    X(TRIED_SURVIVAL, "tried-survival", IN_I)                                                                          \
    X(TRIED_CHANGE, "tried-change", IN_I)                                                                              \
    X(TRIED_ALERT, "tried-alert", IN_I)

enum strike {
#define STRIKE_ENUM(name, text, modes) STRIKE_##name,
    STRIKES(STRIKE_ENUM)
#undef STRIKE_ENUM
        STRIKE_COUNT
};
extern const char *const strike_names[STRIKE_COUNT];
extern const unsigned strike_modes[STRIKE_COUNT];

struct cluster_config {
    uint64_t seed;
    unsigned voters;
    enum mode mode;
    unsigned off;    /* enum correction bits */
    unsigned mutant; /* enum mutant */
    FILE *trace;     /* one line an event, or NULL */
    FILE *schedule;  /* one line a fault, or NULL */
    bool keep_some;  /* only the faults in `keep` happen */
    const uint32_t *keep;
    unsigned keep_count;
};

struct timer {
    uv_timer_t *handle; /* NULL: free */
    uv_timer_cb cb;
    uint64_t repeat_us;
    uint64_t due_us;     /* by the host's own clock */
    unsigned generation; /* of its planned event */
    bool active;
};

/* What a process listens on: masters for agents, for frameworks, and in mode i for each other. */
enum pipe_port { PORT_LINK, PORT_HTTP, PORT_PEER, PORTS };
struct listen {
    void (*accept)(void *ctx, struct pipe *pipe);
    void *ctx;
};

/* A machine: the disk stays, the process comes and goes. */
struct host {
    struct cluster *c;
    uint64_t id; /* of its node, 1..; a place in c->hosts plus one */
    char name[8];
    char address[24];
    enum runs { RUNS_MASTER, RUNS_AGENT, RUNS_FRAMEWORK } runs;
    bool used;    /* was ever a member or about to be */
    bool retired; /* removed: never starts again */
    bool up;
    bool joiner; /* did not bootstrap */
    bool joined; /* a committed configuration has had it */
    unsigned life;
    /* the process */
    uv_loop_t loop; /* its address is all that is used of it */
    uv_check_t *check;
    uv_check_cb check_cb;
    uv_idle_t *idle;
    bool turn_planned;
    struct timer timers[HANDLES_MAX];
    struct replica *replica;
    struct peers *peers;
    struct state *state;
    struct pool *pool; /* these four are of a whole master: judge_pool.c */
    struct planner *planner;
    unsigned last_voters; /* of its configuration when it went down, which its disk may still have */
    struct batch_queue *batch_queue;
    uint64_t restless_us, restless_steps;
    struct command_batch *admitted; /* the commands of the entry that is being applied */
    uint64_t applied;               /* index of the last entry that was applied whole */
    uint64_t entry_index;           /* the one that is being applied */
    uint32_t entry_count;           /* commands of it so far */
    uint64_t entry_payload;         /* hash over them */
    struct position_hash *hashes;   /* behind the last HASHES entries */
    bool die_planned;               /* the process has said that it must end */
    unsigned tickets;               /* given to replica_propose and not back */
    /* its clock */
    uint64_t clock_us, clock_at_us; /* own time as of the cluster's */
    uint64_t rate_ppm;              /* 1,000,000: true */
    uint64_t busy_us, last_us;
    uint64_t paused_until_us;
    uint64_t blocked_until_us; /* its loop waits for a sync: what it does meanwhile happens only then */
    uint64_t wall_ahead_ms;    /* of true time, in mode e */
    /* its disk */
    struct sim_disk *disk;
    struct shadow *shadow;
    struct host_rot {             /* voters/rot.c */
        char file[DISK_NAME_MAX]; /* that was damaged; "" once it is repaired */
        bool in_pass;             /* a scrub pass has begun since then */
    } rot;
    uint64_t slow_us;   /* added to every operation, at most */
    struct host_write { /* of the log, under way */
        disk_write_cb cb;
        void *data;
        uint64_t takes_us;
    } write;
    bool disk_hung, disk_full; /* health_faults.c */
    bool sick;                 /* a fault was planted: the process may end for it */
    /* harm.c: what has become of its data. WIPED: it runs on an empty disk, its own is kept and put back later.
     * DIVERGED: it must not start without --reinstall. DAMAGED: its next start must reinstall it. */
    enum harm { HARM_NONE, HARM_WIPED, HARM_DIVERGED, HARM_DAMAGED } harm;
    bool refused;     /* wiped, and told so: it has ended */
    bool reinstall;   /* is started with --reinstall */
    bool catching_up; /* reinstalled, and non-voting or not yet what it was */
    struct sim_disk *own_disk;
    struct shadow *own_shadow;
    uint64_t restart_at_us; /* 0: not planned */
    /* as of the last step of this life */
    uint64_t seen_term, seen_commit;
    uint64_t seen_voters[GUARD_MEMBERS_MAX]; /* of its configuration at the last look */
    unsigned seen_voter_count;
    bool seen_leader, seen_candidate;
    uint64_t candidate_term;
    uint64_t pre_vote_term;         /* for which it has last asked */
    struct guard_counters counters; /* of finished lives */
    /* mode d (world.h) */
    struct queue pipes; /* connections of its process */
    struct listen listens[PORTS];
    bool dark;                    /* without power: no packet is answered */
    struct replica_app scheduler; /* of a master: what the replica would call if nobody judged */
    bool has_relayed_agents;      /* since it leads, an agent has reached it only through a follower */
};

struct position_hash {
    uint64_t index;
    struct hash128 hash;
};

/* What was applied at an index, by whoever came first. */
struct applied_entry {
    uint64_t payload;
    struct hash128 state;
    uint64_t term;
    uint32_t count;
};

struct vote_cast { /* by (term, voter) */
    uint64_t term, voter, candidate;
};

enum event_kind {
    EVENT_TIMER,
    EVENT_TURN,
    EVENT_DELIVER,
    EVENT_DISK,
    EVENT_FILE,
    EVENT_DIAL,
    EVENT_DEAD,
    EVENT_DIE,
    EVENT_START,
    EVENT_PIPE,  /* something arrives at a machine, whatever runs there */
    EVENT_WORK,  /* uv_queue_work is done */
    EVENT_WORLD, /* of world.h: told to its machine, whatever runs there */
};

struct cluster {
    struct cluster_config cfg;
    struct rng rng;     /* the world: delays, losses, clients */
    struct rng nemesis; /* what is done to it */
    struct rng entropy; /* what the kernel's generator gives */
    uint64_t now_us, seq, steps;
    struct event_queue events;
    struct host hosts[MACHINES_MAX]; /* masters, and from HOSTS_MAX on what world.h has */
    unsigned host_count;             /* ids given to masters */
    jmp_buf escape;                  /* out of abort() */
    bool inside;                     /* `escape` is valid */

    /* the network */
    bool cut[MACHINES_MAX][MACHINES_MAX]; /* from, to */
    uint64_t delay_min_us, delay_max_us, late_max_us;
    unsigned late_permille, loss_permille, dup_permille;
    uint64_t queue_max; /* bytes on the way between two */
    uint64_t queued[HOSTS_MAX][HOSTS_MAX], arrived[HOSTS_MAX][HOSTS_MAX];

    struct { /* conditions.h; by places in `hosts` */
        uint64_t sync_us[HOSTS_MAX], way_us[HOSTS_MAX][HOSTS_MAX];
        unsigned loss_permille;
        bool breaks;        /* the seed has a broken link */
        unsigned broken[2]; /* its ends; the same: none is broken now */
    } lasting;

    struct {           /* between masters (pipe.c); by places in `hosts` */
        unsigned mbit; /* 0: unlimited */
        bool shared;   /* the limit applies to each master's total output, and not to each link */
        uint64_t busy_until_us[HOSTS_MAX][HOSTS_MAX], bytes[HOSTS_MAX][HOSTS_MAX];
    } bandwidth;

    /* knobs of the seed */
    uint64_t snapshot_bytes, segment_bytes;
    uint64_t call_us; /* what looking at the clock costs, at most */
    uint64_t payload_max;
    unsigned burst_max; /* commands of one client turn */

    /* clients */
    uint64_t proposals, cluster_ms;
    uint64_t acked, acked_max, reads, reads_served, read_max;
    size_t acked_bytes_max; /* the largest command that a whole master has acknowledged */

    /* judge.c */
    struct applied_entry *applied;
    size_t applied_cap;
    uint64_t applied_max;
    uint64_t *payloads; /* open addressing: payload hash, index */
    size_t payloads_cap, payloads_count;
    uint64_t *committed; /* term of the entry at an index that some node has called committed */
    size_t committed_cap;
    uint64_t *configurations; /* hash of the configuration entry committed at an index, 0 none */
    size_t configurations_cap;
    uint64_t members_index; /* of the newest committed configuration */
    struct raft_configuration members;
    unsigned *leaders; /* node of a term, 0 none */
    size_t leaders_cap;
    struct vote_cast *votes;
    size_t votes_count, votes_cap;
    unsigned leader_changes, crashes;
    uint64_t trace;
    bool red;
    char invariant[32];
    char why[320];
    uint64_t red_step, healed_ms;
    bool struck[STRIKE_COUNT];

    /* nemesis.c */
    uint32_t faults; /* numbers given out */

    struct world *world;           /* mode d: agents and frameworks; NULL: none */
    struct health_run *health;     /* NULL except in modes i, j, l, o and q */
    struct failover_run *failover; /* NULL except in modes l and q */
    struct upkeep *upkeep;         /* NULL except in mode q */
};

static inline bool cluster_keeps_points(const struct cluster *c) {
    return c->cfg.mode == MODE_UNDO || c->cfg.mode == MODE_BACKUPS;
}

/* cluster.c */
void cluster_init(struct cluster *c, const struct cluster_config *cfg);
void cluster_done(struct cluster *c);
/* Runs until `ms` have passed or something is red. */
void cluster_run(struct cluster *c, uint64_t ms);
void cluster_run_us(struct cluster *c, uint64_t us);
/* Runs until `done` says so; false if that did not happen within `ms` or something is red. */
bool cluster_until(struct cluster *c, bool (*done)(struct cluster *c), uint64_t ms);
void cluster_at(struct cluster *c, uint64_t delay_us, enum event_kind kind, unsigned host, unsigned life, void *data);
/* Makes all parked events due now, in their order. */
void cluster_unpark(struct cluster *c);
uint64_t cluster_ms(const struct cluster *c);
bool cluster_chance(struct cluster *c, unsigned permille);
/* Folds four words into the trace hash. */
void cluster_note(struct cluster *c, uint64_t a, uint64_t b, uint64_t d, uint64_t e);
/* A line of the readable trace. */
void cluster_say(struct cluster *c, const struct host *h, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void cluster_red(struct cluster *c, const char *invariant, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* shim.c: whose code runs */
extern struct host *shim_host;
struct host *shim_enter(struct host *h); /* returns who ran before */
uint64_t shim_now_us(struct host *h);    /* by its own clock */
void shim_rate(struct host *h, uint64_t ppm);
void shim_block(struct host *h, uint64_t us);   /* its loop stands still for so long */
void shim_disk_wait(struct host *h);            /* its loop syncs, and stops if the disk hangs */
uint64_t shim_blocked_us(const struct host *h); /* what is left of that */
void shim_forget(struct host *h);               /* the process is gone */
void shim_timer(struct host *h, void *data);    /* EVENT_TIMER */
void shim_turn(struct host *h);                 /* end of a loop turn */
void shim_work(struct host *h, void *data);     /* EVENT_WORK */

/* medium.c */
void medium_new(struct host *h);
void medium_free(struct host *h);
void medium_event(struct host *h, void *data);
void medium_crash(struct host *h); /* before the process is forgotten */
/* Last entry of which the disk has every byte, in this life's log. */
uint64_t medium_durable(const struct host *h);
/* Whether the disk of `h` has entry `index` with this term, or a snapshot that covers it. */
bool medium_has(const struct host *h, uint64_t index, uint64_t term);
/* The same of the data that it has lost, as far as a leader of `leader_term` may have counted it. */
bool medium_had(const struct host *h, uint64_t index, uint64_t term, uint64_t leader_term);
/* The last entry that it has lost and that was committed (terms[index], 0: not, as far as is known) and that its disk
 * does not have again; 0: none. */
uint64_t medium_lacks(const struct host *h, const uint64_t *terms, size_t n);
/* An empty disk in place of its own, and back. The process is down. */
void medium_wipe(struct host *h);
void medium_put_back(struct host *h);
/* Damages a file, or marks the directory as diverged, and returns which. The process is down. */
enum harm medium_damage(struct host *h, uint64_t how);
/* Whether `log verify` finds damage that only a reinstall repairs. */
bool medium_needs_reinstall(struct sim_disk *disk);

/* wire.c, wire_link.c, wire_file.c: the ends of messages, of dials, of snapshots, of processes */
struct wire_message;
void wire_deliver(struct cluster *c, unsigned to, struct wire_message *m);
void wire_dialled(struct host *h, void *data);
void wire_file(struct host *h, void *data);
void wire_dead(struct host *h, void *data);
void wire_gone(struct host *h);   /* its process died: the others may notice */
void wire_forget(struct host *h); /* nothing of the process is left */
void wire_heal(struct cluster *c);
void wire_isolate(struct cluster *c, unsigned host);

/* pipe.c */
void pipe_happens(void *data);    /* EVENT_PIPE */
void pipe_forget(struct host *h); /* the process is gone */
uint64_t wire_delay(struct cluster *c);

/* host.c */
unsigned host_place(const struct host *h);             /* in c->hosts */
struct host *host_new(struct cluster *c, bool joiner); /* NULL: no id is left */
void host_start(struct host *h);
void host_crash(struct host *h);
void host_die(struct host *h); /* EVENT_DIE */
void host_done(struct host *h);
bool host_leads(const struct host *h);
/* Puts the judges between a master and its replica. */
void host_judge(struct replica_app *app);
/* A client: commands and reads at a host that believes it leads. */
void host_propose(struct host *h, unsigned count, uint64_t bytes);
void host_read(struct host *h);
/* Proposes a command of an operator, if the host leads. It may be NULL. */
void host_command(struct host *h, Conclave__Log__Command *command);
/* An operator at the leader: it drains the agent, whose tasks have so long; within_ms negative: it ends the drain. */
void host_drain(struct host *h, const char *agent_id, int64_t within_ms);

/* members.c */
/* The configuration in an entry of the log; to be closed. */
void members_decode(const struct raft_buffer *buf, struct raft_configuration *ret);
/* Asks for a change or a transfer; false: it is refused. */
bool members_change(struct host *leader, enum replica_change_type type, const struct host *who, bool force);
/* One step of what the nemesis wants of the membership; keeps the voters around cfg.voters. */
void members_step(struct cluster *c);
/* Removed hosts are switched off, as an operator does. */
void members_retire(struct cluster *c, bool all);
/* Of the configuration that `h` goes by. */
unsigned members_voters(const struct host *h);
bool members_has(const struct cluster *c, uint64_t id); /* the newest committed configuration */
bool members_is_voter(const struct host *h, uint64_t id);

/* judge.c */
void judge_host(struct host *h); /* after every step of a host */
void judge_pool(struct host *h); /* likewise */
void judge_command(struct host *h, uint64_t index, uint32_t n, const uint8_t *command, size_t len);
void judge_entry(struct host *h, uint64_t index);
void judge_vote(struct host *h, uint64_t term, uint64_t candidate);
/* A process has ended because it was told that it is no member. */
void judge_removed(struct host *h);
void judge_restored(struct host *h);
void judge_snapshot(struct host *h, const struct raft_snapshot *s);
void judge_read(struct host *h, uint64_t at_least);
void judge_sent(struct host *h, const struct raft_message *m);
/* Forgets which entries were committed, because the operator has accepted a loss. No master may run. */
void judge_forget_log(struct cluster *c);
void judge_end(struct cluster *c);
void judge_done(struct cluster *c);

/* harm.c: at most as many masters as a majority can spare lose their data at a time. */
void harm_step(struct cluster *c);              /* one is wiped, or damaged and reinstalled */
void harm_mend(struct cluster *c);              /* wiped ones that were refused may get their own directory back */
void harm_heal(struct cluster *c, uint64_t ms); /* all of them, and those that run must have been refused by `ms` */
bool harm_may_lose_voter(const struct cluster *c, unsigned voters);
bool harm_wiped(const struct cluster *c); /* one of them is */

/* nemesis.c */
/* Gives the next fault its number and says whether it is to happen; `fmt` tells it in words. */
bool nemesis_may(struct cluster *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
uint64_t nemesis_pick(struct cluster *c, uint64_t lo, uint64_t hi);
bool nemesis_one_in(struct cluster *c, unsigned n);
struct host *nemesis_leader(const struct cluster *c); /* of the highest term, NULL none */
void nemesis_traffic(struct cluster *c, uint64_t ms);
void nemesis_island(struct cluster *c);
void nemesis_one_way(struct cluster *c);
void nemesis_crash(struct cluster *c);
void nemesis_restart(struct cluster *c, bool all);
void nemesis_weather(struct cluster *c);
void nemesis_disks(struct cluster *c);
/* Leases are promised only while no clock is more than 10% slower than another, so modes h and n bound the rates. */
#define RATE_SLOW_PPM 950000u
#define RATE_FAST_PPM 1055000u
uint64_t nemesis_rate(const struct cluster *c, uint64_t ppm);
void nemesis_clocks(struct cluster *c);
void nemesis_pause(struct cluster *c);
void nemesis_transfer(struct cluster *c);
/* Heals all faults and the broken link, and demands that a new entry is applied everywhere within 60 election
 * timeouts. Disks stay slow, and masters far apart. */
void nemesis_heal(struct cluster *c);

/* A finished run, small enough for a pipe. */
struct verdict {
    uint64_t seed, trace, sim_ms, acked, reads, step, settle_ms;
    unsigned voters, leaders, crashes;
    uint32_t faults;
    bool valid, red, struck[STRIKE_COUNT];
    char invariant[32];
    char why[320];
    struct guard_counters counters;
};

/* damage/disasters.c: one round of mode p. */
void disaster_strike(struct cluster *c);

/* Runs one seed of mode o. */
void voters_seed(struct cluster *c);

/* modes.c: one seed: nemesis, healing, liveness; in a child process, so that a crash is a red result. */
void seed_run(const struct cluster_config *cfg, struct verdict *ret);

/* shrink.c: leaves out faults as long as the seed stays red by the same invariant. `keep` has room for FAULTS_KEPT_MAX
 * numbers. Returns how many are left; *ret is the verdict with them. */
unsigned seed_shrink(const struct cluster_config *cfg, uint32_t *keep, struct verdict *ret);

#endif
