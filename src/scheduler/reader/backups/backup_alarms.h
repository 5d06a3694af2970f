/* SPDX-License-Identifier: Apache-2.0
 * Alarms for backups that have failed, are late or are suspended. A cluster without a target has none. */
#ifndef CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ALARMS_H
#define CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ALARMS_H

#include "base/alarms.h"
#include "scheduler/state/state.h"

void backup_alarms(const struct state *state, uint64_t wall_ms, struct alarms *ret);

#endif
