/* SPDX-License-Identifier: Apache-2.0
 * What is backed up, what is late, and why. Pure. The leader's policy and everything that users see share these
 * functions, so that they cannot disagree. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_STATUS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_STATUS_H

#include "scheduler/state/backups/backups.h"

#define CLUSTER_BACKUP_INTERVAL_MS UINT64_C(3600000)

enum backup_progress { BACKUP_RUN_DONE, BACKUP_RUN_PENDING, BACKUP_RUN_FAILED };

struct volume_backup_status {
    bool is_protected;          /* there is a target, and the volume has data that is backed up to it */
    const struct point *backup; /* volume_published_backup; may be NULL */
    bool is_late;               /* by more than one period of its schedule; never in a rehearsal */
    bool is_uploading;
    enum backup_progress progress;    /* in the active run; DONE without one */
    char error[BACKUP_ERROR_MAX + 1]; /* what prevents a backup, or why the last attempt failed; "": nothing */
};

void volume_backup_status(const struct state *state, const struct volume *volume, uint64_t wall_ms,
                          struct volume_backup_status *ret);
/* Two parts of that status: `is_protected`, and the `progress` and `error` of such a volume. */
bool volume_is_backed_up(const struct state *state, const struct volume *volume);
bool volume_is_uploading(const struct state *state, const struct volume *volume);
enum backup_progress volume_backup_progress(const struct state *state, const struct volume *volume,
                                            char ret_error[BACKUP_ERROR_MAX + 1]);
/* Returns the backup that a manifest of this state names for the volume, or NULL. */
const struct point *volume_manifest_backup(const struct state *state, const struct volume *volume);

/* Unused images need one too, because the state learns only after some seconds that a deployment uses one. */
bool image_needs_backup(const struct state *state, const struct image *image);
uint64_t cluster_backup_due_ms(const struct backup_target *target, uint64_t wall_ms); /* wall time */
/* Whether the hourly backup of the masters' state is more than one period late. */
bool cluster_backup_is_late(const struct state *state, uint64_t wall_ms);

bool volume_job_reads_backups(const struct state *state, const struct volume_job *job);
/* Whether a restore is reading the repository of this role or, for NULL, of any role. */
bool backups_are_in_use(const struct state *state, const char *role);
/* Whether an agent may be pruning the role's repository, so that restores must wait. */
bool backups_are_in_maintenance(const struct state *state, const char *role);
/* Whether the state is known to have every backup that a manifest names, so that all others may be deleted. */
bool backups_are_reconciled(const struct state *state);

#endif
