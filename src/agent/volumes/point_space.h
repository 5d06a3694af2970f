/* SPDX-License-Identifier: Apache-2.0
 * Reports which restore points should move off this disk, and how much space is available for mirrors. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_SPACE_H
#define CONCLAVE_AGENT_VOLUMES_POINT_SPACE_H

#include "agent/common/disk_room.h"
#include "agent/volumes/points_private.h"

/* Returns the bytes that mirrors can take without making the disk tight. */
uint64_t point_space_for_mirrors(const struct volumes *v);
bool point_space_fits(const struct volumes *v, const Conclave__PointLink__MirrorOrder *order);
/* Returns the oldest trash entry with the volume's name that is larger than the free space, or NULL. */
struct stored_point *crowding_predecessor(const struct volume *volume);
/* Whether a new writer should wait a moment, because that entry is about to move away. */
bool predecessor_is_leaving(const struct volume *volume);
/* A volume that is removed from a full disk would be evicted before it could move. Its data took the same space before
 * the removal, so it is not evicted while the leader looks for another machine, or while the move makes progress. */
void point_rescue_begin(struct stored_point *point, struct disk_room room, uint32_t level);
void point_rescues_run(struct volumes *v); /* at each tick */
bool point_awaits_rescue(const struct stored_point *point);
/* Sets `mirror_bytes` and `leaving`. */
void point_space_describe(struct volumes *v, struct arena *arena, Conclave__PointLink__Report *report);

#endif
