/* SPDX-License-Identifier: Apache-2.0
 * Gives each caller of an HTTP route at most a tenth of the agent's CPU time. The agent works outside the caller's
 * control groups, so a flood of calls would otherwise take that time from other tasks.
 *
 * Requests beyond the share wait in their order. A caller that awaits its answers is slowed down, and loses nothing. */
#ifndef CONCLAVE_AGENT_API_PACE_H
#define CONCLAVE_AGENT_API_PACE_H

#include <uv.h>

#include "net/http.h"

struct pace;

/* One caller's waiting requests may hold half of the server's `connections`, and 256 at most. */
struct pace *pace_new(uv_loop_t *loop, unsigned connections,
                      void (*serve)(void *ctx, const struct http_request *request), void *ctx);
/* Answers what waits with 503, and frees the rest from the loop. It takes NULL. */
void pace_close(struct pace *p);
/* Serves the request now or later, or refuses it with 503. `caller` is only compared, and NULL is one caller too. */
void pace_submit(struct pace *p, const void *caller, const struct http_request *request);

#endif
