/* SPDX-License-Identifier: Apache-2.0
 * The replicas of a removed volume in the trash, and whether a restore can reuse their images. Pure.
 *
 * A current secondary has the same data as the primary, so it becomes a mirror of that restore point. A stale replica
 * has no origin, so it is restored only on request, and its image is never reused. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_TRASHED_REPLICAS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_TRASHED_REPLICAS_H

#include "scheduler/state/points/volume_jobs.h"

/* Whether the point is a replica that was current when its volume was removed. */
bool point_is_trashed_replica(const struct point *point);
/* Returns the newest such point of the volume with this mark, or NULL. */
const struct point *trashed_replica_of(const struct state *state, const char *role, const char *name,
                                       const uint8_t mark[16]);
bool point_is_of_replicated_volume(const struct point *point);
/* For a snapshot or replaced data of a replicated volume that was removed: returns the usable trash entry on whose
 * machines the point belongs, or NULL. */
const struct point *point_mirrored_trash(const struct state *state, const struct point *point);
/* Whether the item's volume may take its point as the primary replica. Only the agent knows if that is an image. */
bool restore_may_reuse_image(const struct state *state, const struct volume_job_item *item);
/* Returns the ID of the trashed image that the volume's replica on this agent takes over, or 0. */
uint64_t volume_trashed_image(const struct state *state, const struct volume *volume, const struct agent *agent);

#endif
