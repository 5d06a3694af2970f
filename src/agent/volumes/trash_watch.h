/* SPDX-License-Identifier: Apache-2.0
 * Lets a volume be filled again although its predecessor in the trash takes the space (point_crowds_disk).
 *
 * The leader moves such an entry away if it can. Otherwise it is deleted when the new volume has grown into the space,
 * or a writer reports that space is lacking. A writer that only crashes deletes nothing: after a mistaken removal,
 * applications crash on the empty volume. */
#ifndef CONCLAVE_AGENT_VOLUMES_TRASH_WATCH_H
#define CONCLAVE_AGENT_VOLUMES_TRASH_WATCH_H

#include "agent/volumes/points_private.h"

struct trash_watch *trash_watch_new(struct volumes *v); /* NULL without memory */
void trash_watch_close(struct trash_watch *w);          /* It frees itself when the loop has run. */
/* Call this at each tick, and when a task gets its volumes. */
void trash_watch_run(struct trash_watch *w);
/* Checks the output of a task that writes the volume, or has just ended. */
void trash_watch_output(struct volume *volume, const struct instance *writer);
/* Whether a new writer should wait a moment, because the predecessor is about to move away. */
bool trash_watch_delays(const struct volume *volume);

#endif
