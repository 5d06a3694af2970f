/* SPDX-License-Identifier: Apache-2.0
 * Fetches the restore points that the leader wants this machine to store as well (MirrorOrder), one at a time.
 *
 * The source verifies the point, and the stream has a checksum. The entry then gets its own manifest, and is synced
 * before it becomes a point. A mirror takes only space that nothing but caches and spares use. */
#ifndef CONCLAVE_AGENT_VOLUMES_MIRRORS_H
#define CONCLAVE_AGENT_VOLUMES_MIRRORS_H

#include "agent/volumes/points_private.h"

/* `on_idle` is called when a transfer has ended. Returns NULL without memory. Stop the result, and then free() it. */
struct mirrors *mirrors_new(struct volumes *v, void (*on_idle)(struct volumes *v));
/* Follows the current orders, and starts the next transfer. Call it whenever the orders have changed. */
void mirrors_run(struct mirrors *m);
void mirrors_stop(struct mirrors *m);

#endif
