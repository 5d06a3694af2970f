/* SPDX-License-Identifier: Apache-2.0
 * The leader's policy for restore points: which snapshots are due, and which points have expired. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_POINT_POLICY_H
#define CONCLAVE_SCHEDULER_PLANNER_POINT_POLICY_H

#include "scheduler/state/points/points.h"

#define DEPLOYMENT_SNAPSHOT_KEEP_MS 86400000 /* whatever `keep` says, within the number of stack revisions */

struct command;

struct point_policy {
    void (*propose)(void *ctx, const struct command *command);
    uint64_t (*job_id)(void *ctx); /* returns a random ID that is not 0 */
    bool (*is_connected)(void *ctx, const struct agent *agent);
    /* Optional. Returns the bytes that scheduled snapshots can take beside the volume, or UINT64_MAX if unknown. */
    uint64_t (*snapshot_space)(void *ctx, const struct volume *volume);
    void *ctx;
    /* private: where the scans continue */
    uint64_t last_point, last_scheduled, last_protection;
};

/* Examines the next slice of each table, and proposes what is due. Call it again only after those commands have been
 * applied. Returns whether a scan is unfinished. */
bool point_policy_run(struct point_policy *policy, const struct state *state, uint64_t cluster_ms, uint64_t wall_ms);

#endif
