/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/offers/queueing.h"

#include <stdlib.h>

#include "base/clock.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/batches/batches.h"

#define AGENTS_RETURN_MS 500 /* a new leader waits so long for all agents, or the first would get all tasks */
#define CYCLES_MAX       4   /* in a row, while each places tasks: one turn of the loop may have ended as many */

struct proposal {
    struct batch_queue *queue;
    uint64_t ticket;
};

/* The master wakes the pool after each entry of the log, and at each tick. */
static void on_proposed(void *ctx, int status, const struct outcome *outcome) {
    struct proposal *proposal = ctx;
    batch_queue_settle(proposal->queue, proposal->ticket, status ? NULL : outcome);
    free(proposal);
}

static int view_propose(void *ctx, const struct command *command, uint64_t ticket) {
    const struct queueing *q = ctx;
    struct proposal *proposal = malloc(sizeof *proposal);
    if (!proposal) return ERR_NOMEM;
    *proposal = (struct proposal){q->queue, ticket};
    int rc = leader_propose(q->lead, NULL, command, on_proposed, proposal);
    if (rc) free(proposal);
    return rc;
}

static bool view_opens(void *ctx, const struct batch *batch) {
    const struct leader *lead = ((const struct queueing *)ctx)->lead;
    return !batch_environment_lost(batch, keyring_keys(lead->keyring)) &&
           !spec_secret_lost(lead->state, batch_role(lead->state, batch), batch->parsed->spec,
                             keyring_keys(lead->keyring));
}

void queueing_init(struct queueing *q, struct leader *lead, struct agents *agents, struct pool *pool) {
    const struct batch_queue_view view = {
        .state = lead->state, .pool = pool, .ctx = q, .opens = view_opens, .propose = view_propose};
    *q = (struct queueing){.queue = batch_queue_new(&view), .lead = lead, .agents = agents, .pool = pool};
}

void queueing_tick(struct queueing *q) {
    if (q->lead->current) batch_queue_time(q->queue, leader_cluster_ms(q->lead), clock_wall_ms());
}

bool queueing_busy(const struct queueing *q) {
    struct state_counts counts;
    if (!batch_queue_busy(q->queue)) return false;
    if (leader_current_for_ms(q->lead) >= AGENTS_RETURN_MS) return true;
    state_counts(q->lead->state, &counts);
    return agents_here_count(q->agents) >= counts.agents_active;
}

bool queueing_run(struct queueing *q) {
    const uint64_t first = batch_queue_grants(q->queue);
    uint64_t before;
    unsigned cycles = 0;
    if (queueing_busy(q)) {
        queueing_tick(q);
        batch_queue_run(q->queue);
    }
    do {
        before = batch_queue_grants(q->queue);
        pool_run(q->pool);
    } while (batch_queue_grants(q->queue) > before && ++cycles < CYCLES_MAX && pool_busy(q->pool));
    batch_queue_flush(q->queue);
    return batch_queue_grants(q->queue) > first;
}
