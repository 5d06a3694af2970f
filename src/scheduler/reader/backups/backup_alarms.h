/* SPDX-License-Identifier: Apache-2.0
 * Alarms for backups that have failed, are late or are suspended. A cluster without a target has none. */
#ifndef CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ALARMS_H
#define CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ALARMS_H

#include "base/alarms.h"
#include "scheduler/state/state.h"

void backup_alarms(const struct state *state, uint64_t wall_ms, struct alarms *ret);

typedef bool backup_role_filter(const void *ctx, const char *role);
/* Adds the warnings that are no failure of a backup. Without a filter, it adds those of all roles. */
void backup_warnings(const struct state *state, backup_role_filter *is_wanted, const void *ctx, struct alarms *ret);

#endif
