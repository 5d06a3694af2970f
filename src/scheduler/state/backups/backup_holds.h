/* SPDX-License-Identifier: Apache-2.0
 * Backups of volumes that outlive the retention. Pure.
 *
 * A user pins a backup, and may name it. The masters hold a backup if the next one is much smaller, because the
 * application may have lost its data. Both keep the backup's record, so that no prune deletes it.
 *
 * Each manifest lists them too. A cluster that begins to use an existing target, or whose state was restored, adopts
 * those of the latest manifest before it deletes anything there. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_HOLDS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_HOLDS_H

#include "scheduler/state/backups/backups.h"

#define BACKUP_HOLDS_LEVEL 6
#define VOLUME_HOLDS_MAX   3
#define VOLUME_PINS_MAX    10  /* of one volume name */
#define TEAM_PINS_MAX      100 /* in a top-level role and those below it */
#define PIN_NAME_MAX       63

/* A hold ends by cluster time, so that a wrong clock cannot shorten it. */
bool backup_is_held(const struct state *state, const struct point *point);
/* Whether the later backup has lost more than half of the size, and more than a trivial amount. */
bool backup_has_shrunk(const struct point *earlier, const struct point *later);
/* Returns how long the longest retention rule keeps a backup. */
uint64_t backup_hold_ms(const struct backup_target *target);
/* Returns the backup that the volume's next one must be compared with, or NULL. If the volume has none, that is the
 * last backup of the volume that it has replaced. */
const struct point *volume_previous_backup(const struct state *state, const struct volume *volume);
/* Returns the hold to give up if the volume has too many, or NULL. */
const struct point *volume_excess_hold(const struct state *state, const struct volume *volume);

/* Whether the target has yet to learn of a pin, a hold or a release. */
static inline bool backup_pins_are_pending(const struct backup_target *target) {
    return target->pins_upload > target->published;
}

/* Whether the name is well-formed, and no other backup of the point's volume has it. */
bool backup_pin_name_is_free(const struct state *state, const struct point *point, const char *name);
/* Checks that the point can be pinned under this name, which may be "". ERR_INVALID: the name is malformed. Other
 * errors are conflicts. Each has a message for the user. */
int backup_pin_check(const struct state *state, const struct point *point, const char *name, struct err *err);

#endif
