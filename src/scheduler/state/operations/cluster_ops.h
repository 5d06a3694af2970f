/* SPDX-License-Identifier: Apache-2.0
 * The directory state/operations has the records of planned work, which the manual calls operations: drills, rolls,
 * upgrades, rotations and host removals. The code says "cluster op", because Mesos' offer operations have the name.
 * Pure.
 *
 * Apply guarantees that the leader drives only one operation at a time, and that only this one holds hosts. A pause, a
 * halt, the end and a restore all return those hosts to service. The plan and the progress are leader policy, so apply
 * stores them without reading them. */
#ifndef CONCLAVE_SCHEDULER_STATE_OPERATIONS_CLUSTER_OPS_H
#define CONCLAVE_SCHEDULER_STATE_OPERATIONS_CLUSTER_OPS_H

#include "scheduler/state/state.h"

#define OP_LEVEL         6
#define OPS_MAX          64 /* the oldest finished record is dropped beyond this */
#define OP_SCHEDULES_MAX 8
#define OP_AGENTS_MAX    1000 /* that are held at once */
#define OP_MASTERS_MAX   7
#define OP_BYTES_MAX     (256u << 10) /* of the plan, and of the progress */
#define OP_TEXT_MAX      1000

/* The log stores the numbers of these three. */
enum op_kind {
    OP_DRILL = 1, /* follows the record of a drill, which has its own commands */
    OP_ROLL,
    OP_UPGRADE,
    OP_CERT_ROTATE,
    OP_KEY_ROTATE,
    OP_HOST_REMOVE,
    OP_SCHEDULE, /* starts rolls, and never runs itself */
    OP_KINDS
};
enum op_status {
    OP_RUNNING = 1,
    OP_PAUSED,
    OP_HALTED,             /* a step has failed */
    OP_NEEDS_CONFIRMATION, /* `message` is a question */
    OP_SCHEDULED,
    OP_SUCCEEDED, /* this and the following ones are final */
    OP_FAILED,
    OP_CANCELED
};
enum op_hold {
    HOLD_NONE,
    HOLD_IN_SERVICE, /* the hosts run tasks, but their masters and agents may restart */
    HOLD_DRAINED,    /* their copies move away */
    HOLD_STOPPED     /* their remaining tasks are stopped */
};

#define CLUSTER_OP_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, kind, U32) /* enum op_kind */                                                                                 \
    X(3, target, TEXT)                                                                                                 \
    X(4, user, TEXT)                                                                                                   \
    X(5, author, U64) /* the number of that user's principal; 0: the admin socket */                                   \
    X(6, status, U32) /* enum op_status */                                                                             \
    X(7, message, TEXT)                                                                                                \
    X(8, step, U64)   /* the number of applied steps */                                                                \
    X(9, origin, U64) /* the number of its drill, or of the schedule that has started it */                            \
    X(10, created_wall_ms, U64)                                                                                        \
    X(11, changed_wall_ms, U64)                                                                                        \
    X(12, changed_ms, U64)  /* the same in cluster time */                                                             \
    X(13, due_wall_ms, U64) /* of a schedule: when it was last due */                                                  \
    X(14, pausing, FLAG)    /* it pauses as soon as it holds no host */                                                \
    X(15, canceling, FLAG)                                                                                             \
    X(16, needs_cleanup, FLAG) /* only a step can cancel it */                                                         \
    X(17, hold, U32)           /* enum op_hold */                                                                      \
    X(18, agents, BLOB)        /* the numbers of the held agents, 4 bytes each, ascending */                           \
    X(19, masters, BLOB)       /* the IDs of the held masters, 8 bytes each */                                         \
    X(20, held_wall_ms, U64)   /* since when it holds hosts */                                                         \
    X(21, plan, BLOB)                                                                                                  \
    X(22, progress, BLOB)

struct cluster_op {
    CLUSTER_OP_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Each returns NULL if there is none. */
const struct cluster_op *state_op(const struct state *state, uint64_t number);
/* Walks from the oldest to the newest. NULL begins. */
const struct cluster_op *state_op_after(const struct state *state, const struct cluster_op *op);
/* Returns the operation that the leader drives. A roll that is waiting yields to a host removal, and is not returned
 * until that has ended. */
const struct cluster_op *state_op_running(const struct state *state);
const struct cluster_op *state_op_unfinished(const struct state *state, enum op_kind kind);
/* Returns the running operation if it is working on this master's host. An agent has the flag `held` instead. */
const struct cluster_op *state_op_holding_master(const struct state *state, uint64_t id);

bool op_is_finished(const struct cluster_op *op);
size_t op_agent_count(const struct cluster_op *op);
uint32_t op_agent(const struct cluster_op *op, size_t index);
size_t op_master_count(const struct cluster_op *op);
uint64_t op_master(const struct cluster_op *op, size_t index);

const char *op_kind_name(uint32_t kind);
const char *op_status_name(uint32_t status);
/* Writes "3 (roll of 4 hosts) is running: rebooting h2", to follow the word "Operation". */
void op_describe(const struct cluster_op *op, char *ret, size_t size);
/* Both return false, or true after writing why an operation of this kind cannot do that now. */
bool op_run_is_blocked(const struct state *state, enum op_kind kind, char *ret, size_t size);
bool op_begin_is_blocked(const struct state *state, enum op_kind kind, char *ret, size_t size);

/* ---- for apply and tables.h ---- */

struct cluster_op *op_add(struct state *state, enum op_kind kind, const char *target, const char *user,
                          uint64_t wall_ms);
/* `op` must be touched, and must hold no host unless it keeps running. */
void op_status_set(struct state *state, struct cluster_op *op, enum op_status status, const char *message,
                   uint64_t wall_ms);
/* A restored cluster continues no operation by itself, because its hosts may be other ones. */
void cluster_ops_begin_incarnation(struct state *state);
const char *cluster_ops_fault(const struct state *state);

#endif
