/* SPDX-License-Identifier: Apache-2.0
 * The responses that have their own fields for the outcome of a change. Each function is defined beside its handler,
 * and is only called for a successful change. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_FORMATS_H
#define CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_FORMATS_H

#include "scheduler/api/changes/response.h"

typedef void response_completer(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                ProtobufCMessage *message);
typedef void response_sender(const struct call *call, const struct response *response);

response_completer service_response_complete, services_response_complete, volume_response_complete,
    secret_response_complete, ticket_response_complete;
response_sender stack_response_send, batch_response_send, token_response_send, tokens_response_send;

#endif
