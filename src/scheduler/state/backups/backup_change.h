/* SPDX-License-Identifier: Apache-2.0
 * Creates, changes and drops the records of this directory. Only for the files of the pure core. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_CHANGE_H

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/state_private.h"

struct backup_target *backup_target_change(struct state *state); /* there must be one */
void backup_target_derive(struct backup_target *target);         /* after its settings have changed */
/* Creates the record if there is none. For a role, backup_limit_fault must have passed. */
struct backup_repository *backup_repository_use(struct apply *a, const char *role);
struct backup_repository *backup_repository_change(struct state *state, const struct backup_repository *repository);
/* Raises the alarm, and makes uploads prove that they do not depend on the damaged data. The repository must exist. */
void backup_damage_note(struct state *state, const char *role);

/* For both, backup_limit_fault has passed. The caller fills in the point, whose ID is unused, and calls point_join. */
struct point *volume_backup_add(struct apply *a, const char *role, const char *snapshot);
struct image_backup *image_backup_add(struct apply *a, const char *role, const char *digest, const char *snapshot);
/* These allow the next MAINTAIN to delete the data. */
void volume_backup_expire(struct state *state, const struct point *point);
void image_backup_expire(struct state *state, const struct image_backup *backup);

void cluster_backups_clear(struct state *state);
/* Forgets the target and its backups. Leases are revoked but stay until they end, as the URL may be used again. */
void backups_clear(struct state *state);
void backups_begin_incarnation(struct state *state);

/* The hooks of tables.h, for all four tables. */
const char *backups_link(struct state *state);
const char *backups_fault(const struct state *state);

#endif
