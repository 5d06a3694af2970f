/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/apply/batches decides the commands of batches (state/batches/batches.h).
 *
 *   put.c      a new batch, and its lines
 *   steer.c    what users do to it later, and the sweeps that carry that out
 *   launch.c   attempts begin
 *   ends.c     attempts end, or are evicted
 *   returns.c  attempts come back with their machines */
#ifndef CONCLAVE_SCHEDULER_APPLY_BATCHES_BATCHES_H
#define CONCLAVE_SCHEDULER_APPLY_BATCHES_BATCHES_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/batches/change.h"

/* Lets batches follow their tasks. It runs after each command. */
void batches_follow(struct apply *a);

/* Returns the batch that a user names; or NULL, with the reason set. */
const struct batch *apply_batch_named(struct apply *a, uint64_t number);
/* Returns a batch that has not ended and waits for this one, or NULL. */
const struct batch *batch_open_dependent(const struct state *state, const struct batch *batch);
/* Kills up to STATE_SWEEP_TASKS of its tasks, through no fault of theirs. */
void batch_tasks_stop(struct apply *a, struct batch *batch);
/* The same for the attempt of one place, which is running. */
void batch_attempt_stop(struct apply *a, const struct batch *batch, uint32_t place);
/* The agent is active again. Each of its unreachable attempts runs on, or is lost if its place has gone on. */
void batch_attempts_return(struct apply *a, const struct agent *agent);
/* Another attempt of the place begins, so an unreachable one is lost. */
void batch_attempt_overtake(struct apply *a, const struct batch *batch, uint32_t place);

#endif
