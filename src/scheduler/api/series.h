/* SPDX-License-Identifier: Apache-2.0
 * The figures of the last two hours, for the charts of the web page. Each master keeps its own, in memory only.
 *
 * Only the leader hears the agents' measurements. So a follower asks it for them, and its charts survive a failover. */
#ifndef CONCLAVE_SCHEDULER_API_SERIES_H
#define CONCLAVE_SCHEDULER_API_SERIES_H

#include "scheduler/api/call.h"

struct series *series_new(struct master_parts *parts); /* NULL without memory */
void series_tick(struct series *s, uint64_t now_ms);
/* It must be called while the loop still runs. */
void series_free(struct series *s);

#endif
