/* SPDX-License-Identifier: Apache-2.0
 * The operations on the cluster repository, which stores the masters' state, their keys and the manifests. See
 * proto/conclave/backup.proto. */
#ifndef CONCLAVE_BACKUP_CLUSTER_REPOSITORY_H
#define CONCLAVE_BACKUP_CLUSTER_REPOSITORY_H

#include "backup/restic.h"

int cluster_repository_probe(struct restic *r, Conclave__Backup__Result *result);
int cluster_repository_init(struct restic *r, Conclave__Backup__Result *result);
int cluster_repository_list(struct restic *r, Conclave__Backup__Result *result);
int cluster_repository_write(struct restic *r, Conclave__Backup__Result *result);
int cluster_repository_fetch(struct restic *r, Conclave__Backup__Result *result);
int cluster_repository_retain(struct restic *r, Conclave__Backup__Result *result);

#endif
