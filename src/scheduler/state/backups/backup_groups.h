/* SPDX-License-Identifier: Apache-2.0
 * Keeps a manifest from mixing two instants of a stack. Pure.
 *
 * A group is the volumes of one stack, or of one service without a stack, whose last scheduled snapshot was taken by
 * the same job. They are uploaded one by one. Each backup is staged until the whole group has one from that job, and
 * manifests name the previous backups until then. A volume's first backup is never staged, because it is better than
 * none. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_GROUPS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_GROUPS_H

#include "scheduler/state/backups/backups.h"

bool volumes_share_backup_group(const struct state *state, const struct volume *a, const struct volume *b);
/* Returns a volume of the group that has no backup of the same instant as this volume's last upload, or NULL. */
const struct volume *backup_group_missing(const struct state *state, const struct volume *volume);

/* Only for the files of the pure core. */
void backup_group_settle(struct state *state, const struct volume *volume); /* releases the group if it is complete */
void backup_groups_settle(struct state *state); /* likewise all, because a missing volume may have left its group */
void staged_backups_drop(struct state *state);

#endif
