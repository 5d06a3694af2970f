/* SPDX-License-Identifier: Apache-2.0
 * The responses that have their own fields for the outcome of a successful change. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_FORMATS_H
#define CONCLAVE_SCHEDULER_API_CHANGES_RESPONSE_FORMATS_H

#include "scheduler/api/changes/response.h"

typedef void response_completer(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                ProtobufCMessage *message);
typedef void response_sender(const struct call *call, const struct response *response);

response_completer service_response_complete, services_response_complete, volume_response_complete,
    secret_response_complete, ticket_response_complete, backup_run_response_complete, drill_response_complete,
    operation_response_complete, deployment_response_complete;
response_sender stack_response_send, batch_response_send, token_response_send, tokens_response_send,
    recovery_key_response_send;

/* Whether the request sets another value than the version of the secret that the stored draft names. Returns false if
 * that version no longer exists. */
bool secret_request_differs(const struct call *call, ProtobufCBinaryData draft);

/* Handlers use these too, for dry runs, drafts and lists. */
void stack_changed_reply(const struct call *call, ProtobufCBinaryData draft, bool changed, uint64_t revision);
struct hash128 batch_terms_hash(const Conclave__Batches__Terms *terms);
void join_tokens_reply(struct http_exchange *x, const struct state *state);

#endif
