/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/queue decides what is due for batches. It tells the pool which tasks could start, and turns
 * the pool's answers into commands. Pure. Only a leader keeps anything here, and all of it ends with the term.
 *
 *   queue.c     follows the state, and visits each batch that has changed
 *   kinds.c     batches that the pool cannot tell apart share one demand
 *   users.c     counts the tasks of each user, for fair sharing within a role
 *   launches.c  gathers grants into BatchLaunch commands
 *   suspects.c  follows the tasks of each batch for the rule of planner/suspicion.h */
#ifndef CONCLAVE_SCHEDULER_QUEUE_QUEUE_H
#define CONCLAVE_SCHEDULER_QUEUE_QUEUE_H

#include "scheduler/pool/pool.h"

#define QUEUE_STARTS_MAX   4096 /* that are granted and not applied yet; a gang may pass it */
#define QUEUE_COMMANDS_MAX 512  /* likewise */

struct batch;

struct batch_queue_view {
    const struct state *state;
    struct pool *pool;
    void *ctx;
    /* Whether the leader has the keys of the batch's secrets. */
    bool (*opens)(void *ctx, const struct batch *batch);
    /* If it returns 0, batch_queue_settle must follow later. */
    int (*propose)(void *ctx, const struct command *command, uint64_t ticket);
};

struct batch_queue; /* opaque */

struct batch_queue *batch_queue_new(const struct batch_queue_view *view); /* never NULL */
void batch_queue_free(struct batch_queue *q);
/* Forgets the last term, and begins another if it leads. It comes before pool_term_ended. */
void batch_queue_lead(struct batch_queue *q, bool leads);

/* Call it after each state_apply. */
void batch_queue_follow(struct batch_queue *q);
void batch_queue_time(struct batch_queue *q, uint64_t cluster_ms, uint64_t wall_ms);
bool batch_queue_busy(const struct batch_queue *q);
/* Does one piece of work. Call it before pool_run. */
void batch_queue_run(struct batch_queue *q);
/* Proposes the launches and evictions that the pool has decided. It must come before the state changes again. */
void batch_queue_flush(struct batch_queue *q);
/* The command was applied; or dropped, if `outcome` is NULL. A ticket of an earlier term does nothing. */
void batch_queue_settle(struct batch_queue *q, uint64_t ticket, const struct outcome *outcome);

/* Visits the next batch as if it had changed. */
void batch_queue_audit(struct batch_queue *q);
/* Returns how many tasks it has been granted, ever; and how many batches it follows now. */
uint64_t batch_queue_grants(const struct batch_queue *q);
uint64_t batch_queue_count(const struct batch_queue *q);
/* Whether elastic tasks of other roles are being evicted for the batch, or for equal batches of its user. */
bool batch_queue_reclaims(const struct batch_queue *q, uint64_t batch);
/* Walks the agents that get no tasks of the batch, or one at a time, because these fail there. 0 begins and ends. */
uint32_t batch_queue_excluded(const struct batch_queue *q, uint64_t batch, uint32_t after);
/* Walks likewise the agents to name, because its tasks fail there and work elsewhere, with the number of failures in a
 * row. They are still known when the batch has ended. */
uint32_t batch_queue_failing(const struct batch_queue *q, uint64_t batch, uint32_t after, uint32_t *ret_failures);
/* 0, or ERR_CORRUPT if something is due for a batch and the queue does not know. For tests and the simulator. */
int batch_queue_check(const struct batch_queue *q, struct err *err);

#endif
