/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/run.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"
#include "scheduler/operations/private.h"

#define RETRY_MS 1000 /* after a step that was not applied */

static void step_failed(struct op_loop *o, const char *why) {
    (void)snprintf(o->waiting_for, sizeof o->waiting_for, "%s", why);
    o->tick_ms = clock_mono_ms() + RETRY_MS;
}

static void on_step_applied(void *ctx, int status, const struct outcome *outcome) {
    struct op_loop *o = ctx;
    o->is_proposing = false;
    if (status == 0 && outcome->code == OUTCOME_REFUSED) step_failed(o, outcome->reason);
}

__attribute__((format(printf, 4, 0))) static void step_propose(struct op_run *run, enum op_status status,
                                                               bool is_audited, const char *fmt, va_list ap) {
    struct op_loop *o = &run->loop;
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
    struct op_loop *o = &run->loop;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(o->waiting_for, sizeof o->waiting_for, fmt, ap);
    va_end(ap);
    (void)utf8_repair(o->waiting_for);
}

uint64_t op_step_age_ms(const struct op_run *run) {
    return leader_cluster_ms(run->lead) - run->op->changed_ms;
}

void *op_message_load(const ProtobufCMessageDescriptor *type, struct bytes bytes, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    return protobuf_parse(type, bytes.data, bytes.len, 0, arena, &message, NULL) == 0 ? message : NULL;
}

void op_report_step(const struct op_view *view, OpReport *report, const char *name, const char *state,
                    const char *detail) {
    Conclave__OperationApi__Step *step = builder_message(view->arena, &conclave__operation_api__step__descriptor);
    step->name = (char *)name;
    step->state = view->op ? (char *)state : NULL;
    step->detail = (char *)detail;
    FIELD_APPEND(view->arena, report, steps, step);
}

struct op_run *operations_run(struct operations *o, enum op_kind kind) {
    return o->driver && o->kind == kind ? &o->run : NULL;
}
