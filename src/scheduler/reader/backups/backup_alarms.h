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

struct volume;

/* Returns the bytes that a scheduled snapshot of the volume can take, or UINT64_MAX if unknown or not needed. */
typedef uint64_t snapshot_space_fn(void *ctx, const struct volume *volume);
/* Warns about the volumes whose backup will soon lack the space for its snapshot. */
void backup_space_warnings(const struct state *state, snapshot_space_fn *space_of, void *ctx, struct alarms *ret);

#endif
