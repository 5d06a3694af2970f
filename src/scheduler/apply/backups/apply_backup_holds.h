/* SPDX-License-Identifier: Apache-2.0
 * Holds, pins and releases backups (state/backups/backup_holds.h). */
#ifndef CONCLAVE_SCHEDULER_APPLY_BACKUPS_APPLY_BACKUP_HOLDS_H
#define CONCLAVE_SCHEDULER_APPLY_BACKUPS_APPLY_BACKUP_HOLDS_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/backups/backup_holds.h"

/* Holds `previous`, which may be NULL, if the volume's new backup is much smaller. */
void shrunk_backup_hold(struct state *state, const struct volume *volume, const struct point *previous,
                        const struct point *backup);
/* Sends new orders to the agents that may know a snapshot as a spare of this backup, which is about to be lost. */
void spares_withdraw(struct apply *a, const struct point *backup);
/* Likewise for all backups. Call it before their records are dropped. */
void all_spares_withdraw(struct apply *a);
/* Pins or holds a backup as a manifest says. Returns whether that has changed anything. */
bool backup_pin_adopt(struct state *state, const Conclave__Log__BackupInventory__Pin *pin);

#endif
