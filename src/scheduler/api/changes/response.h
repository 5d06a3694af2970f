/* SPDX-License-Identifier: Apache-2.0
 * Builds the response to a change from its draft (proposal.h) and its result (state/requests/change_result.h).
 * The first response and its repetitions take the same path.
 *
 * The fields `applied` and `changed` of any response message are filled in, and an operation without a response message
 * gets {"applied": INDEX}. Only other fields that depend on the outcome need a format in response.c. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_H
#define CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_H

#include "scheduler/api/changes/request_key.h"

struct response {
    const Conclave__Log__ChangeResult *result;
    ProtobufCBinaryData draft;
    const char *token; /* NULL in a repetition */
};

void response_send(const struct call *call, const struct response *response);
/* Sends the response that is stored with the key, which must be in the state. */
void response_repeat(const struct call *call, const struct request_key *key);
/* Adds the fields that depend on the outcome. The message then borrows from the result. */
void response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena, ProtobufCMessage *message);
/* Responds with the status and reason of a refusal by apply. */
void reply_refusal(const struct call *call, enum outcome_code code, const char *reason);

#endif
