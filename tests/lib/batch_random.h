/* SPDX-License-Identifier: Apache-2.0
 * Commands about batches: some that tests make by hand, and random ones among those of command_random.h. */
#ifndef CONCLAVE_TESTS_BATCH_RANDOM_H
#define CONCLAVE_TESTS_BATCH_RANDOM_H

#include "command_random.h"
#include "scheduler/state/batches/batches.h"

struct make_start {
    uint32_t place, attempt, agent;
    uint32_t port; /* 0: it takes the amounts of the specification */
};
struct made make_batch_launch(const struct batch *batch, const struct make_start *starts, size_t count);

/* The last report of a task that ran for 10 ms in 2 MiB. `code` is an exit status, or a negative signal. With
 * MAKE_REQUEUE the task asks to run again. */
#define MAKE_REQUEUE 143
struct made make_batch_end(const struct state *state, const struct task *task, uint32_t end, int code, int reason);

struct made batch_random(struct draw *draw, const struct state *state);

#endif
