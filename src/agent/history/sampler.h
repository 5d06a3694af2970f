/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/history keeps a week of this machine's usage in files, outside the replicated log:
 *
 *   round     measures the machine, its tasks and the proxy's routers
 *   segments  stores the samples as records (record.h), and limits each role to its share (rollup.h)
 *   query     reads them
 *
 * This header schedules that work. All agents measure at the same moments of the wall clock, so that their samples can
 * be added up. Rounds and queries run on libuv's pool, one at a time, so the store needs no lock and a slow disk holds
 * only one thread. A round that is due goes before the queries. */
#ifndef CONCLAVE_AGENT_HISTORY_SAMPLER_H
#define CONCLAVE_AGENT_HISTORY_SAMPLER_H

#include <uv.h>

#include "agent/history/query.h"
#include "agent/history/service_totals.h"

struct sampler; /* opaque */

/* `response` is NULL if the history is closing or memory is short. The callee may take its content. */
typedef void (*sampler_done)(void *ctx, struct buf *response);

/* Borrows the descriptor. Returns NULL without memory. */
struct sampler *sampler_open(uv_loop_t *loop, int work_fd, const struct round_sources *sources);
/* Lets the current job end, and starts no other. Run the loop until idle before sampler_free. */
void sampler_close(struct sampler *s);
void sampler_free(struct sampler *s);

/* Returns false if too many queries are waiting. Otherwise `done` is called once, from the loop. */
bool sampler_ask(struct sampler *s, const struct history_query *query, sampler_done done, void *ctx);
const struct service_totals *sampler_totals(const struct sampler *s);

#endif
