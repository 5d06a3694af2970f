/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/backups/backup_alarms.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/alarm_quota.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/backups/restore_tests.h"
#include "scheduler/state/volumes/replicas.h"

#define ROLE_FLAG_BYTES  (STATE_ID_MAX + 16)
#define GROWTH_MS        (UINT64_C(7) * 24 * 3600 * 1000)
#define GROWTH_MIN_SHARE 20 /* Every volume is expected to grow by this part of its size. */
#define ADVICE_BYTES     (BACKUP_ERROR_MAX + 64)

/* A stored error has both the cause and the remedy, and is too long for an alarm's text. */
static const char *advice(const char *error, char ret[ADVICE_BYTES]) {
    if (!*error) return "run conclave backup run, which reports the cause";
    (void)snprintf(ret, ADVICE_BYTES, "%.*s; to retry now, run conclave backup run", BACKUP_ERROR_MAX, error);
    return ret;
}

static void cluster_state_check(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    const struct backup_repository *repository = state_backup_repository(state, CLUSTER_REPOSITORY);
    const char *error = repository ? repository->error : "";
    char next[ADVICE_BYTES];
    if (*error)
        alarms_add(ret, ALARM_BACKUP_FAILED, 0, advice(error, next), "the last backup of the cluster state has failed");
    if (cluster_backup_is_late(state, wall_ms))
        alarms_add(ret, ALARM_BACKUP_LATE, 0, advice(error, next),
                   "the hourly backup of the cluster state is more than an hour late");
}

static void repositories_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    char next[ADVICE_BYTES];
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));) {
        if (!*r->maintenance_error || !alarm_quota_take(&quota, r->role)) continue;
        alarms_add(ret, ALARM_BACKUP_CHECK_FAILED, 0, advice(r->maintenance_error, next),
                   "pruning or checking the backups of %s%.80s has failed", *r->role ? "role " : "the cluster state",
                   r->role);
        alarms_last_about(ret, r->number);
    }
}

static void damage_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));) {
        if (!r->damaged || !alarm_quota_take(&quota, r->role)) continue;
        alarms_add(ret, ALARM_BACKUP_DAMAGED, 0,
                   "check the storage, and run conclave backup run; when that succeeds, run conclave backup setup to "
                   "clear this alarm",
                   "the target has lost or damaged backups of role %.80s", r->role);
        alarms_last_about(ret, r->number);
    }
}

/* A failed snapshot and an absent machine have their own alarms, so they count here only once the backup is late. */
static void volumes_check(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    struct alarm_quota failed = {0}, late = {0};
    char next[ADVICE_BYTES];
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        struct volume_backup_status status;
        volume_backup_status(state, v, wall_ms, &status);
        if (!status.is_protected) continue;
        if (*v->backup_error && alarm_quota_take(&failed, v->role)) {
            alarms_add(ret, ALARM_VOLUME_BACKUP_FAILED, 0, advice(v->backup_error, next),
                       "the last backup of volume %.80s on %.64s has failed", v->name, volume_machine(state, v));
            alarms_last_about(ret, v->number);
        }
        if (status.is_late && alarm_quota_take(&late, v->role)) {
            alarms_add(ret, ALARM_VOLUME_BACKUP_LATE, 0, advice(status.error, next),
                       "the backup of volume %.80s on %.64s is more than one period late", v->name,
                       volume_machine(state, v));
            alarms_last_about(ret, v->number);
        }
    }
}

static void images_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    char next[ADVICE_BYTES];
    for (const struct image *image = NULL; (image = state_image_next(state, image ? image->number : 0));) {
        if (!*image->backup_error || !image_needs_backup(state, image)) continue;
        if (!alarm_quota_take(&quota, image->role)) continue;
        alarms_add(ret, ALARM_IMAGE_BACKUP_FAILED, 0, advice(image->backup_error, next),
                   "the backup of image %.160s has failed", image->name);
        alarms_last_about(ret, image->number);
    }
}

static void tests_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    char next[ADVICE_BYTES];
    for (struct restore_test test = {0}; restore_test_next(state, &test);) {
        if (!*test.error || !alarm_quota_take(&quota, test.role)) continue;
        /* The error is a user's text, which must not read as the cluster's own advice. */
        (void)snprintf(next, sizeof next, "repeat the test after a fix; its user reported: %.*s", BACKUP_ERROR_MAX,
                       test.error);
        alarms_add(ret, ALARM_BACKUP_TEST_FAILED, 0, next, "the last restore test of stack %.80s has failed",
                   test.stack);
        alarms_last_about(ret, test.record);
    }
}

void backup_alarms(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    const struct backup_target *target = state_backup_target(state);
    if (!target || state_is_rehearsal(state)) return;
    const char *suspension = backups_suspension(state);
    if (suspension) {
        alarms_add(ret, ALARM_BACKUP_SUSPENDED, 0, suspension, "the cluster is not writing backups");
        return;
    }
    cluster_state_check(state, wall_ms, ret);
    repositories_check(state, ret);
    damage_check(state, ret);
    volumes_check(state, wall_ms, ret);
    images_check(state, ret);
    tests_check(state, ret);
}

/* The warning ends when the volume has regained its size, or a user has pinned or released the backup. */
static const struct volume *shrunk_volume(const struct state *state, const struct point *point) {
    const struct volume *volume = backup_is_held(state, point) && !point->pinned ? point_volume(state, point) : NULL;
    const struct point *latest = volume ? volume_backup(state, volume) : NULL;
    return latest && backup_has_shrunk(point, latest) ? volume : NULL;
}

static void role_flag_write(const char *role, char ret[ROLE_FLAG_BYTES]) {
    (void)snprintf(ret, ROLE_FLAG_BYTES, strcmp(role, "*") ? " --role %s" : "%.0s", role);
}

static void holds_check(const struct state *state, backup_role_filter *is_wanted, const void *ctx, struct alarms *ret) {
    struct alarm_quota quota = {0};
    char next[sizeof ret->items->next], role[ROLE_FLAG_BYTES];
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));) {
        const struct volume *volume = shrunk_volume(state, p);
        if (!volume || (is_wanted && !is_wanted(ctx, p->role)) || !alarm_quota_take(&quota, p->role)) continue;
        role_flag_write(p->role, role);
        (void)snprintf(next, sizeof next,
                       "if it has lost data, run conclave volume restore %.200s --from " POINT_ID_FORMAT
                       "%.200s; otherwise, run conclave backup unpin %.200s " POINT_ID_FORMAT "%.200s",
                       p->name, p->id, role, p->name, p->id, role);
        alarms_add(ret, ALARM_VOLUME_SHRANK, 0, next,
                   "volume %.80s has shrunk from %" PRIu64 " to %" PRIu64 " KB, so its backup " POINT_ID_FORMAT
                   " is held",
                   p->name, p->bytes >> 10, volume_backup(state, volume)->bytes >> 10, p->id);
        alarms_last_about(ret, volume->number);
    }
}

static void uploads_check(const struct state *state, backup_role_filter *is_wanted, const void *ctx,
                          struct alarms *ret) {
    char next[sizeof ret->items->next], role[ROLE_FLAG_BYTES];
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));) {
        const struct volume *volume = *r->slowness ? state_volume(state, r->subject) : NULL;
        if (!volume || !volume_is_uploading(state, volume) || (is_wanted && !is_wanted(ctx, r->role))) continue;
        role_flag_write(r->role, role);
        (void)snprintf(next, sizeof next,
                       "the role's other backups wait for it; move that file to a volume with x-backup: false, and run "
                       "conclave backup cancel %.200s%.200s",
                       volume->name, role);
        alarms_add(ret, ALARM_VOLUME_BACKUP_SLOW, 0, next, "the upload of volume %.50s is slow: %.140s", volume->name,
                   r->slowness);
        alarms_last_about(ret, volume->number);
    }
}

void backup_warnings(const struct state *state, backup_role_filter *is_wanted, const void *ctx, struct alarms *ret) {
    if (!state_backup_target(state)) return;
    holds_check(state, is_wanted, ctx, ret);
    uploads_check(state, is_wanted, ctx, ret);
}

/* A volume is expected to grow as much as in the week before its latest backup. */
static uint64_t expected_growth(const struct state *state, const struct volume *v) {
    const struct point *latest = volume_backup(state, v);
    uint64_t smallest = v->bytes;
    for (const struct point *p = NULL; latest && (p = backup_of_mark_after(state, v->mark, p));)
        if (time_add(p->wall_ms, GROWTH_MS) >= latest->wall_ms) smallest = MIN(smallest, p->bytes);
    return MAX(v->bytes - smallest, v->bytes / GROWTH_MIN_SHARE);
}

/* The growth of a local volume counts twice: it takes free space, and enlarges the copy. */
void backup_space_warnings(const struct state *state, snapshot_space_fn *space_of, void *ctx, struct alarms *ret) {
    struct alarm_quota quota = {0};
    if (backups_suspension(state)) return;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        const uint64_t space = v->bytes && volume_is_backed_up(state, v) ? space_of(ctx, v) : UINT64_MAX;
        if (space / 3 >= v->bytes || *v->snapshot_error) continue; /* A failure has its own alarm. */
        const uint64_t growth = expected_growth(state, v) * (volume_replicated(v) ? 1 : 2);
        if (v->bytes + growth <= space || !alarm_quota_take(&quota, v->role)) continue;
        alarms_add(ret, ALARM_VOLUME_BACKUP_SPACE, 0,
                   "free disk space or enlarge the disk, or move the volume with conclave volume move",
                   "backups of volume %.60s may soon fail: their temporary copy needs %" PRIu64
                   " MB, and %.40s has %" PRIu64 " MB for it",
                   v->name, v->bytes >> 20, volume_machine(state, v), space >> 20);
        alarms_last_about(ret, v->number);
    }
}
