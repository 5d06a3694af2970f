/* SPDX-License-Identifier: Apache-2.0
 * Mode g: the world of mode d with batches in it.
 *
 *   batches_owner.c    submits arrays, lines and gangs that depend on each other, and holds, cancels and retries them
 *   batches_judge.c    the invariants, from a ledger of what each attempt did on its host and in the log
 *   mutants_batches.c  the planted bugs */
#ifndef CONCLAVE_TESTS_CLUSTER_BATCHES_H
#define CONCLAVE_TESTS_CLUSTER_BATCHES_H

#include "scheduler/state/batches/batches.h"
#include "scheduler/state/command.h"
#include "world.h"

#define ATTEMPTS_MAX 8192

struct attempt {
    char id[BATCH_ID_BYTES];
    uint64_t batch, task;
    uint32_t place, nth;
    uint32_t failures; /* of its place, when it was launched */
    bool of_gang;
    /* on its host */
    bool started, runs, well;
    /* in the log */
    bool killed, evicted, over, finished;
    bool named; /* as lost, by a note of its batch */
};

struct attempts {
    struct position judged; /* the last command */
    struct command_batch *decoded;
    struct attempt items[ATTEMPTS_MAX];
    unsigned count;
};

/* Every other block of sixteen seeds has elastic batches, and attempts that run for long enough to be evicted. */
static inline bool has_elastic_batches(const struct cluster *c) {
    return c->cfg.seed / 16 % 2 == 1;
}

struct attempt *attempt_find(struct world *w, const char *task_id); /* NULL: it is another task */
/* Its command runs now. Returns after how many milliseconds it exits by itself. */
uint64_t attempt_start(struct machine *m, struct attempt *attempt);
/* The master has just applied this command. */
void batches_judge(struct host *h, struct position at, const uint8_t *command, size_t len);

void batches_new(struct cluster *c);
void batches_round(struct cluster *c);
/* After healing: every batch must end by itself. Then all are removed. */
void batches_end(struct cluster *c);

#endif
