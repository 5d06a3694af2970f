/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/operations drives operations while this master leads
 * (docs/internals/DESIGN-OPERATIONS.md). Each kind has a driver, and this header is what a driver uses.
 *
 * A driver keeps everything that the next leader needs in its progress message. It changes that message, commits it
 * with one of the functions below, and acts on it in a later tick. Each action must therefore be safe to repeat. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_RUN_H
#define CONCLAVE_SCHEDULER_OPERATIONS_RUN_H

#include "conclave/operation_api.pb-c.h"
#include "scheduler/node/parts.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "wire/builder/message_builder.h"

#define OP_ARENA_BYTES (256u << 20)

typedef Conclave__OperationApi__Operation OpReport;

struct op_hosts {
    enum op_hold hold;
    uint32_t agents[OP_AGENTS_MAX]; /* ascending */
    uint64_t masters[OP_MASTERS_MAX];
    size_t agent_count, master_count;
};

struct op_loop { /* shared by run.c and operations.c; drivers do not use it */
    bool is_loaded, is_proposing;
    uint64_t tick_ms; /* of the next tick */
    char waiting_for[OP_TEXT_MAX + 1];
};

struct op_run { /* what the leader keeps about the running operation in one term */
    struct master_parts *parts;
    struct leader *lead;
    const struct cluster_op *op; /* valid during a tick */
    const void *plan;
    /* The next step commits these three. They are read from the record again after each attempt. */
    void *progress;
    struct op_hosts hosts;
    bool needs_cleanup; /* the driver must see `op->canceling`, and then call op_end or op_halt */

    struct arena arena;   /* of `plan` and `progress` */
    struct arena scratch; /* is cleared after each tick */
    void *own;            /* the driver's; NULL at first */
    struct op_loop loop;
};

struct op_view { /* what a driver needs to describe an operation, on any master */
    const struct master_parts *parts;
    const struct cluster_op *op; /* NULL for a dry run */
    const void *plan, *progress;
    bool is_admin; /* the caller may see commands and paths */
    struct arena *arena;
};

struct op_driver {
    const ProtobufCMessageDescriptor *plan, *progress; /* no field of the progress may be required */
    /* Is called ten times a second, except while a step is being committed. It commits at most one step. */
    void (*tick)(struct op_run *run);
    /* Frees `own`, and abandons work in progress, when the operation stops running or the term ends. May be NULL. */
    void (*stop)(struct op_run *run);
    /* Adds steps, notes and downtimes. */
    void (*describe)(const struct op_view *view, OpReport *ret);
};

#define OP_PRINTF(n) __attribute__((format(printf, n, (n) + 1)))

/* Commits the progress with a message that says what happens next. The audit log records it. */
void op_step(struct op_run *run, const char *fmt, ...) OP_PRINTF(2);
/* The same without an audit record, for a step that orders nothing. */
void op_advance(struct op_run *run, const char *fmt, ...) OP_PRINTF(2);
/* These commit the progress too, and release all hosts. After `operation resume`, the driver continues from there. */
void op_halt(struct op_run *run, const char *fmt, ...) OP_PRINTF(2);
/* The next tick comes only after an administrator has confirmed the question, or with `op->canceling`. */
void op_ask(struct op_run *run, const char *fmt, ...) OP_PRINTF(2);
void op_end(struct op_run *run, enum op_status status, const char *fmt, ...) OP_PRINTF(3);
/* Says what the step is waiting for, until the next tick. It commits nothing. */
void op_wait(struct op_run *run, const char *fmt, ...) OP_PRINTF(2);
/* Returns the cluster time since the last step or resume. */
uint64_t op_step_age_ms(const struct op_run *run);

/* Parses a message that may be empty. Returns NULL if it is malformed. */
void *op_message_load(const ProtobufCMessageDescriptor *type, struct bytes bytes, struct arena *arena);
/* Appends a row to the report. `state` and `detail` may be NULL. */
void op_report_step(const struct op_view *view, OpReport *report, const char *name, const char *state,
                    const char *detail);

#endif
