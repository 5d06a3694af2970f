/* SPDX-License-Identifier: Apache-2.0
 * Relates backups to the other copies of their data, also through a removal and a restore. Pure.
 *
 * A volume finds its backups by its mark. Data that is restored from the trash, or from a point of an earlier volume,
 * gets another mark. The volume then inherits the newest backup of that data, until it has uploaded a newer one. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_LINEAGE_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_LINEAGE_H

#include "scheduler/state/backups/backups.h"

#define BACKUP_LINEAGE_LEVEL 6

/* Returns the ID of the backup that a trash entry of this volume must remember, or 0. */
uint64_t trashed_volume_backup(const struct state *state, const struct volume *volume);
/* Returns the ID of the backup that the volume inherits if this point is restored into it, or 0. */
uint64_t restored_point_backup(const struct state *state, const struct point *point, const struct volume *volume);

/* Whether the point is a snapshot whose data is also in a backup. */
bool point_is_spare(const struct state *state, const struct point *point);
/* Returns the disk space of the snapshots of the role and those below it, without the spares, which yield to any other
 * use. It scans all points. */
uint64_t role_snapshot_bytes(const struct state *state, const char *role);
/* Returns the part of that which must not block the volume's next backup: its scheduled snapshots without an upload. */
uint64_t volume_replaceable_bytes(const struct state *state, const struct volume *volume);

#endif
