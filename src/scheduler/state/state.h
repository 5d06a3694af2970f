/* SPDX-License-Identifier: Apache-2.0
 * The replicated state: cluster, frameworks, agents and every task, and the one function that changes it.
 *
 * Pure: no clock, randomness, I/O, floating point, hash order or global. The same commands give the same state, the
 * same outcomes and the same hash on every machine. Shells read the records below through const pointers, which stay
 * valid until the next state_apply or state_restore; only state_apply changes them.
 *
 * It keeps invariants no_overcommit, one_live_task_per_id, terminal_is_final, one_open_update, records_are_sound and
 * numbers_are_used_once (docs/internals/INVARIANTS.md). state_check derives all of them anew from the records.
 *
 * What must be done in the world follows from state (obligations.h); effects are hints for speed and may all be lost.
 */
#ifndef CONCLAVE_SCHEDULER_STATE_H
#define CONCLAVE_SCHEDULER_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/queue.h"
#include "scheduler/state/records.h"
#include "wire/names.h"
#include "wire/networks.h"
#include "wire/resources.h"
#include "wire/task_state.h"

/* The newest feature level of this source; level_max() says what the program that is running can apply. Everything that
 * changes what apply does, and every new field of a snapshot record, is behind a level (level.h). */
#define STATE_LEVEL_MAX 6
/* Raise this whenever state_hash would give the same state a different hash. */
#define STATE_HASH_KIND 4

/* mesos.v1 FrameworkInfo.Capability.Type as bits of framework.capabilities */
enum {
    CAP_TASK_KILLING_STATE = 1 << 2,
    CAP_GPU_RESOURCES = 1 << 3,
    CAP_SHARED_RESOURCES = 1 << 4,
    CAP_PARTITION_AWARE = 1 << 5,
    CAP_MULTI_ROLE = 1 << 6,
    CAP_RESERVATION_REFINEMENT = 1 << 7,
    CAP_REGION_AWARE = 1 << 8
};

/* mesos.v1 TaskStatus.Reason, those that apply gives by itself; the numbers of the wire. */
enum mesos_reason {
    MESOS_REASON_NONE = -1,
    MESOS_REASON_EXECUTOR_TERMINATED = 1,
    MESOS_REASON_FRAMEWORK_REMOVED = 3,
    MESOS_REASON_INVALID_OFFERS = 6,
    MESOS_REASON_RECONCILIATION = 9,
    MESOS_REASON_AGENT_DISCONNECTED = 10,
    MESOS_REASON_AGENT_REMOVED = 11,
    MESOS_REASON_TASK_INVALID = 14,
    MESOS_REASON_TASK_UNAUTHORIZED = 15,
    MESOS_REASON_TASK_GROUP_INVALID = 25,
    MESOS_REASON_TASK_GROUP_UNAUTHORIZED = 26,
    MESOS_REASON_TASK_KILLED_DURING_LAUNCH = 30,
    MESOS_REASON_AGENT_REMOVED_BY_OPERATOR = 31,
    MESOS_REASON_AGENT_REREGISTERED = 32
};

/* Apply enforces these limits itself. A command that would exceed one is refused and changes nothing. */
#define STATE_AGENTS_MAX     100000   /* with a record: known and not forgotten */
#define STATE_FRAMEWORKS_MAX 100000   /* not removed */
#define STATE_TASKS_MAX      2000000  /* not completed */
#define STATE_HTTP_NAMES_MAX 1024     /* of config.http_names, with the terminator */
#define STATE_HISTORY_MAX    10000000 /* of config.history_tasks and config.history_frameworks */
#define STATE_ROLES_USED_MAX 100000   /* with a record */
#define STATE_ROLES_MAX      32       /* of a framework */
#define STATE_INFO_MAX       1048576  /* bytes of FrameworkInfo, AgentInfo */
#define STATE_TEXT_MAX       4096     /* bytes of a name, user, principal, address, version */
#define STATE_ID_MAX         ID_BYTES_MAX
#define STATE_TASK_BYTES_MAX TASK_BYTES_MAX
#define STATE_SWEEP_TASKS    500  /* tasks of a removed framework that one command deals with */
#define STATE_SWEEP_PLACES   4000 /* tasks of any framework that it scans to find them */
#define STATE_MEMBERS_MAX    32   /* masters that were added and not removed */
#define STATE_MEMBER_ID_MAX  (UINT64_C(1) << 60)
#define STATE_ADDRESS_MAX    127        /* bytes of a master's address */
#define STATE_DOMAIN_BYTES   64         /* of the name of a region or zone, with the terminator */
#define STATE_GRACE_DEFAULT  UINT64_MAX /* kill_grace_ms: the task's own */

/* Returns a + b, but stays at UINT64_MAX, so that a deadline of any length never wraps. */
static inline uint64_t time_add(uint64_t a, uint64_t b) {
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

struct bytes { /* owned by the record */
    uint8_t *data;
    size_t len;
};

/* What a record adds to the state's hash and size. */
struct record_tally {
    struct hash128 hash;
    uint32_t bytes;
    bool touched;
};

struct role {
    ROLE_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    uint32_t above;        /* number of the role above it; 0: none */
    uint64_t uses;         /* frameworks that subscribe to it, tasks under it, roles right below it, its quota */
    struct resources used; /* sum over the tasks under it, or under a role below it, that hold resources */
    struct resources away; /* the unreserved part of `used` whose agents are not active */
    struct resources used_reserved; /* the part of `used` that is reserved, for whatever role */
    struct resources reserved; /* sum of what is reserved for it or a role below it; if there is any, it is a use */
    struct resources sample;   /* a part that was reserved for it, for resources_share_sample */
    struct quota *quota;       /* quota.h; NULL: nothing is set for it */
    uint32_t record_bytes;     /* that its record counts for (bounds.h) */
    /* private */
    struct hash128 hash;
    bool touched;
};

enum agent_status {
    AGENT_ACTIVE = 1,
    AGENT_UNREACHABLE_STATUS = 2,
    AGENT_GONE_STATUS = 3,     /* given up by an operator, for good */
    AGENT_FORGOTTEN_STATUS = 4 /* by an operator: its record waits for the last acknowledgements */
};
#define AGENT_STATUSES 5

struct agent {
    AGENT_RECORD(RECORD_FIELD_MEMBER)
    /* derived from its total, its reservations and its volumes: stock.h */
    struct resources stock, wiping;
    bool uncovered, stock_counted;
    bool overdrawn; /* it has a stock, and that lacks something of `used` */

    /* derived from its tasks */
    struct resources used; /* sum over those that hold resources; see agent_overcommitted */
    struct queue tasks;    /* struct task.on_agent: not completed, by number */
    uint32_t task_count;
    uint32_t executor_count; /* among those tasks */
    uint32_t record_bytes;   /* that its record counts for (bounds.h) */
    uint32_t port_ranges;    /* sum over those that hold resources; bounds what `used` can be split into */
    uint64_t newest_block;   /* derived from the blocks (networks.h); 0: it has none */
    /* private */
    struct ended *ended; /* ended_tasks.c: agent_ended_tasks */
    uint32_t ended_count, ended_cap;
    struct hash128 hash;
    bool touched;
};

enum framework_status {
    FRAMEWORK_CONNECTED = 1,
    FRAMEWORK_DISCONNECTED = 2,
    FRAMEWORK_REMOVED = 3,
    FRAMEWORK_INNER = 4 /* its tasks are the copies of services, or those of batches; the leader speaks for it */
};
#define FRAMEWORK_STATUSES 5

struct framework {
    FRAMEWORK_RECORD(RECORD_FIELD_MEMBER)
    /* derived from its tasks. The removal implies the kill of the tasks from sweep_next to sweep_last, although their
     * records do not say so yet. task_kill_wanted knows that. */
    struct resources used;   /* sum over those that hold resources; no ports: they are an agent's own */
    struct queue tasks;      /* struct task.in_framework: not completed, by number */
    uint32_t task_count;     /* of `tasks` */
    uint32_t record_bytes;   /* that its record counts for (bounds.h) */
    uint64_t bytes;          /* record_bytes plus the counted bytes of `tasks` */
    struct queue completed;  /* struct task.in_framework: in the history, oldest first */
    struct queue operations; /* struct operation_record.in_framework, by number */
    uint32_t operation_count;
    /* private */
    struct queue in_removed;
    struct hash128 hash;
    bool touched;
};

struct task {
    TASK_RECORD(RECORD_FIELD_MEMBER)
    bool completed : 1;   /* in the bounded history: nothing is owed for it any more */
    bool is_executor : 1; /* follows from its id: executors.h */
    bool in_slot : 1;  /* a copy of a service, or one of its last ends. The slot keeps those, not the common history */
    bool in_batch : 1; /* the running attempt of a place of a batch (batches/batches.h) */
    /* private */
    bool touched : 1;
    uint16_t units;        /* that its record counts for: task_bytes */
    uint8_t *sent;         /* task_info until confirmed, then task_status; NULL: neither */
    uint64_t grace_or_seq; /* task_kill_grace_ms while it is live, then task_completed_seq */
    union {
        struct queue on_agent;   /* while it is live */
        struct queue in_history; /* once it is completed */
    };
    struct queue in_framework;
    struct hash128 hash;
};

struct leader_record { /* its texts are "" before the first leader */
    LEADER_RECORD(RECORD_FIELD_MEMBER)
};

struct config_record {
    CONFIG_RECORD(RECORD_FIELD_MEMBER)
};

struct member_record {
    MEMBER_RECORD(RECORD_FIELD_MEMBER)
};

struct command;
struct command_batch;
struct state; /* opaque: tables are radix arrays of 64 KiB slabs (base/slab.h) indexed by number */

/* Effects: hints of what a command made due, in order. A leader that is current acts on them at once. All of them can
 * be re-derived from state, except the update of a master-generated status. A framework that misses such an update
 * must send RECONCILE. */
enum effect_type {
    EFFECT_LAUNCH,            /* task: send its launch to its agent */
    EFFECT_KILL,              /* task: send its kill to its agent */
    EFFECT_UPDATE,            /* task: show the framework its unacked update, or the state that apply gave it */
    EFFECT_ACK,               /* task, uuid: tell the agent to forget this update */
    EFFECT_FRAMEWORK_REMOVED, /* framework */
    EFFECT_FRAMEWORK_CHANGED, /* framework: subscribed, disconnected, suppressed or revived */
    EFFECT_AGENT_CHANGED,     /* agent: registered, returned, unreachable, given up, drained, or without a record now */
    EFFECT_AGENT_LOST,        /* agent: it was active, and is unreachable or gone now */
    EFFECT_KILLING,           /* task: it runs, and its kill is wanted from now on */
    EFFECT_RESOURCES_FREED,   /* agent: something of it is free again */
    EFFECT_BLOCKS_CHANGED,    /* agent: it has got a block of addresses, or its blocks say something else of it */
    EFFECT_VOLUMES_CHANGED    /* agent: something else is wanted of its volumes */
};
struct effect {
    enum effect_type type;
    uint32_t framework, agent; /* 0: none */
    uint64_t task;             /* 0: none */
    uint8_t uuid[16];          /* EFFECT_ACK */
    /* EFFECT_ACK may name a task that is not known (task == 0): then these say whose update it is; owned, else NULL.
     * `launch` is set in every EFFECT_ACK, EFFECT_LAUNCH and EFFECT_KILL. */
    char *framework_id, *task_id;
    struct launch_id launch;
};

enum outcome_code {
    OUTCOME_OK,
    OUTCOME_NO_CHANGE, /* nothing to do: duplicate, or overtaken by a newer command */
    OUTCOME_REFUSED,   /* `reason` says why; nothing changed */
    OUTCOME_CONFLICT,  /* the record is not at the position that the command expects; `reason`; nothing changed */
    OUTCOME_NOT_FOUND
};
#define OUTCOME_TASKS_MAX      1000
#define OUTCOME_OPERATIONS_MAX 1000
struct task_outcome { /* of one task of an Accept */
    bool launched;
    uint64_t task;  /* launched, known already (offers not valid) or in history as TASK_ERROR; else 0 */
    uint32_t state; /* what the framework is to be told when not launched (LOST, DROPPED, ERROR or its present state) */
    const char *reason; /* static text or the command's refusal; valid until the next apply; NULL when launched */
    int mesos_reason;   /* mesos.v1 TaskStatus.Reason, -1 none */
};
struct outcome {
    enum outcome_code code;
    char reason[160];
    const struct command *command; /* borrowed from the caller of state_apply */
    bool duplicate;                /* it was refused because its idempotency key is known */
    uint32_t framework, agent;     /* subscribed or registered */
    uint64_t member;               /* id that a MemberAdd gave */
    uint64_t batch;                /* that a BatchPut has made, or has found by its key */
    uint32_t task_count;           /* of an Accept or a BatchLaunch, in its order */
    struct task_outcome tasks[OUTCOME_TASKS_MAX];
    uint32_t operation_count; /* of an Accept, in its order */
    /* Why the operation was refused as a whole (as task_outcome.reason); NULL: done, or its tasks say. */
    const char *operations[OUTCOME_OPERATIONS_MAX];
};
struct effects { /* cleared by state_apply, owned by the caller; bounded by what one command can touch */
    struct effect *items;
    size_t count, cap;
};
void effects_done(struct effects *effects);

struct state *state_new(void);
void state_free(struct state *state);

/* Decodes one command of a log entry into the batch (command.h), for state_apply. A replica admits all commands of an
 * entry before it applies the first. ERR_INCOMPATIBLE: this program does not know the command, a field or the feature
 * level, or the leader belongs to another cluster. The text then names the writer, and the caller exits with 4.
 * ERR_CORRUPT: the bytes are no command. */
int state_admit(const struct state *state, struct command_batch *batch, const uint8_t *data, size_t len,
                struct err *err);

/* Applies one admitted command at `index`.`n`. Everything that decides an outcome is decided here, from the command's
 * typed fields and the state. What is refused has changed nothing; the tasks of an ACCEPT are decided one by one.
 * Returns 0 and fills *outcome and *effects;
 * or, with nothing changed, ERR_CORRUPT for a position at or before the last applied one. `outcome` is large: keep one
 * and reuse it. The bounded history is trimmed when the next command begins, so every number in *effects and *outcome
 * can still be looked up until then. */
int state_apply(struct state *state, uint64_t index, uint32_t n, const struct command *command, struct outcome *outcome,
                struct effects *effects, struct err *err);

/* Admits and applies one committed command, and clears `batch`. It serves states that follow the log outside a
 * replica. */
int state_follow(struct state *state, struct command_batch *batch, uint64_t index, uint32_t n, const uint8_t *data,
                 size_t len, struct outcome *outcome, struct effects *effects, struct err *err);

struct task_before { /* meaningless if the command made the task */
    uint8_t state;
    bool has_healthy, healthy, kill_wanted;
};
struct agent_before {
    bool vacating;
};
struct slot_before {
    bool existed;
    uint8_t result;
};
struct volume_before {
    bool existed : 1, secondary_current : 1;
    uint8_t phase, found, stage;
};
/* A record that a command made or changed, with some of its earlier fields. A service has those in service.before. */
struct touched_record {
    enum record_kind kind;
    union {
        struct task_before task;
        struct agent_before agent;
        struct slot_before slot;
        struct volume_before volume;
    } before;
    void *record;
};
/* Returns the records that the last command changed, in the same order on every master. Call it right after
 * state_apply. */
const struct touched_record *state_changed(const struct state *state, size_t *ret_count);

/* Canonical bytes of the whole state (snapshot.h), and back. One state, one byte string. */
int state_snapshot(const struct state *state, struct buf *ret);
int state_restore(struct state *state, const uint8_t *data, size_t len, struct err *err);

/* Begins an incremental snapshot of the state as it is now, while commands go on changing it. The order of its records
 * varies, so its bytes are not canonical, but they restore the same state. Only one may be under way, and no command
 * may be half applied. Records that change meanwhile are kept encoded until state_snapshot_more hands them out. That
 * takes at most the encoded size of the state. A restore cancels the snapshot. */
void state_snapshot_begin(struct state *state);
/* Appends the records that were saved before a change, and then further ones, until it has appended at least `bytes`.
 * *ret_end says that the snapshot is complete. It takes as long as encoding `bytes` and one more record. ERR_CLOSED: no
 * snapshot is under way. ERR_LIMIT: `ret` is full, and the caller must cancel the snapshot. */
int state_snapshot_more(struct state *state, size_t bytes, struct buf *ret, bool *ret_end);
/* Cancels the snapshot that is under way, if there is one. */
void state_snapshot_end(struct state *state);
bool state_snapshot_active(const struct state *state);

/* A loader restores a snapshot incrementally into a separate state. Any thread may use it, because it shares nothing
 * with other states. */
struct state_loader; /* opaque */
struct state_loader *state_loader_new(void);
/* The next bytes, in pieces of any size. ERR_CORRUPT, ERR_INCOMPATIBLE, ERR_NOMEM; then the loader can only be freed.
 */
int state_loader_data(struct state_loader *loader, const uint8_t *data, size_t len, struct err *err);
/* There are no more bytes. 0: all of it is there and every invariant holds. */
int state_loader_end(struct state_loader *loader, struct err *err);
/* Swaps the loaded state into `state` in constant time. state_loader_end must have returned 0. The old state is freed
 * with the loader. */
void state_loader_swap(struct state_loader *loader, struct state *state);
void state_loader_free(struct state_loader *loader); /* NULL is harmless */
/* The last leader_started of what was loaded; its index is 0 before the first. */
const struct leader_record *state_loader_leader(const struct state_loader *loader);

/* Begins a new incarnation of the cluster in a state that an operator brought back (snapshot restore, recover apply).
 * `incarnation` is higher than before, so that agents obey no older leader. The state is then at entry `index`, which
 * is not lower than before. Masters never call this, because only commands change their state. */
void state_begin_incarnation(struct state *state, uint32_t incarnation, uint64_t index);
/* Returns the number for an incarnation that is made at `wall_ms`: the seconds since 1 January 2025, or `before` plus 1
 * if that is larger. So a later one always has a higher number, whatever it was made from. */
uint32_t state_incarnation_after(uint32_t before, uint64_t wall_ms);
/* Belongs to the same step. Drops the records of masters for which `keep` returns false. The next master gets an id
 * that is more than STATE_INCARNATION_MEMBERS above `highest` and all known ones, because the lost incarnation may have
 * used the ids between. */
#define STATE_INCARNATION_MEMBERS 1000
void state_begin_members(struct state *state, bool (*keep)(void *ctx, uint64_t id, const char *peer), void *ctx,
                         uint64_t highest);

/* Every record in its bytes (records.h): globals, leader, config and masters, then all others by kind
 * and number. cb returns false to stop; the bytes are borrowed. */
void state_records(const struct state *state,
                   bool (*cb)(void *ctx, enum record_kind kind, uint64_t number, const uint8_t *data, size_t len),
                   void *ctx);

/* The record of one task, likewise; valid until the next call of either or a change of the state. */
const uint8_t *state_task_record(const struct state *state, const struct task *task, size_t *ret_len);

/* Order-free sum of the hashes of all records; equal states have equal hashes. O(1). The hash of a record is hash128
 * over its bytes, in which each Mesos message is replaced by its own hash128, and its kind. */
struct hash128 state_hash(const struct state *state);
/* Re-derives every invariant and the hash from the records. 0, or ERR_CORRUPT with what is broken. For tests and the
 * simulator. */
int state_check(const struct state *state, struct err *err);

/* ---- reading ---- */
uint64_t state_applied_index(const struct state *state);
uint64_t state_cluster_ms(const struct state *state); /* of the last command */
uint32_t state_incarnation(const struct state *state);
/* The wall time at which the cluster began; 0: not yet. */
uint64_t state_began_ms(const struct state *state);
const uint8_t *state_cluster_id(const struct state *state); /* 16 bytes, zero before the first leader */
const char *state_cluster_name(const struct state *state);  /* first 8 hexadecimal digits of it; ids begin with it */
const struct leader_record *state_leader(const struct state *state);
const struct config_record *state_config(const struct state *state);
/* By id, or the one with the place `i` in the order of ids; NULL when there is none. */
const struct member_record *state_member(const struct state *state, uint64_t id);
const struct member_record *state_member_nth(const struct state *state, uint32_t i);

/* By number or id; NULL when there is none (or no longer in the bounded history). */
const struct agent *state_agent(const struct state *state, uint32_t number);
const struct agent *state_agent_by_id(const struct state *state, const char *id);
const struct agent *state_agent_by_uuid(const struct state *state, const uint8_t uuid[16]);
const struct framework *state_framework(const struct state *state, uint32_t number);
const struct framework *state_framework_by_id(const struct state *state, const char *id);
const struct role *state_role(const struct state *state, uint32_t number);
const struct task *state_task(const struct state *state, uint64_t number);
/* The live task of that id, else the newest completed one still in history. */
const struct task *state_task_by_id(const struct state *state, uint32_t framework, const char *task_id);

/* Next record after `number` (0 to begin) in number order; NULL at the end. Tasks: live and completed ones. */
const struct agent *state_agent_next(const struct state *state, uint32_t number);
const struct role *state_role_next(const struct state *state, uint32_t number);
const struct framework *state_framework_next(const struct state *state, uint32_t number);
const struct task *state_task_next(const struct state *state, uint64_t number);

struct state_counts {
    uint32_t agents_active, agents_unreachable, agents_gone; /* gone: given up */
    uint32_t frameworks_connected, frameworks_disconnected;
    uint64_t tasks_live;      /* not completed */
    uint64_t tasks_completed; /* in history */
    uint64_t tasks_ever[14];  /* committed transitions into each mesos.v1.TaskState since the cluster began */
    uint64_t tasks_now[14];   /* live tasks by state */
    uint64_t bytes;           /* that all records count for (bounds.h) */
    uint64_t history_bytes;   /* those of completed tasks */
};
void state_counts(const struct state *state, struct state_counts *ret);
uint64_t state_role_count(const struct state *state);

/* Records of a queue: the tasks of an agent or framework in the queue's order. NULL at the end.
 *   for (t = agent_task_first(a); t; t = agent_task_after(a, t)) */
const struct task *agent_task_first(const struct agent *agent);
const struct task *agent_task_after(const struct agent *agent, const struct task *task);
const struct task *framework_task_first(const struct framework *framework);
const struct task *framework_task_after(const struct framework *framework, const struct task *task);
const struct task *framework_completed_first(const struct framework *framework);
const struct task *framework_completed_after(const struct framework *framework, const struct task *task);
/* How many tasks of the framework have ended on the agent and wait for its ACKNOWLEDGE. */
uint32_t agent_ended_tasks(const struct agent *agent, uint32_t framework);
/* Number of the role that it runs under. */
uint32_t task_role(const struct task *task);
/* What it takes; owned by the caller (resources_done). */
struct resources task_resources(const struct task *task);
/* The mesos.v1.TaskInfo, until it is confirmed; empty afterwards. Borrowed until the next command. */
struct bytes task_info(const struct task *task);
/* Returns a mesos.v1.Task with the fields that the record lacks. It may be empty, and is borrowed likewise. */
struct bytes task_view(const struct task *task);
uint64_t task_kill_grace_ms(const struct task *task); /* STATE_GRACE_DEFAULT: the task's own; once completed always */
uint64_t task_completed_seq(const struct task *task); /* place in the order of completions; 0: not completed */
bool task_has_status(const struct task *task);        /* false while STAGING and when apply made the state */
/* The mesos.v1.TaskStatus of `state`, as the agent sent it: borrowed until the next call that asks this state for one,
 * or its next command. */
struct bytes task_status(const struct state *state, const struct task *task);
/* The master gave the live task the state LOST while its agent was away, as its framework is not PARTITION_AWARE. That
 * is final for the framework, which hears no more of the task; it holds its resources until its agent confirms the end.
 */
bool task_lost_by_master(const struct task *task);
/* Its kill is wanted: by its framework, because the master declared it LOST, or because its framework was removed. */
bool task_kill_wanted(const struct state *state, const struct task *task);
/* Whether the command would change the task: it hits it, and is the first kill or has a shorter grace period. */
bool task_kill_changes(const struct task *task, const Conclave__Log__TaskKill *c);
/* True if the framework has this capability (CAP_*). */
bool framework_can(const struct framework *framework, uint32_t capability);
/* Index of a role, or -1. */
int framework_role(const struct framework *framework, const char *role);
/* Whether an operator has marked the agent gone or forgotten. The state then assumes that nothing runs there. */
bool agent_given_up(const struct agent *agent);
/* Would the agent's free resources, and its room for port ranges, take this? */
bool agent_fits(const struct agent *agent, const struct resources *wanted);
/* Whether its tasks or its reservations hold more of a resource than it has, because it registered again with less. */
bool agent_overcommitted(const struct agent *agent);
/* What remains of its stock when used is taken out, into `ret` (initialised; its old content is freed). That includes
 * what is reserved, for whatever role. */
void agent_free_resources(const struct agent *agent, struct resources *ret);

#endif
