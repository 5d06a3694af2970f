/* SPDX-License-Identifier: Apache-2.0
 * Deletes a repository of an earlier recovery key, for which the cluster has no password. See DISCARD in
 * proto/conclave/backup.proto. */
#ifndef CONCLAVE_BACKUP_DISCARD_H
#define CONCLAVE_BACKUP_DISCARD_H

#include "backup/restic.h"

int repository_discard(struct restic *r, Conclave__Backup__Result *result);

#endif
