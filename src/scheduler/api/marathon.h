/* SPDX-License-Identifier: Apache-2.0
 * What the API needs of Marathon's routes, which are in scheduler/marathon. */
#ifndef CONCLAVE_SCHEDULER_API_MARATHON_H
#define CONCLAVE_SCHEDULER_API_MARATHON_H

#include "scheduler/api/call.h"

void api_marathon(struct call *call); /* all below /v2 */
void api_ping(struct call *call);

/* The open answers to GET /v2/events. */
struct app_streams *app_streams_new(void); /* NULL without memory */
void app_streams_free(struct app_streams *streams);
/* Sends the events of the command that was just applied. */
void app_streams_follow(struct app_streams *streams, const struct state *state);
/* Keeps idle connections open. */
void app_streams_tick(struct app_streams *streams, uint64_t now_ms);
/* Cuts them all off, so that their clients turn to another master and read the apps anew. */
void app_streams_end(struct app_streams *streams);

#endif
