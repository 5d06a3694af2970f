/* SPDX-License-Identifier: Apache-2.0
 * Starts rotations of the keys and of the CA. */
#include <string.h>

#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/operations/op_start.h"
#include "scheduler/operations/certs/cert_rotation.h"
#include "scheduler/operations/keys/key_rotation.h"

void serve_rotate_keys(struct call *call) {
    RotationPlan plan = CONCLAVE__ROTATION__PLAN__INIT;
    struct op_request request = {.kind = OP_KEY_ROTATE, .plan = &plan.base};
    key_rotation_plan(call->parts, call->arena, &plan, &request.refusal, &request.question);
    request.target = plan.has_backups ? "secrets and backups" : "secrets";
    op_start(call, request);
}

/* The response waits for the audit entry, as for the current recovery key. */
void serve_reveal_new_recovery_key(struct call *call) {
    if (!op_caller_check(call)) return;
    char *key = key_rotation_recovery_key(call->lead, call->arena);
    if (!key) {
        call_reply_text(
            call, 409,
            "No key rotation is waiting with a new recovery key; conclave backup key prints the current one");
        return;
    }
    call_propose_with(call, COMMAND(backup_key_reveal, ), (struct proposal_options){.token = key});
    explicit_bzero(key, strlen(key));
}

void serve_rotate_ca(struct call *call) {
    const Conclave__Rotation__CertRequest *body = call_body_or_reply(call);
    RotationPlan plan = CONCLAVE__ROTATION__PLAN__INIT;
    struct op_request request = {.kind = OP_CERT_ROTATE, .target = "CA", .plan = &plan.base};
    if (!body) return;
    FIELD_SET(&plan, clients_ready, body->clients_ready);
    cert_rotation_plan(call->parts, call->arena, &plan, &request.refusal, &request.question);
    op_start(call, request);
}
