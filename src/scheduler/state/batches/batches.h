/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/state/batches has batches as records of the state, from feature level 2 on. Pure.
 *
 *   batch   has terms that never change, and a *place* for each of its indices, counted from 0
 *   part    has the cells of 1,024 places, from the first launch among them. So a task that waits is no record
 *   input   has some lines of a batch, until that has succeeded
 *   note    says why a place has failed and what it wrote last, or that an attempt was lost
 *
 *   WAITING --launch--> RUNNING --> SUCCEEDED
 *      ^                 |   `----> FAILED --retry--> WAITING
 *      `-----------------' evicted, lost, unreachable, cancelled, or failed with retries left
 *
 * From level 3 on, a place can be cancelled by itself. It has then failed, whether it was running or waiting.
 * From level 5 on, a batch can have no_requeue. A place then fails when its attempt is evicted, lost or unreachable.
 * From level 6 on, a batch can be elastic, and an update can replace its time limit and its max_running.
 *
 * An attempt is an ordinary task with the id batch-NUMBER.INDEX.ATTEMPT. It belongs to an inner framework that its role
 * has for batches alone. Apply acknowledges its updates, and its TaskInfo is made when it is sent. */
#ifndef CONCLAVE_SCHEDULER_STATE_BATCHES_BATCHES_H
#define CONCLAVE_SCHEDULER_STATE_BATCHES_BATCHES_H

#include "base/bits.h"
#include "scheduler/state/batches/terms.h"
#include "scheduler/state/services/services.h"

#define BATCH_LEVEL            2
#define BATCH_UPDATE_LEVEL     6
#define STATE_BATCHES_MAX      20000  /* a role with a limit may have a tenth */
#define BATCHES_SUCCEEDED_KEPT 10000  /* beyond that, or at a bound, a put removes the oldest that has succeeded */
#define BATCH_LINE_MAX         8192   /* bytes, without the line feed */
#define BATCH_INPUT_MAX        262144 /* bytes of one BatchInput */
#define BATCH_INPUTS_SHARE     4      /* all lines may take state_bytes over this; a role with a limit, a tenth of it */
#define BATCH_INPUT_WAIT_MS    600000 /* a batch whose next lines do not come for so long is removed */
#define BATCH_FAILURE_NOTES    1000   /* of one batch. Further places keep only their cause */
#define BATCH_LOSS_NOTES       10000
#define STATE_BATCH_NOTES_MAX  50000 /* beyond that, or half of state_bytes, a batch keeps only one of each kind */
#define BATCH_OUTPUT_MAX       CONCLAVE__BATCHES__TASK_END__LIMIT__OUTPUT_BYTES
#define BATCH_PEERS_BYTES      20480
#define BATCH_PART_PLACES      256
#define BATCH_ATTEMPTS_MAX     16383
#define BATCH_ID_BYTES         48                /* of a task's id, with its terminator */
#define BATCH_CANCEL_MAX       STATE_SWEEP_TASKS /* indices of one cancel */
#define BATCH_NO_PLACE         UINT32_MAX

enum batch_phase {
    BATCH_NEW,       /* only as `phase_before`: the command has made the batch */
    BATCH_RECEIVING, /* lines of its input are missing */
    BATCH_WAITING,   /* nothing of it was launched yet */
    BATCH_RUNNING,
    BATCH_HELD,       /* its tasks run on, and no new one starts */
    BATCH_CANCELLING, /* its tasks are being ended */
    BATCH_SUCCEEDED,  /* from here on it has ended */
    BATCH_FAILED,     /* a place has, or `broken_by` has */
    BATCH_CANCELLED
};

enum place_state { PLACE_WAITING, PLACE_RUNNING, PLACE_SUCCEEDED, PLACE_FAILED };

enum batch_cause {
    CAUSE_NONE,         /* 1 to 255 are exit statuses */
    CAUSE_SIGNAL = 256, /* plus its number */
    CAUSE_MEMORY = 384,
    CAUSE_DISK,
    CAUSE_TIME_LIMIT,
    CAUSE_NOT_STARTED, /* its command never ran */
    CAUSE_KILLED,      /* by an operator */
    CAUSE_LOST,        /* again and again, on machines that were not lost */
    CAUSE_GANG,        /* another member has failed */
    CAUSE_UNKNOWN,     /* its agent did not say */
    CAUSE_CANCELLED,   /* by itself, and not with its batch */
    CAUSE_NODE_FAILED, /* with no_requeue: it was lost, or evicted by a drain */
    CAUSE_PREEMPTED,   /* with no_requeue: it was evicted for other work */
    BATCH_CAUSES
};

struct batch_cell {
    enum place_state state;
    uint32_t cause;    /* of a place that has failed. One that is being cancelled has it already */
    uint32_t failures; /* since the last retry by an operator */
    uint32_t attempts; /* so far; 0 once its whole part has succeeded */
};

#define BATCH_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT) /* these three are as in its BatchPut, and may be "" */                                           \
    X(3, key, TEXT)                                                                                                    \
    X(4, owner, TEXT)                                                                                                  \
    X(5, framework, U32) /* the inner one for the batches of its role */                                               \
    X(6, terms, BATCH_TERMS)                                                                                           \
    X(7, root_right, FLAG)                                                                                             \
    X(8, revision, U64) /* counts what BatchChange has done */                                                         \
    X(9, held, FLAG)                                                                                                   \
    X(10, cancelled, FLAG)                                                                                             \
    X(11, removed, FLAG)   /* its records go in sweeps */                                                              \
    X(12, broken_by, U64)  /* the earlier batch whose failure has ended it; 0: none has */                             \
    X(13, received, U32)   /* lines of input */                                                                        \
    X(14, retry_next, U32) /* a retry has still to pass the parts from this one on, counted from 1; 0: none */         \
    X(15, since_ms, U64)   /* cluster time of its last input, launch or change; its wait counts from then */           \
    X(16, created_wall_ms, U64)                                                                                        \
    X(17, started_wall_ms, U64) /* of its first launch; 0: there was none */                                           \
    X(18, ended_wall_ms, U64)   /* 0: it has not ended */                                                              \
    X(19, launches, U64)        /* these four count attempts: all, and those that failed, were evicted, were lost */   \
    X(20, failures, U64)                                                                                               \
    X(21, evictions, U64)                                                                                              \
    X(22, losses, U64)                                                                                                 \
    X(23, attempts_most, U32) /* of any one place */                                                                   \
    X(24, measured, U64)      /* attempts that succeeded or failed, and whose agents told the next four */             \
    X(25, run_ms_sum, U64)                                                                                             \
    X(26, run_ms_most, U64)                                                                                            \
    X(27, peak_kib_sum, U64)                                                                                           \
    X(28, peak_kib_most, U64)                                                                                          \
    X(29, peers, TEXT)                /* of a gang: HOST:PORT of each member of its last attempt, between commas */    \
    X(30, breaking, FLAG)             /* of a gang: a member has not succeeded, so the others are being ended */       \
    X(31, environment, SEALED)        /* as in its BatchPut, until it has succeeded or is removed */                   \
    X(1810, elastic, FLAG)            /* by its terms, or by its role at the time of its BatchPut */                   \
    X(1811, has_new_time_limit, FLAG) /* after an update, these replace the values in its terms; 0: no limit */        \
    X(1812, new_time_limit_ms, U64)                                                                                    \
    X(1813, has_new_max_running, FLAG)                                                                                 \
    X(1814, new_max_running, U32)                                                                                      \
    X(1900, identity, U32) /* JOB_IDENTITY_JOB, JOB_IDENTITY_SUBMIT or 0 (identity.h) */                               \
    X(1901, parent, U64)   /* the batch that has submitted it, and that batch's task; 0: a user has */                 \
    X(1902, parent_task, U64)

struct batch {
    BATCH_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    Conclave__Batches__Terms *parsed; /* of `terms` */
    struct policy policy;             /* of its specification */
    uint32_t count;                   /* of places */
    uint32_t running, succeeded, failed;
    struct bits tasks; /* the numbers of its running attempts */
    uint32_t failure_notes, loss_notes;
    uint64_t input_bytes;          /* that its inputs count for (bounds.h) */
    enum batch_phase phase_before; /* as the last command that changed it found it (state_changed) */
    /* private */
    uint32_t *range_places; /* the first place of each range of its array */
    struct batch_part **parts;
    struct batch_input **inputs;
    uint32_t part_count, input_count;
    uint32_t waiting_from; /* no part before this one has a place that waits */
    struct bits alive;     /* of `tasks`, those whose kill is not wanted */
    struct bits notes, dependents;
    struct record_tally tally;
};

#define BATCH_PART_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, first, U32)  /* its first place, a multiple of BATCH_PART_PLACES */                                           \
    X(4, cells, BLOB) /* four bytes for each place; none: all have succeeded */

struct batch_part {
    BATCH_PART_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    uint64_t waiting[BATCH_PART_PLACES / 64], succeeded[BATCH_PART_PLACES / 64];
    uint32_t counts[PLACE_FAILED + 1];
    struct record_tally tally;
};

#define BATCH_INPUT_RECORD(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, first, U32) /* the place of its first line */                                                                 \
    X(4, lines, BLOB)

struct batch_input {
    BATCH_INPUT_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    uint32_t count;
    uint32_t *offsets; /* of some of its lines */
    struct record_tally tally;
};

#define BATCH_NOTE_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, batch, U64)                                                                                                   \
    X(3, place, U32)                                                                                                   \
    X(4, attempt, U32)                                                                                                 \
    X(5, cause, U32) /* of a failure (enum batch_cause); 0: the attempt was lost, so its index may have run twice */   \
    X(6, machine, TEXT)                                                                                                \
    X(7, wall_ms, U64)                                                                                                 \
    X(8, message, TEXT)                                                                                                \
    X(9, output, BLOB)

struct batch_note {
    BATCH_NOTE_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    struct record_tally tally;
};

/* Each returns NULL when there is none. A batch that is `removed` is still found, but users should not see it. The
 * command that drops its record does not list it in state_changed. */
const struct batch *state_batch(const struct state *state, uint64_t number);
const struct batch *state_batch_next(const struct state *state, uint64_t number); /* 0 begins */
uint64_t state_batch_count(const struct state *state);
/* Walks the later batches that name this one in `after`. 0 begins, and 0 is the end. */
uint64_t batch_dependent_after(const struct batch *batch, uint64_t number);
/* Walks its notes from the oldest. NULL begins, and NULL is the end. */
const struct batch_note *batch_note_after(const struct state *state, const struct batch *batch,
                                          const struct batch_note *note);

const char *batch_role(const struct state *state, const struct batch *batch);
/* Returns the user whose fair share the batch uses: its owner or, without access control, the account of its tasks. */
const char *batch_user(const struct batch *batch);
enum batch_phase batch_phase(const struct batch *batch);
const char *batch_phase_name(enum batch_phase phase); /* "running" */
static inline bool batch_has_ended(const struct batch *batch) {
    return batch_phase(batch) >= BATCH_SUCCEEDED;
}
/* Of a batch that has ended, these are the places that were left out. */
static inline uint32_t batch_waiting(const struct batch *batch) {
    return batch->count - batch->running - batch->succeeded - batch->failed;
}
/* These two return the limit that applies now, or 0 if there is none. */
static inline uint64_t batch_time_limit_ms(const struct batch *batch) {
    return batch->has_new_time_limit ? batch->new_time_limit_ms : batch->parsed->time_limit_ms;
}
static inline uint32_t batch_max_running(const struct batch *batch) {
    return batch->has_new_max_running ? batch->new_max_running : batch->parsed->max_running;
}
/* Whether this time limit would let attempts run for longer than the present one does. */
static inline bool batch_time_limit_grows(const struct batch *batch, uint64_t limit_ms) {
    return batch_time_limit_ms(batch) != 0 && (limit_ms == 0 || limit_ms > batch_time_limit_ms(batch));
}
#define BATCH_LIMITS_BYTES 96
/* "time limit 90 s, concurrency limit none" */
const char *batch_limits_text(const struct batch *batch, char ret[BATCH_LIMITS_BYTES]);
#define BATCH_CAUSE_BYTES 48
const char *batch_cause_text(uint32_t cause, char ret[BATCH_CAUSE_BYTES]); /* "exit status 3", "out of memory" */

/* ---- places ---- */

uint32_t batch_index(const struct batch *batch, uint32_t place);
uint32_t batch_place(const struct batch *batch, uint32_t index); /* or BATCH_NO_PLACE */
bool batch_indices_equal(const struct batch *a, const struct batch *b);
struct batch_cell batch_cell(const struct batch *batch, uint32_t place);
/* Returns the first place from `from` on that is in this state, or BATCH_NO_PLACE. */
uint32_t batch_place_next(const struct batch *batch, enum place_state state, uint32_t from);
/* Its line without the line feed; borrowed. `data` is NULL if the batch has no input, or no longer. */
struct bytes batch_line(const struct batch *batch, uint32_t place);

/* ---- attempts ---- */

struct batch_attempt {
    const struct batch *batch; /* NULL: the task is of no batch that the state has */
    uint32_t place, attempt;
};
struct batch_attempt batch_attempt_of(const struct state *state, const struct task *task); /* also of an ended one */
const struct batch *batch_of_task(const struct state *state, const struct task *task);     /* only its `batch` */
void batch_task_id(const struct batch *batch, uint32_t place, uint32_t attempt, char ret[BATCH_ID_BYTES]);
/* Returns the batch number with which a task ID begins, or 0. */
uint64_t batch_number_in(const char *task_id);
/* Returns the newest attempt of a place; NULL if there was none, or the history no longer has it. */
const struct task *batch_task_at(const struct state *state, const struct batch *batch, uint32_t place);

/* ---- what is due ---- */

/* Returns the batch that a dependency names, unless that was removed. */
const struct batch *batch_earlier(const struct state *state, const Conclave__Batches__After *after);
/* Returns an earlier batch whose failure leaves this one nothing to run, or NULL. */
const struct batch *batch_waits_in_vain(const struct state *state, const struct batch *batch);
/* Returns the earlier batch that the whole of this one still waits for, or NULL. One that was removed holds up none. */
const struct batch *batch_awaited(const struct state *state, const struct batch *batch);
/* Returns how many tasks may start now by its phase, batch_awaited and max_running. For a gang that is all or none. */
uint32_t batch_startable(const struct state *state, const struct batch *batch);
/* Returns the first place from `from` on that waits, and not for its index in another batch; or BATCH_NO_PLACE. */
uint32_t batch_ready_next(const struct state *state, const struct batch *batch, uint32_t from);
bool batch_place_ready(const struct state *state, const struct batch *batch, uint32_t place);
/* Whether a BatchSweep would do something: kill further tasks of a cancelled batch, go on with a retry, end a batch
 * that waits in vain, or drop records. The answer changes with the batch and with the phases of those that it waits
 * for, and with time while it is BATCH_RECEIVING. */
bool batch_sweep_due(const struct state *state, const struct batch *batch, uint64_t cluster_ms);

#endif
