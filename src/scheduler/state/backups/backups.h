/* SPDX-License-Identifier: Apache-2.0
 * Off-site backups as records of the state. Pure. docs/internals/DESIGN-BACKUPS.md has the design.
 *
 *   target          the URL, the sealed key and credentials, and the settings; there is at most one
 *   repository      one restic repository, with the lease of its only writer
 *   point           of kind BACKUP: one uploaded snapshot of a volume
 *   image backup    one uploaded image
 *   cluster backup  one manifest, with the state and the keys */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUPS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUPS_H

#include "scheduler/state/backups/backup_records.h"
#include "scheduler/state/images.h"
#include "scheduler/state/points/points.h"

#define BACKUP_LEASE_MS          20000 /* a new leader waits for this, so it cannot grow without a new feature level */
#define BACKUP_ERROR_MAX         500
#define BACKUP_KEEP_PERIODS_MAX  200 /* for each retention count */
#define BACKUP_REPOSITORIES_MAX  2000
#define BACKUP_SNAPSHOTS_MAX     50000
#define REPOSITORY_SNAPSHOTS_MAX 25000 /* their IDs must fit in one frame */
#define BACKUP_INVENTORY_MAX     100   /* entries in one command */
#define CLUSTER_BACKUPS_MAX      1000
#define CLUSTER_REPOSITORY       "" /* in place of a role */

#define BACKUP_WORK(name)         CONCLAVE__LOG__BACKUP_BEGIN__WORK__##name
#define BACKUP_WORK_FAILURE(name) CONCLAVE__BACKUP__FAILURE__##name

bool state_is_rehearsal(const struct state *state);

/* Each returns NULL if there is none. Walks begin with NULL, and go from the oldest to the newest. */
const struct backup_target *state_backup_target(const struct state *state);
const struct backup_repository *state_backup_repository(const struct state *state, const char *role);
const struct backup_repository *backup_repository_after(const struct state *state, const struct backup_repository *r);
const struct cluster_backup *cluster_backup_after(const struct state *state, const struct cluster_backup *backup);
const struct image_backup *state_image_backup_next(const struct state *state, uint64_t number); /* 0 begins */
const struct image_backup *image_backup_find(const struct state *state, const char *role, const char *digest,
                                             const char *snapshot);

/* These return the newest undamaged backup, or NULL. The next manifest names it. */
const struct image_backup *image_backup(const struct state *state, const struct image *image);
const struct point *volume_backup(const struct state *state, const struct volume *volume);
/* The same for the volume that a point was taken from, which may be gone. */
const struct point *point_mark_backup(const struct state *state, const struct point *point);
/* Whether a clock that was ahead has dated the backup after a point with newer data. The backup of a volume that has
 * been replaced keeps such a date, because the retention depends on it. Only the order of the log shows the error. */
bool backup_is_misdated(const struct state *state, const struct point *backup, uint64_t wall_ms);
/* As volume_backup, but among the backups that precede a manifest. Only those survive the loss of the
 * masters. */
const struct point *volume_published_backup(const struct state *state, const struct volume *volume);
/* Returns the usable snapshot that awaits its upload, or NULL. */
const struct point *volume_upload_point(const struct state *state, const struct volume *volume);

/* Returns the point ID of a backup, which is the first 12 digits of its restic snapshot; or 0 if that is malformed. */
uint64_t backup_point_id(const char *snapshot);
bool image_backup_valid(const char *role, const char *digest, const char *snapshot);
/* Returns why the cluster does not write to a target now, with the remedy; or NULL. */
const char *backups_suspension(const struct state *state);
/* Returns why the state cannot record another backup of the role, with the remedy; or NULL. */
const char *backup_limit_fault(const struct state *state, const char *role);
/* Checks everything but the sealed secrets. ERR_INVALID, with a message for the user. */
int backup_settings_check(const Conclave__Log__BackupTargetSet *settings, struct err *err);

static inline bool backup_work_is_maintenance(uint32_t work) {
    return work == BACKUP_WORK(MAINTAIN) || work == BACKUP_WORK(RETAIN);
}
/* Whether these masters have written a manifest to the target. They delete nothing there before that. */
static inline bool backup_target_is_claimed(const struct backup_target *target) {
    return target->written_wall_ms && !target->unclaimed;
}

/* The incarnation that new backups are tagged with. The cluster with the highest one owns the target. */
uint32_t backups_incarnation(const struct state *state);

#define BACKUP_TAKEOVER_MS UINT64_C(7200000) /* twice the time between two manifests of the original cluster */

/* Whether the cluster that these masters were restored from may still be writing. Leases do not exclude its writers, so
 * their locks must stay, and no role's repository may be pruned. */
static inline bool backup_target_is_shared(const struct backup_target *target, uint64_t cluster_ms) {
    return target->unclaimed || cluster_ms < target->shared_until_ms;
}
static inline bool backup_run_is_active(const struct backup_target *target) {
    return target->run > target->finished_run;
}

#endif
