/* SPDX-License-Identifier: Apache-2.0
 * The directory api/operations has the routes of operations. Each kind has its own request, and its handler ends with
 * op_start. */
#ifndef CONCLAVE_SCHEDULER_API_OPERATIONS_OP_START_H
#define CONCLAVE_SCHEDULER_API_OPERATIONS_OP_START_H

#include "scheduler/api/call.h"
#include "scheduler/operations/run.h"

struct op_request {
    enum op_kind kind;
    const char *target;
    const ProtobufCMessage *plan; /* of the type that the kind's driver names */
    const char *refusal;          /* why it cannot start, or NULL */
    const char *question;         /* what the caller must confirm, or NULL */
};

/* Returns false after a 403 response. Without users, anybody who reaches the port would be an administrator, so only
 * the admin socket may give orders then. */
bool op_caller_check(const struct call *call);
/* Responds with the plan to a dry run, and otherwise starts the operation. The route must list dry_run and confirm. */
void op_start(const struct call *call, struct op_request request);

#endif
