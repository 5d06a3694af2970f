/* SPDX-License-Identifier: Apache-2.0
 * What the apply functions of volumes share:
 *
 *   apply_inventory.c   what agents find
 *   apply_volume.c      what operators want
 *   apply_paths.c       the homes of host paths
 *   apply_replica.c     the sides of replicated volumes
 *   apply_orders.c      what all of those tell agents */
#ifndef CONCLAVE_SCHEDULER_APPLY_VOLUMES_APPLY_VOLUMES_H
#define CONCLAVE_SCHEDULER_APPLY_VOLUMES_APPLY_VOLUMES_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/volumes/volume_change.h"

/* Adds the effect that the volume's agents may need other orders. */
void volume_tell(struct apply *a, const struct volume *volume);
/* Ends a move before the home has changed. All of its volumes stay where they are, and note why. */
void move_end(struct apply *a, uint64_t move, const char *why);
/* Of all directories with this volume's mark, the newest generation becomes the volume, and all others its past. */
void lineage_settle(struct apply *a, const struct volume *volume);
/* Returns the later copy of this directory that lineage_settle would put in its place, or NULL. */
const struct volume *lineage_newer(const struct volume *volume);
/* Drops the home of a host path with its claims. Its files stay. */
enum outcome_code path_forget(struct apply *a, const struct volume *volume);

/* The task, which is being launched, makes its volume replicated, larger or plain, if its mount asks for that. */
void replication_follow(struct apply *a, const struct volume *volume, const struct spec_mount *mount,
                        const struct task *task);
/* Restored masters have found a later, local directory of a replicated volume. Its old record loses both sides. */
void replication_supersede(struct apply *a, const struct volume *old, const struct volume *successor);
/* Applies any ReplicaStep but a failback, which is a move. */
enum outcome_code replica_step_take(struct apply *a, const Conclave__Log__ReplicaStep *c);
/* Each side takes the role of the other, and the volume's tasks are lost. That completes a move to the secondary. */
void sides_swap(struct apply *a, const struct volume *volume);
/* An operator says which side has the data. OUTCOME_NO_CHANGE: that is the primary, as the state has it already. */
enum outcome_code replica_choose(struct apply *a, const struct volume *volume, enum replica_choice choice,
                                 uint64_t failed_epoch);
/* Makes a volume that a restore has created replicated, with the trashed image as its primary. */
void replication_resume(struct apply *a, const struct volume *volume, const struct point *image);
/* Takes a view that an agent has reported, if it is news. Returns whether it was. */
bool view_follow(struct apply *a, const Conclave__Log__ReplicaView *message);
/* The same for an entry of AgentInventory.adopted. */
bool view_adopt(struct apply *a, const Conclave__Log__ReplicaView *message);

#endif
