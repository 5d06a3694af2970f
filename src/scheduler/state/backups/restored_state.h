/* SPDX-License-Identifier: Apache-2.0
 * Changes to a state that is being restored, before its first snapshot is written. Masters never call these. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_RESTORED_STATE_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_RESTORED_STATE_H

#include "conclave/backup.pb-c.h"
#include "scheduler/state/backups/backups.h"

/* Takes the URL and the sealed secrets from `location`, and keeps all backups. The state must have a target. */
void state_relocate_backup_target(struct state *state, const Conclave__Log__BackupTargetSet *location);
/* Marks the state as a rehearsal, and erases the addresses of all machines. The new cluster ID depends only on the old
 * one and the incarnation, so that every master derives the same. */
void state_begin_rehearsal(struct state *state, uint32_t incarnation);
/* Replaces the list of cluster backups. A state lacks its own backup and all later ones. The latest entry is first. */
void state_list_cluster_backups(struct state *state, Conclave__Backup__Entry *const *entries, size_t count);

#endif
