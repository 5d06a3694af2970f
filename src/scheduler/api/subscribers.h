/* SPDX-License-Identifier: Apache-2.0
 * The streams of the operator API's SUBSCRIBE. Each gets the state of one position, and then every event behind it.
 *
 * The reader's thread writes both. Events wait here once for all streams, and a timer sends them in short turns. A
 * stream never leaves an event out: it is cut when it is too far behind, and ends with the leader's term. */
#ifndef CONCLAVE_SCHEDULER_API_SUBSCRIBERS_H
#define CONCLAVE_SCHEDULER_API_SUBSCRIBERS_H

#include "scheduler/api/call.h"

#define SUBSCRIBERS_MAX 1000 /* and at most a quarter of the HTTP connections; beyond that the oldest one is ended */

struct subscribers *subscribers_new(struct master_parts *parts); /* never NULL */
/* Frees it from the loop, when no request can come any more. */
void subscribers_close(struct subscribers *all);
/* Ends all streams, because this master does not lead any more. */
void subscribers_end(struct subscribers *all);

/* Answers the call. */
void subscribers_add(struct subscribers *all, const struct call *call, enum encoding encoding);
unsigned subscribers_count(const struct subscribers *all);

#endif
