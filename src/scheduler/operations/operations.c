/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/operations.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/operations/roll/roll.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"

#define TICK_MS      100
#define RETRY_MS     1000 /* after a step that was not applied */
#define SCHEDULES_MS 1000
#define SETTLE_MS    10000   /* a new leader must know which hosts respond before it plans a roll */
#define LONG_WAIT_MS 3600000 /* without a step, before OPERATION_WAITING */

struct operations {
    struct op_run run;              /* first, so that a pointer to it is a pointer to this */
    const struct op_driver *driver; /* NULL: there is no run */
    uint64_t number;
    enum op_kind kind;
    bool is_loaded, is_proposing;
    uint64_t tick_ms, schedules_ms;
    char waiting_for[OP_TEXT_MAX + 1];
};

static struct operations *owner_of(struct op_run *run) {
    return (struct operations *)run;
}

/* ---- steps ---- */

static void step_failed(struct operations *o, const char *why) {
    (void)snprintf(o->waiting_for, sizeof o->waiting_for, "%s", why);
    o->tick_ms = clock_mono_ms() + RETRY_MS;
}

static void on_step_applied(void *ctx, int status, const struct outcome *outcome) {
    struct operations *o = ctx;
    o->is_proposing = false;
    if (status == 0 && outcome->code == OUTCOME_REFUSED) step_failed(o, outcome->reason);
}

__attribute__((format(printf, 4, 0))) static void step_propose(struct op_run *run, enum op_status status,
                                                               bool is_audited, const char *fmt, va_list ap) {
    struct operations *o = owner_of(run);
    Conclave__Log__ClusterOpStep step = CONCLAVE__LOG__CLUSTER_OP_STEP__INIT;
    char message[OP_TEXT_MAX + 1];
    CHECK(!o->is_proposing && o->is_loaded);
    (void)vsnprintf(message, sizeof message, fmt, ap);
    step.operation = run->op->number;
    step.step = run->op->step;
    step.status = status;
    step.message = utf8_repair(message);
    step.progress = builder_pack(&run->scratch, run->progress);
    step.has_needs_cleanup = step.needs_cleanup = run->needs_cleanup;
    if (status == OP_RUNNING && run->hosts.hold != HOLD_NONE) {
        FIELD_SET(&step, hold, run->hosts.hold);
        step.agents = run->hosts.agents;
        step.n_agents = run->hosts.agent_count;
        step.masters = run->hosts.masters;
        step.n_masters = run->hosts.master_count;
    }
    const char *principal = is_audited ? run->op->user : NULL;
    o->is_loaded = false;
    o->is_proposing = leader_propose(run->lead, principal, COMMAND_OF(cluster_op_step, &step), on_step_applied, o) == 0;
    if (!o->is_proposing) step_failed(o, "the leader cannot commit the next step; see conclave status");
}

void op_step(struct op_run *run, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    step_propose(run, OP_RUNNING, true, fmt, ap);
    va_end(ap);
}

void op_advance(struct op_run *run, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    step_propose(run, OP_RUNNING, false, fmt, ap);
    va_end(ap);
}

void op_halt(struct op_run *run, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    step_propose(run, OP_HALTED, true, fmt, ap);
    va_end(ap);
}

void op_ask(struct op_run *run, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    step_propose(run, OP_NEEDS_CONFIRMATION, true, fmt, ap);
    va_end(ap);
}

void op_end(struct op_run *run, enum op_status status, const char *fmt, ...) {
    va_list ap;
    CHECK(status >= OP_SUCCEEDED);
    va_start(ap, fmt);
    step_propose(run, status, true, fmt, ap);
    va_end(ap);
}

void op_wait(struct op_run *run, const char *fmt, ...) {
    struct operations *o = owner_of(run);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(o->waiting_for, sizeof o->waiting_for, fmt, ap);
    va_end(ap);
    (void)utf8_repair(o->waiting_for);
}

uint64_t op_step_age_ms(const struct op_run *run) {
    return leader_cluster_ms(run->lead) - run->op->changed_ms;
}

/* ---- the run ---- */

static void run_stop(struct operations *o) {
    if (o->driver && o->driver->stop) o->driver->stop(&o->run);
    arena_done(&o->run.arena);
    o->run.own = o->run.progress = NULL;
    o->driver = NULL;
    o->number = 0;
    o->is_loaded = false;
    o->waiting_for[0] = '\0';
}

void *op_message_load(const ProtobufCMessageDescriptor *type, struct bytes bytes, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    return protobuf_parse(type, bytes.data, bytes.len, 0, arena, &message, NULL) == 0 ? message : NULL;
}

static void run_load(struct operations *o, const struct cluster_op *op) {
    struct op_run *run = &o->run;
    arena_done(&run->arena);
    run->plan = op_message_load(o->driver->plan, op->plan, &run->arena);
    run->progress = op_message_load(o->driver->progress, op->progress, &run->arena);
    run->needs_cleanup = op->needs_cleanup;
    run->hosts.hold = op->hold;
    run->hosts.agent_count = op_agent_count(op);
    run->hosts.master_count = op_master_count(op);
    for (size_t i = 0; i < run->hosts.agent_count; i++)
        run->hosts.agents[i] = op_agent(op, i);
    for (size_t i = 0; i < run->hosts.master_count; i++)
        run->hosts.masters[i] = op_master(op, i);
    o->is_loaded = true;
}

void operations_tick(struct operations *o, uint64_t now_ms) {
    struct op_run *run = &o->run;
    const struct cluster_op *op = state_op_running(run->lead->state);
    if (now_ms >= o->schedules_ms && leader_current_for_ms(run->lead) >= SETTLE_MS) {
        o->schedules_ms = now_ms + SCHEDULES_MS;
        schedules_tick(run->parts, clock_wall_ms());
    }
    if (o->driver && (!op || op->number != o->number)) run_stop(o);
    if (!op || !op_driver_of(op->kind) || o->is_proposing || now_ms < o->tick_ms) return;
    o->tick_ms = now_ms + TICK_MS;
    o->driver = op_driver_of(op->kind);
    o->number = op->number;
    o->kind = op->kind;
    o->waiting_for[0] = '\0';
    if (!o->is_loaded) run_load(o, op);
    run->op = op;
    if (run->plan && run->progress) {
        o->driver->tick(run);
    } else {
        run->progress = builder_message(&run->arena, o->driver->progress);
        op_end(run, OP_FAILED, "the leader cannot read the operation's record; start the operation again");
    }
    run->op = NULL;
    arena_done(&run->scratch);
}

void operations_term_ended(struct operations *o) {
    run_stop(o);
}

struct op_run *operations_run(struct operations *o, enum op_kind kind) {
    return o->driver && o->kind == kind ? &o->run : NULL;
}

const char *operations_waiting_for(const struct operations *o, const struct cluster_op *op) {
    if (op->status != OP_RUNNING) return NULL;
    if (op != state_op_running(o->run.lead->state)) return "a host removal is running";
    return o->number == op->number && *o->waiting_for ? o->waiting_for : NULL;
}

void operations_alarms(const struct operations *o, struct alarms *ret) {
    const struct leader *lead = o->run.lead;
    for (const struct cluster_op *op = NULL; (op = state_op_after(lead->state, op));) {
        const char *waiting_for = operations_waiting_for(o, op);
        char next[sizeof ret->items->next];
        if (op->status == OP_HALTED) {
            (void)snprintf(next, sizeof next,
                           "fix the cause (see conclave operation show %" PRIu64
                           "), then run conclave operation resume %" PRIu64,
                           op->number, op->number);
            alarms_add(ret, "OPERATION_HALTED", 0, next, "operation %" PRIu64 " (%s) has halted: %s", op->number,
                       op_kind_name(op->kind), op->message);
            alarms_last_about(ret, op->number);
        } else if (waiting_for && op->hold == HOLD_NONE && leader_cluster_ms(lead) - op->changed_ms >= LONG_WAIT_MS) {
            (void)snprintf(next, sizeof next, "remove the obstacle, or run conclave operation cancel %" PRIu64,
                           op->number);
            alarms_add(ret, "OPERATION_WAITING", 0, next, "operation %" PRIu64 " (%s) has waited for over an hour: %s",
                       op->number, op_kind_name(op->kind), waiting_for);
            alarms_last_about(ret, op->number);
            alarms_last_only_warns(ret);
        }
    }
}

struct operations *operations_new(struct master_parts *parts) {
    struct operations *o = calloc(1, sizeof *o);
    CHECK(o);
    o->run.parts = parts;
    o->run.lead = parts->lead;
    arena_init(&o->run.arena, OP_ARENA_BYTES);
    arena_init(&o->run.scratch, OP_ARENA_BYTES);
    return o;
}

void operations_free(struct operations *o) {
    if (!o) return;
    run_stop(o);
    free(o);
}
