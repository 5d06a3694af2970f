/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a backup may replace the volume of a lost machine. Pure.
 *
 * Live data always wins: a volume is recovered only if no machine in the cluster has its data. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_LOST_VOLUMES_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_LOST_VOLUMES_H

#include "scheduler/state/points/data_plan.h"

/* A preview treats the agents that are not connected as lost. Without one (NULL), only those that an operator has
 * given up are lost. */
struct loss_preview {
    bool (*is_connected)(const void *ctx, const struct agent *agent);
    const void *ctx;
    uint64_t (*free_bytes)(const void *ctx,
                           const struct agent *agent); /* for placement; NULL: disks are not compared */
};

bool volume_is_lost(const struct state *state, const struct loss_preview *preview, const struct volume *volume);
/* Whether the cluster is being restored, and the volume's agent has not returned. */
bool volume_is_presumed_lost(const struct state *state, const struct volume *volume);
/* Returns the backup that would replace the volume. Otherwise it returns NULL, and sets the obstacle to "live-data",
 * "no-backup" or "blocked". */
const struct point *lost_volume_backup(const struct state *state, const struct loss_preview *preview,
                                       const struct volume *volume, struct data_obstacle *ret);
/* Returns the active job that is creating the volume to replace a lost one, or NULL. */
const struct volume_job *volume_recovery_job(const struct state *state, const struct volume *volume);
/* Returns false and sets the plan's obstacle if apply would refuse. Item i replaces c->volumes[i]. */
bool data_plan_of_recovery(const struct state *state, const Conclave__Log__VolumeRecover *c, struct data_plan *ret);

#endif
