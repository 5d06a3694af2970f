/* SPDX-License-Identifier: Apache-2.0
 * Starts the removal of a host. */
#include <string.h>

#include "base/crc32c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/operations/op_start.h"
#include "scheduler/operations/removal/removal.h"

void serve_remove_host(struct call *call) {
    struct removal_request r;
    struct err err;
    if (!op_caller_check(call)) return;
    if (!call->lead->current) { /* Only the leader knows which agents are connected. */
        reply_no_leader(call->x);
        return;
    }
    int rc = removal_plan(call->parts, call->args->name, call->args->restore, call->arena, &r, &err);
    if (rc) {
        call_reply_text(call, rc == ERR_NOT_FOUND ? 404 : 409, err.text);
        return;
    }
    const uint64_t confirmed = call->args->question_crc;
    if (confirmed && r.question && confirmed != crc32c(0, r.question, strlen(r.question)) && !r.refusal)
        r.refusal = "the losses have changed since the plan was read; run the command again";
    op_start(call, (struct op_request){OP_HOST_REMOVE, r.plan->host, &r.plan->base, r.refusal, r.question});
}
