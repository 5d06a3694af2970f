/* SPDX-License-Identifier: Apache-2.0
 * Reads the manifests before and during the work of agents, which cannot open the cluster repository. The cluster
 * therefore stops writing within about a minute after a restored cluster has taken over the target. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_TAKEOVER_WATCH_H
#define CONCLAVE_SCHEDULER_BACKUPS_TAKEOVER_WATCH_H

#include "scheduler/backups/context.h"

struct takeover_watch {
    struct backup_context *context;
    /* private */
    struct backup_worker *worker;
    uint64_t begun_ms, ended_ms; /* of the last read */
    uint64_t target, run;        /* the target's number and latest run when it began */
    uint32_t incarnation;        /* likewise */
};

/* Sets `defers_uploads` and `suspects_takeover` in the policy. */
void takeover_watch_tick(struct takeover_watch *watch, uint64_t now_ms);
void takeover_watch_clear(struct takeover_watch *watch);

#endif
