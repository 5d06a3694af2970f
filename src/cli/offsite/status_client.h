/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/offsite has the `conclave backup` commands. This header reads and summarizes the backup status. */
#ifndef CONCLAVE_CLI_OFFSITE_STATUS_CLIENT_H
#define CONCLAVE_CLI_OFFSITE_STATUS_CLIENT_H

#include "cli/service/client.h"
#include "cli/term/list.h"

#define BACKUP_ID_DIGITS 12 /* that tables and messages show */

typedef Conclave__BackupApi__Status BackupStatus;

/* Returns `rc`, or a clearer error if the cluster does not support backups. */
int backups_error_explain(struct service_client *c, int rc);
/* Reads the status without the list of volumes. */
int backup_summary_get(struct service_client *c, struct arena *arena, const BackupStatus **ret);

const char *backup_size_text(uint64_t bytes, char ret[32]); /* for a table's column */

/* Each returns one line about a cluster that has a target. The first requires status->target. */
const char *backup_state_summary(const BackupStatus *status, char ret[CELL_BYTES]);
const char *backup_volumes_summary(const BackupStatus *status, char ret[CELL_BYTES]);
const char *backup_test_summary(const BackupStatus *status, char ret[CELL_BYTES]);

#endif
