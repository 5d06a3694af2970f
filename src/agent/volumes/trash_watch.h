/* SPDX-License-Identifier: Apache-2.0
 * Lets a volume be filled again although its predecessor in the trash takes the space (crowding_predecessor).
 *
 * The leader moves such an entry away if it can. Otherwise it is deleted when the new volume has grown into the space,
 * or a writer reports that space is lacking. A writer that only crashes deletes nothing: after a mistaken removal,
 * applications crash on the empty volume. */
#ifndef CONCLAVE_AGENT_VOLUMES_TRASH_WATCH_H
#define CONCLAVE_AGENT_VOLUMES_TRASH_WATCH_H

#include "agent/volumes/points_private.h"

struct trash_watch *trash_watch_new(struct volumes *v); /* NULL without memory */
void trash_watch_close(struct trash_watch *w);          /* It frees itself when the loop has run. */
void trash_watch_run(struct trash_watch *w);            /* at each tick */
/* Call this when a task that writes the volume has started or ended. */
void trash_watch_writer(struct volume *volume, const struct instance *writer);

#endif
