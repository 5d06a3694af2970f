/* SPDX-License-Identifier: Apache-2.0
 * A gang starts whole or not at all. A scan of the machines finds the cheapest placement for each member. If all those
 * are free, the gang starts. If there are too few, even after all tasks have gone that will end, it keeps nothing.
 *
 * Otherwise it accumulates resources: it is nominated on those machines, and further scans move the nominations to
 * better ones. Only one gang accumulates at a time, so no two can deadlock. Its turn expires when it has come no closer
 * for as long as a machine reservation would wait. It evicts only if that frees the resources for all its members. */
#ifndef CONCLAVE_SCHEDULER_POOL_GANGS_H
#define CONCLAVE_SCHEDULER_POOL_GANGS_H

#include "scheduler/pool/demand.h"
#include "scheduler/state/batches/terms.h"

struct gang_placement { /* for one member */
    uint32_t agent;
    uint64_t cost;
};

struct demand_gang { /* private */
    struct queue in_scan_queue, in_waiting_gangs;
    uint64_t gang_backoff_ms; /* Its turn has expired, and it accumulates nothing before then. */
    bool over_fair_share;     /* Its leaf was so when its turn began, so it waits only for tasks of that leaf to end. */
};

struct gangs {                      /* private */
    struct queue scan_queue;        /* demands; the scan of the first is under way */
    struct queue waiting_gangs;     /* demands that wait for the turn to accumulate */
    struct demand *accumulating;    /* the one that has the turn, and may have nominations; or NULL */
    uint64_t least_lack, expiry_ms; /* the closest that it has come, and when its turn expires */
    /* the scan */
    struct demand *scanned;
    uint64_t scan_cursor, scan_last, next_start; /* agents: the last visited, the last to visit, and the next start */
    uint64_t scored;                             /* the machines whose running tasks it has looked at */
    bool wrapped;
    uint32_t placement_count;
    struct gang_placement placements[BATCH_GANG_MAX]; /* the cheapest first */
};

static inline void demand_gang_init(struct demand_gang *gang) {
    queue_init(&gang->in_scan_queue);
    queue_init(&gang->in_waiting_gangs);
}

static inline bool gangs_due(const struct gangs *all) {
    return !queue_empty(&all->scan_queue);
}

void gangs_init(struct pool *pool);
void gangs_run(struct pool *pool);
/* Says whether the gang needs a scan. */
void gang_scan_set(struct pool *pool, struct demand *gang, bool wanted);
/* Starts the gang if all its nominations are ready. */
bool gang_start(struct pool *pool, struct demand *gang);
/* Ends the gang's turn to accumulate, or its wait for that turn. */
void gang_withdraw(struct pool *pool, struct demand *gang);

#endif
