/* SPDX-License-Identifier: Apache-2.0
 * Fetches the restore points that the leader wants this machine to store as well (MirrorOrder), one at a time.
 *
 * The source verifies the point, and the stream has a checksum. The entry then gets its own manifest, and is synced
 * before it becomes a point. A mirror takes only space that nothing but caches and spares use. */
#ifndef CONCLAVE_AGENT_VOLUMES_MIRRORS_H
#define CONCLAVE_AGENT_VOLUMES_MIRRORS_H

#include "agent/volumes/points_private.h"

struct mirrors *mirrors_new(struct volumes *v); /* NULL without memory */
void mirrors_free(struct mirrors *m);
/* Follows the current orders, and starts the next transfer. Call it whenever the orders have changed. */
void mirrors_run(struct mirrors *m);
void mirrors_stop(struct mirrors *m);
bool mirrors_are_fetching(const struct mirrors *m);
/* Returns why the last attempt for the order has failed, or why none can start; or NULL. */
const char *mirrors_error(const struct mirrors *m, const Conclave__PointLink__MirrorOrder *order);

#endif
