/* SPDX-License-Identifier: Apache-2.0
 * What a machine reservation or a gang has accumulated would idle until the rest is free. So, as in Slurm, tasks of
 * batches are backfilled there.
 *
 * If time limits tell when the rest will be free, a backfilled task must have a limit that ends earlier. If they do
 * not, any task may be backfilled, but only once the wait has proved long. Backfilled tasks are evicted when nothing
 * else is in the way any more. */
#ifndef CONCLAVE_SCHEDULER_POOL_BACKFILL_H
#define CONCLAVE_SCHEDULER_POOL_BACKFILL_H

#include "scheduler/pool/preemptibles.h"
#include "scheduler/pool/pool.h"
#include "wire/resources_use.h"

struct machine;
struct pending_request;

struct machine_backfill { /* private */
    uint64_t deadline_ms;
    bool has_started;
};

/* Returns by when a backfilled task must end, or 0 if the machine takes none now. */
static inline uint64_t backfill_deadline_ms(const struct machine_backfill *backfill) {
    return backfill->deadline_ms;
}

/* Whether a task was backfilled here. All tasks of batches that start on the machine then count as backfilled. */
static inline bool backfill_has_started(const struct machine_backfill *backfill) {
    return backfill->has_started;
}

/* Backfills no more tasks. Those that run still count as backfilled. */
static inline void backfill_close(struct machine_backfill *backfill) {
    backfill->deadline_ms = 0;
}

/* Returns when time limits will have freed `size` on the machine, or UINT64_MAX. */
uint64_t backfill_due_ms(struct pool *pool, const struct machine *m, const struct resources_size *size);
/* Allows backfill on a machine that the request will not need before then. */
void backfill_open(struct pool *pool, struct machine *m, const struct pending_request *request, uint64_t due_ms);
/* Allows backfill on a reserved machine, or evicts the backfilled tasks if only they are in the way. */
void backfill_review(struct pool *pool, struct machine *m);
/* Nothing accumulates on the machine any more, so its backfilled tasks become ordinary ones. */
static inline void backfill_end(struct machine_backfill *backfill, struct machine_preemptibles *preemptibles) {
    for (uint32_t i = 0; backfill->has_started && i < preemptible_count(preemptibles); i++)
        preemptible_at(preemptibles, i)->backfilled = false;
    *backfill = (struct machine_backfill){0};
}
/* Backfills one task. */
enum answer backfill_serve(struct pool *pool, struct machine *m);

#endif
