/* SPDX-License-Identifier: Apache-2.0
 * What a key rotation shares with the commands that set the backup target. */
#ifndef CONCLAVE_SCHEDULER_APPLY_BACKUPS_APPLY_BACKUP_TARGET_H
#define CONCLAVE_SCHEDULER_APPLY_BACKUPS_APPLY_BACKUP_TARGET_H

#include "scheduler/apply/apply.h"

#define BACKUP_GENERATION_MAX 16 /* bytes */

/* Applies the command, whichever key has sealed it. A refusal changes nothing. With `rotates`, the current
 * backups become earlier ones. */
enum outcome_code backup_target_store(struct apply *a, const Conclave__Log__BackupTargetSet *c, bool rotates);

#endif
