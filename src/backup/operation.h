/* SPDX-License-Identifier: Apache-2.0
 * Runs one backup operation to its end; proto/conclave/backup.proto describes each. This blocks for as long as restic
 * runs, so masters and agents use worker.h instead. */
#ifndef CONCLAVE_BACKUP_OPERATION_H
#define CONCLAVE_BACKUP_OPERATION_H

#include "backup/monitor.h"
#include "base/err.h"
#include "conclave/backup.pb-c.h"
#include "wire/arena.h"

#define BACKUP_ARENA_BYTES (1u << 30) /* an arena limit that fits any result */

/* Always fills `result`, which points into the arena. On failure, `err` (which may be NULL) repeats result->error.
 * `monitor` may be NULL. No restic process is left when this returns, or when the calling thread dies. */
int backup_execute(const Conclave__Backup__Request *request, const struct backup_monitor *monitor, struct arena *arena,
                   Conclave__Backup__Result *result, struct err *err);

/* Marks the result as failed. It borrows `error`, and reduces it to printable ASCII, which any message can carry. */
void backup_result_fail(Conclave__Backup__Result *result, Conclave__Backup__Failure failure, char *error);

#endif
