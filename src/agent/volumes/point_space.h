/* SPDX-License-Identifier: Apache-2.0
 * Tells the leader which restore points should leave this disk, and how much it can take from other machines. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_SPACE_H
#define CONCLAVE_AGENT_VOLUMES_POINT_SPACE_H

#include "agent/volumes/points_private.h"

/* Returns the bytes that mirrors can take without making the disk tight. */
uint64_t point_space_for_mirrors(const struct volumes *v);
/* Whether the point is a removed volume that is larger than the free space, so that it could not be filled again. */
bool point_crowds_disk(const struct volumes *v, const struct stored_point *point);
/* Sets `mirror_bytes` and `leaving`. */
void point_space_describe(struct volumes *v, struct arena *arena, Conclave__PointLink__Report *report);

#endif
