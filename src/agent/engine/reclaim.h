/* SPDX-License-Identifier: Apache-2.0
 * Decides when the agent deletes cached data to free disk space. reclaimable.h decides what is deleted. These demands
 * are served, in this order:
 *
 *   - the agent's own records, when the disk is nearly out of space or inodes
 *   - tasks with a disk request that are about to start
 *   - pulls, downloads, pushes and volumes, which send requests (agent/common/disk_room.h)
 *   - the disk requests of running tasks, as far as they are still unused
 *   - a margin for tasks that have requested nothing
 *   - a master that is short of disk space, because it may share this disk
 *
 * Nothing is deleted for a demand of known size that cannot be met. As a last resort, tasks that fill the disk are
 * killed (disk_eviction.h). */
#ifndef CONCLAVE_AGENT_ENGINE_RECLAIM_H
#define CONCLAVE_AGENT_ENGINE_RECLAIM_H

#include "agent/engine/disk_eviction.h"
#include "agent/engine/reclaimable.h"

struct reclaim; /* opaque */

/* `on_starts_allowed` tells the caller to ask reclaim_may_start again. Returns NULL without memory. */
struct reclaim *reclaim_new(const struct reclaimable_options *options, const struct disk_eviction_options *eviction,
                            void (*on_starts_allowed)(void *ctx), void *ctx);
/* It frees itself when the loop has run. */
void reclaim_close(struct reclaim *r);
/* Each second. Returns the text of the alarm, which lasts until the next call; or NULL. */
const char *reclaim_tick(struct reclaim *r);

/* Sets the free space that some master lacks, or 0. It only stores the number, so it is safe during other work. */
void reclaim_master_disk_set(struct reclaim *r, uint64_t bytes);

/* Returns the bytes that tasks have requested and not yet written. */
uint64_t reclaim_promised_bytes(const struct reclaim *r);
void reclaim_task_added(struct reclaim *r, const struct instance *task);
/* Returns false while space is being freed for the task. A task whose request cannot be met starts anyway, because it
 * may use less. */
bool reclaim_may_start(struct reclaim *r, const struct instance *task);
void reclaim_task_ended(struct reclaim *r, const struct instance *task);

#endif
