/* SPDX-License-Identifier: Apache-2.0
 * The backups that a key rotation has left at the target, with one record for each recovery key. Pure.
 *
 * The cluster keeps no earlier recovery key, so it cannot prune these repositories. It lists their backups, and deletes
 * them as a whole when the longest retention rule has ended.
 *
 * Their volume backups remain restore points, with `earlier` set. They protect no volume, and a restore needs the key
 * from its user. The snapshot IDs are hashes from before the rotation, so a thief of that key cannot replace them. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_EARLIER_BACKUPS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_EARLIER_BACKUPS_H

#include <stdbool.h>

#include "scheduler/state/backups/backups.h"
#include "wire/arena.h"

#define EARLIER_BACKUPS_MAX 100   /* beyond this, the oldest record is forgotten, and its backups stay at the target */
#define EARLIER_POINTS_MAX  30000 /* likewise; the other restore points need the rest of STATE_POINTS_MAX */

/* Both return NULL if there is none. The walk begins with NULL, and goes from the oldest to the newest. */
const struct earlier_backups *state_earlier_backups(const struct state *state, uint64_t number);
const struct earlier_backups *earlier_backups_after(const struct state *state, const struct earlier_backups *earlier);
/* Returns NULL if the arena is full. */
Conclave__Log__EarlierContents *earlier_backups_contents(const struct earlier_backups *earlier, struct arena *arena);

/* Whether only the operator deletes them. */
bool earlier_backups_are_kept(const struct state *state, const struct earlier_backups *earlier);
/* Returns why the cluster must not delete them, apart from their retention; or NULL. */
const char *earlier_backups_obstacle(const struct state *state, const struct earlier_backups *earlier,
                                     uint64_t cluster_ms);

/* Returns a running restore of the point's role that reads backups of another recovery key, or NULL. An agent gets one
 * repository for each role. */
const struct volume_job *restore_with_other_key(const struct state *state, const struct point *backup);

/* ---- for apply ---- */

/* Turns the backups of the current target into earlier ones. The caller then clears the target. */
void earlier_backups_add(struct state *state, uint64_t wall_ms);
/* Drops the record and its restore points. */
void earlier_backups_drop(struct state *state, uint64_t number);
/* Keeps all of them longer by this time. */
void earlier_backups_extend(struct state *state, uint64_t ms);
/* Drops the record of this generation, or all records if it is NULL. Nothing is deleted at the target. */
void earlier_backups_forget(struct state *state, const char *generation);

#endif
