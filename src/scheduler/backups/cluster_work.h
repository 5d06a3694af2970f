/* SPDX-License-Identifier: Apache-2.0
 * The leader's own work on the cluster repository, under the same kind of lease as an agent's:
 *
 *   WRITE    wait for the lease and a fresh snapshot file -> worker -> release
 *   RETAIN   wait for the lease -> worker -> reconcile the state -> release */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_CLUSTER_WORK_H
#define CONCLAVE_SCHEDULER_BACKUPS_CLUSTER_WORK_H

#include "scheduler/backups/context.h"
#include "scheduler/planner/backup_manifest.h"

struct cluster_work {
    struct backup_context *context;
    /* private */
    uint64_t lease;       /* 0: idle */
    uint64_t deadline_ms; /* boot clock; 0: the lease has not been granted yet */
    uint64_t begun_ms, renew_ms, snapshot_ms;
    uint64_t index; /* that the snapshot file must include */
    bool started, checks;
    struct backup_worker *worker;
    struct arena arena;
    struct bytes packed; /* the worker's result, until the next tick unpacks it */
    Conclave__Backup__Result *result;
    struct backup_reconciler reconciler;
};

void cluster_work_init(struct cluster_work *work, struct backup_context *context);
void cluster_work_clear(struct cluster_work *work); /* stops the worker */
void cluster_work_tick(struct cluster_work *work, uint64_t now_ms);

#endif
