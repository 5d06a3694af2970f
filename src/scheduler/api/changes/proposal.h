/* SPDX-License-Identifier: Apache-2.0
 * The directory api/changes takes a change from its handler to the log, and from there to its response.
 *
 * A handler of /conclave/v1 ends a change with one of these functions, which respond to the call now or later. They add
 * the request's idempotency key, so the change is applied at most once.
 *
 * A `draft` is a message of the operation's response type with the fields that are known in advance, or NULL. It may be
 * stored in the log, so it must not contain a secret. response.h adds the fields that depend on the outcome. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_PROPOSAL_H
#define CONCLAVE_SCHEDULER_API_CHANGES_PROPOSAL_H

#include "scheduler/api/call.h"

struct proposal_options {
    const ProtobufCMessage *draft;
    ProtobufCBinaryData raw_draft; /* instead, for a format of response.c that has its own `send` */
    const char *token;             /* is shown in the first response, and never stored */
    /* Replaces leader_propose. If it splits the command, the last part must get the `idempotency` of the envelope. */
    int (*submit)(const struct call *call, const struct command *command, proposal_done done, void *ctx);
    /* Is called before the response if the command has changed the state, and this master still leads. */
    void (*on_changed)(struct master_parts *parts, const Conclave__Log__Command *command);
};

/* Both return whether the command was proposed. */
bool call_propose(const struct call *call, const struct command *command, const ProtobufCMessage *draft);
bool call_propose_with(const struct call *call, const struct command *command, struct proposal_options options);

/* Ends a successful request that needs no command. If it has a key, the response is stored first, because a resend
 * could otherwise undo another user's later change. */
void call_succeed(const struct call *call, const ProtobufCMessage *response);
/* The same for a dry run or an unnecessary command. The draft is completed from the current state. */
void call_succeed_without(const struct call *call, const struct command *command, ProtobufCMessage *draft);

#endif
