/* SPDX-License-Identifier: Apache-2.0
 * Batches for a rig with players (pool_players.h). Include cmocka_all.h first.
 *
 * A task with the command "exit" fails at once. One with a number runs for one to two times so many milliseconds, and
 * any other for ever. Every evicted task, also that of a player, takes BATCH_RIG_GRACE_MS to end. */
#ifndef CONCLAVE_TESTS_BATCH_RIG_H
#define CONCLAVE_TESTS_BATCH_RIG_H

#include "pool_players.h"
#include "scheduler/state/batches/batches.h"

#define SECOND             UINT64_C(1000)
#define BATCH_RIG_GRACE_MS SECOND

/* Members of conclave.batches.Terms in JSON, with ' for ". */
#define RUNS(command, cpus) "'spec':{'command':'" #command "','resources':'cpus:" #cpus ";mem:128'}"
#define TIMES(count)        ",'array':[{'first':1,'last':" #count "}]"
#define GANG(count, command, cpus)                                                                                     \
    "'gang':" #count ",'spec':{'command':'" #command "','resources':'cpus:" #cpus ";mem:128','port_names':['gang']}"

struct batch_rig {
    struct rig rig;
    struct players players;
    uint32_t broken;          /* an agent on which every task fails at once; 0: none */
    uint32_t failing_percent; /* of the tasks of batches, which fail at once wherever they run */
    bool announces;           /* those that do not fail at once report that they run */
    /* private */
    struct slab_table ends; /* of tasks, by number */
    uint64_t last_task;
};

void batch_rig_open(struct batch_rig *b, uint32_t agents, double cpus);
void batch_rig_close(struct batch_rig *b);
const struct batch *batch_rig_put(struct batch_rig *b, const char *role, const char *members);
void batch_rig_change(struct batch_rig *b, const struct batch *batch, const char *what);
/* NULL leaves an amount as it is. */
void batch_rig_quota(struct batch_rig *b, const char *role, const char *guarantee, const char *limit);
void batch_rig_run(struct batch_rig *b, uint64_t ms);
/* Runs until something of the batch has started, and fails if that takes longer. */
void batch_rig_await(struct batch_rig *b, const struct batch *batch, uint64_t ms);
uint32_t batch_rig_tasks_on(const struct batch_rig *b, const struct batch *batch, uint32_t agent);

#endif
