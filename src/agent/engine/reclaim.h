/* SPDX-License-Identifier: Apache-2.0
 * Makes room on the agent's disk by dropping what is only kept for convenience: first the images and fetched files that
 * no task uses, then the sandboxes of ended tasks, each the oldest first. It never touches a volume.
 *
 * It drops one piece after the other while some work waits for room (agent/common/disk_room.h), or while the disk
 * counts as full. Below the reserve it drops images and files alone. The successor of a task may need those, so for a
 * while after an end it does that only if the disk is still filling. If work waits and nothing is left, it tells that
 * work, and has the text of an alarm. */
#ifndef CONCLAVE_AGENT_ENGINE_RECLAIM_H
#define CONCLAVE_AGENT_ENGINE_RECLAIM_H

#include <uv.h>

#include "agent/engine/retention.h"
#include "agent/store/store.h"

struct reclaim; /* opaque */

struct reclaim_options { /* all are borrowed */
    uv_loop_t *loop;
    const struct store *store;
    const struct room *room;
    struct retention *retention;
};

struct reclaim *reclaim_new(const struct reclaim_options *options); /* NULL without memory */
/* It frees itself when the loop has run. */
void reclaim_close(struct reclaim *r);
/* Each second. Returns the text of the alarm, which lasts until the next call; or NULL. */
const char *reclaim_tick(struct reclaim *r);
void reclaim_task_ended(struct reclaim *r);

#endif
