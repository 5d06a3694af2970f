/* SPDX-License-Identifier: Apache-2.0
 * The open answers to GET /conclave/v1/events. A timer serves them in turn from the ring of events, so applying a
 * command never waits for a reader. All readers together get at most a fifth of the state thread. A reader that takes
 * nothing is sent nothing more, and the server cuts it off after its time limit. */
#ifndef CONCLAVE_SCHEDULER_API_EVENT_STREAMS_H
#define CONCLAVE_SCHEDULER_API_EVENT_STREAMS_H

#include "scheduler/api/call.h"

#define EVENT_STREAMS_MAX 256 /* and at most a quarter of the HTTP connections */

struct event_streams *event_streams_new(struct master_parts *parts, struct http_server *server); /* never NULL */
/* Cuts all streams off. Call it before the replica and the server close. */
void event_streams_stop(struct event_streams *streams);
/* Frees it from the loop, when no request can come any more. */
void event_streams_close(struct event_streams *streams);

#endif
