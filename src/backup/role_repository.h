/* SPDX-License-Identifier: Apache-2.0
 * The operations on a role's repository, which stores its volumes and images. See proto/conclave/backup.proto. */
#ifndef CONCLAVE_BACKUP_ROLE_REPOSITORY_H
#define CONCLAVE_BACKUP_ROLE_REPOSITORY_H

#include "backup/restic.h"

int role_repository_upload(struct restic *r, Conclave__Backup__Result *result);
int role_repository_download(struct restic *r, Conclave__Backup__Result *result);
int role_repository_maintain(struct restic *r, Conclave__Backup__Result *result);

#endif
