/* SPDX-License-Identifier: Apache-2.0
 * Messages from the bodies of changes. A RECONCILE of 20,000 names takes 10 ms, so large bodies are parsed
 * aside (aside.h). */
#ifndef CONCLAVE_SCHEDULER_API_CALL_PARSE_H
#define CONCLAVE_SCHEDULER_API_CALL_PARSE_H

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/api/call.h"

/* `message` is valid, and of `arena`, which ends when this returns. */
typedef void (*call_parsed)(struct call *call, Mesos__V1__Scheduler__Call *message, struct arena *arena);

/* Parses the body and hands it on, now or later, while we lead. Answers the call itself when it is malformed, and when
 * another one leads by then. */
void call_parse(const struct call *call, enum encoding encoding, call_parsed on_parsed);

/* For a call_parsed whose work is long. Whether its body is large enough to be worked on in several turns. */
bool call_is_large(const struct call *call);
/* Keeps the message and its arena, and calls `next` in a later turn unless the call ends before that. `next` may do the
 * same with the same `ctx`. `release` is called once, when the call has ended. */
void call_continue(struct call *call, void (*next)(struct call *call, void *ctx), void (*release)(void *ctx),
                   void *ctx);

/* The same as call_parse for the request message of an operation. With `exact` an unknown field is refused. */
typedef void (*body_parsed)(struct call *call, ProtobufCMessage *message);
void call_parse_json(const struct call *call, bool exact, body_parsed on_parsed);

#endif
