/* SPDX-License-Identifier: Apache-2.0
 * Runs the queue of batches (queue/queue.h) on a master: it has the clock and the proposals. It works in the pool's own
 * cycles, so no second timer lies between the end of a task and the next launch. */
#ifndef CONCLAVE_SCHEDULER_OFFERS_QUEUEING_H
#define CONCLAVE_SCHEDULER_OFFERS_QUEUEING_H

#include "scheduler/agents/agents.h"
#include "scheduler/node/leader.h"
#include "scheduler/queue/queue.h"

struct queueing {
    struct batch_queue *queue;
    /* private */
    struct leader *lead;
    struct agents *agents;
    struct pool *pool;
};

void queueing_init(struct queueing *q, struct leader *lead, struct agents *agents, struct pool *pool);
void queueing_tick(struct queueing *q);
bool queueing_busy(const struct queueing *q);
/* Runs queue and pool, and proposes what they have decided. Returns whether a task of a batch was placed. */
bool queueing_run(struct queueing *q);

#endif
