/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/history keeps a week of this machine's usage in files, outside the replicated log:
 *
 *   round     measures the machine, its tasks and the proxy's routers
 *   segments  stores the samples as records (record.h), and limits each role to its share (rollup.r)
 *   query     reads them
 *
 * This header schedules that work. All agents measure at the same moments of the wall clock, so that their samples can
 * be added up. Rounds and queries run on libuv's pool, one at a time, so the store needs no lock and a slow disk holds
 * only one thread. A round that is due goes before the queries. */
#ifndef CONCLAVE_AGENT_HISTORY_RECORDER_H
#define CONCLAVE_AGENT_HISTORY_RECORDER_H

#include <uv.h>

#include "agent/history/query.h"
#include "agent/history/service_totals.h"

struct recorder; /* opaque */

/* `response` is NULL if the history is closing or memory is short. The callee may take its content. */
typedef void (*recorder_done)(void *ctx, struct buf *response);

/* Borrows the descriptor. Returns NULL without memory. */
struct recorder *recorder_open(uv_loop_t *loop, int work_fd, const struct round_sources *sources);
/* Lets the current job end, and starts no other. Run the loop until idle before recorder_free. */
void recorder_close(struct recorder *r);
void recorder_free(struct recorder *r);

/* Returns false if too many queries are waiting. Otherwise `done` is called once, from the loop. */
bool recorder_ask(struct recorder *r, const struct history_query *query, recorder_done done, void *ctx);
const struct service_totals *recorder_totals(const struct recorder *r);

#endif
