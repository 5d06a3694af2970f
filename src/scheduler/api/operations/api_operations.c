/* SPDX-License-Identifier: Apache-2.0
 * Lists, starts and controls operations. */
#include <inttypes.h>

#include "scheduler/api/access.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/operations/op_start.h"
#include "scheduler/operations/report.h"
#include "scheduler/state/principals.h"

bool op_caller_check(const struct call *call) {
    if (state_access_on(call->lead->state) || call->request->local || *call->principal) return true;
    call_reply_text(call, 403,
                    "This cluster has no users, so only the admin socket can control operations: run the command as "
                    "root on a master (without TLS, on the leader), or add a user");
    return false;
}

void op_start(const struct call *call, struct op_request request) {
    Conclave__OperationApi__Started started = CONCLAVE__OPERATION_API__STARTED__INIT;
    const ProtobufCBinaryData plan = builder_pack(call->arena, request.plan);
    char why[OP_TEXT_MAX];
    if (!op_caller_check(call)) return;
    if (plan.len > OP_BYTES_MAX) request.refusal = "its plan is too large; name fewer hosts";
    if (op_begin_is_blocked(call->lead->state, request.kind, why, sizeof why)) request.refusal = why;
    if (call->args->dry_run) {
        started.plan = op_report_plan(call->parts, request.kind, request.target, request.plan, call->arena);
        started.plan->refusal = (char *)request.refusal;
        started.plan->question = (char *)request.question;
        reply_message(call->x, &started.base);
    } else if (request.refusal) {
        call_reply_format(call, 409, "Cannot start the operation: %s", request.refusal);
    } else if (request.question && !call->args->confirm) {
        call_reply_format(call, 409, "The operation requires confirm=1: %s", request.question);
    } else {
        call_propose(call,
                     COMMAND(cluster_op_begin, .kind = request.kind, .target = (char *)request.target,
                             .user = (char *)call->principal, .plan = plan),
                     NULL);
    }
}

void serve_list_operations(struct call *call) {
    const struct state *state = call->lead->state;
    Conclave__OperationApi__Operations list = CONCLAVE__OPERATION_API__OPERATIONS__INIT;
    OpReport *rows[OPS_MAX], **first = rows + OPS_MAX;
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op)); list.n_operations++)
        *--first = op_report_brief(call->parts, op, call->arena);
    list.operations = first;
    reply_message(call->x, &list.base);
}

static const struct cluster_op *op_find(const struct call *call) {
    const struct cluster_op *op = state_op(call->lead->state, call->args->number);
    if (!op)
        call_reply_format(call, 404, "Operation %" PRIu64 " was not found; see conclave operation ls",
                          call->args->number);
    return op;
}

void serve_get_operation(struct call *call) {
    const struct cluster_op *op = op_find(call);
    if (op) reply_message(call->x, &op_report(call->parts, op, authorise(call, RIGHT_ADMIN), call->arena)->base);
}

static void op_control(const struct call *call, Conclave__Log__ClusterOpControl__Action action, const char *done) {
    const struct cluster_op *op = op_find(call);
    if (!op || !op_caller_check(call)) return;
    char *message = builder_text(call->arena, "%s by %s", done, call->principal);
    call_propose(call,
                 COMMAND(cluster_op_control, .operation = op->number, .action = action, .message = message,
                         .has_confirm = call->args->confirm, .confirm = call->args->confirm),
                 NULL);
}

void serve_pause_operation(struct call *call) {
    op_control(call, CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__PAUSE, "paused");
}

void serve_resume_operation(struct call *call) {
    op_control(call, CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__RESUME, "resumed");
}

void serve_cancel_operation(struct call *call) {
    op_control(call, CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__CANCEL, "canceled");
}
