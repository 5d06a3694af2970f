/* SPDX-License-Identifier: Apache-2.0
 * Selects the cluster backups to keep. */
#ifndef CONCLAVE_BACKUP_RETENTION_H
#define CONCLAVE_BACKUP_RETENTION_H

#include <stddef.h>

#include "conclave/backup.pb-c.h"

#define RETENTION_COUNT_MAX 200 /* for each rule */

/* Puts the latest backup first. The order is that of the log, so a wrong clock cannot make an old backup the latest. */
void backup_entries_sort(Conclave__Backup__Entry **entries, size_t count);

/* Moves the entries to keep to the front, in order, and returns their number. The entries must be sorted.
 *
 * Each rule keeps the latest backup of its most recent periods that have one, so nothing expires while backups fail.
 * A period next to a gap or a jump of the clock is kept in addition. So is the oldest backup, until the weekly and
 * monthly rules have used all their periods.
 *
 * The last backup before a cluster restore is kept as long as the daily backups around it, because the restore may
 * have used an earlier one. */
size_t backup_retention_select(const Conclave__Backup__Retention *retention, Conclave__Backup__Entry **entries,
                               size_t count);

#endif
