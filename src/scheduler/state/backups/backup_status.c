/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backup_status.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/state/backups/backup_groups.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/wall_time.h"

/* ---- volumes ---- */

static void upload_check(const struct state *state, const struct volume *v, struct data_obstacle *ret) {
    const struct point *point = volume_upload_point(state, v);
    const char *limit = backup_limit_fault(state, v->role);
    if (limit)
        (void)data_obstacle_set(ret, "limit", "%s", limit);
    else if (point)
        (void)point_agent_check(point_agent(state, point), point->machine, ret);
    else
        (void)data_obstacle_set(ret, "no_snapshot",
                                "its snapshot was deleted or damaged before the upload: check the disk on %.64s, and "
                                "run conclave backup run",
                                v->machine);
}

bool volume_is_backed_up(const struct state *state, const struct volume *volume) {
    return state_backup_target(state) && volume_has_data(volume) && volume_protection(state, volume);
}

/* No manifest names a staged backup. If a newer snapshot has replaced the run's own halfway through the group, the run
 * therefore also waits for the uploads of that snapshot. */
static enum backup_progress staged_progress(const struct state *state, const struct volume *v, uint64_t run,
                                            char ret_error[BACKUP_ERROR_MAX + 1]) {
    const struct volume *awaited = v->upload_point ? v : backup_group_missing(state, v);
    struct data_obstacle obstacle = {0};
    if (!awaited || awaited->backup_run < run) return BACKUP_RUN_DONE; /* that volume decides the run's result */
    upload_check(state, awaited, &obstacle);
    bool is_blocked = obstacle.code && strcmp(obstacle.code, "pending") != 0;
    (void)snprintf(ret_error, BACKUP_ERROR_MAX + 1, "%s", is_blocked ? obstacle.text : awaited->backup_error);
    return *ret_error ? BACKUP_RUN_FAILED : BACKUP_RUN_PENDING;
}

enum backup_progress volume_backup_progress(const struct state *state, const struct volume *v,
                                            char ret_error[BACKUP_ERROR_MAX + 1]) {
    const struct backup_target *target = state_backup_target(state);
    const uint64_t run = backup_run_is_active(target) ? target->run : 0;
    const char *error = *v->snapshot_error ? v->snapshot_error : v->backup_error;
    struct data_obstacle obstacle = {0};
    if (v->upload_point && v->upload_run >= run)
        upload_check(state, v, &obstacle);
    else
        (void)snapshot_volume_check(state, v, &obstacle);
    bool is_blocked = obstacle.code && strcmp(obstacle.code, "pending") != 0;
    (void)snprintf(ret_error, BACKUP_ERROR_MAX + 1, "%s", is_blocked ? obstacle.text : error);
    if (v->backup_run >= run)
        return run && v->staged_backup ? staged_progress(state, v, run, ret_error) : BACKUP_RUN_DONE;
    return is_blocked || v->failed_run >= run ? BACKUP_RUN_FAILED : BACKUP_RUN_PENDING;
}

static bool volume_is_late(const struct state *state, const struct volume *v, const struct point *backup,
                           uint64_t wall_ms) {
    const struct protection *p = volume_protection(state, v);
    uint64_t since_ms = wall_latest(p->since_wall_ms, state_backup_target(state)->since_wall_ms, wall_ms);
    since_ms = wall_latest(since_ms, v->created_wall_ms, wall_ms);
    /* The agent dates a backup. If its clock is ahead, the leader's time of the last snapshot counts. */
    bool is_misdated = backup && wall_is_in_future(backup->wall_ms, wall_ms);
    if (is_misdated && !v->upload_point && !*v->snapshot_error)
        since_ms = wall_latest(since_ms, v->scheduled_wall_ms, wall_ms);
    if (backup) since_ms = wall_latest(since_ms, backup->wall_ms, wall_ms);
    return wall_ms > protection_next_ms(state, p, protection_next_ms(state, p, since_ms));
}

bool volume_is_uploading(const struct state *state, const struct volume *volume) {
    const struct backup_repository *r = state_backup_repository(state, volume->role);
    return r && r->lease && !r->revoked && r->work == BACKUP_WORK(UPLOAD_VOLUME) && r->subject == volume->number;
}

void volume_backup_status(const struct state *state, const struct volume *volume, uint64_t wall_ms,
                          struct volume_backup_status *ret) {
    *ret = (struct volume_backup_status){.backup = volume_published_backup(state, volume),
                                         .is_protected = volume_is_backed_up(state, volume)};
    if (!ret->is_protected || state_is_rehearsal(state)) return;
    ret->is_late = volume_is_late(state, volume, ret->backup, wall_ms);
    ret->is_uploading = volume_is_uploading(state, volume);
    ret->progress = volume_backup_progress(state, volume, ret->error);
    if (*ret->error || !ret->is_late) return;
    const struct volume *missing = volume->staged_backup ? backup_group_missing(state, volume) : NULL;
    if (missing) {
        (void)snprintf(ret->error, sizeof ret->error,
                       "it is waiting for the backup of volume %.200s, which was captured with it", missing->name);
        return;
    }
    const char *cause = backups_suspension(state);
    if (!cause) cause = state_backup_repository(state, CLUSTER_REPOSITORY)->error;
    (void)snprintf(ret->error, sizeof ret->error, "%s", cause);
}

const struct point *volume_manifest_backup(const struct state *state, const struct volume *volume) {
    return volume->restore_job || volume_protection(state, volume) ? volume_backup(state, volume) : NULL;
}

/* ---- images and the cluster ---- */

bool image_needs_backup(const struct state *state, const struct image *image) {
    const struct image_backup *backup = image_backup(state, image);
    return !backup || backup->upload < state_backup_repository(state, image->role)->intact_upload;
}

uint64_t cluster_backup_due_ms(const struct backup_target *target, uint64_t wall_ms) {
    if (wall_is_in_future(target->written_wall_ms, wall_ms)) return wall_ms;
    return time_add(wall_latest(target->written_wall_ms, target->since_wall_ms, wall_ms), CLUSTER_BACKUP_INTERVAL_MS);
}

bool cluster_backup_is_late(const struct state *state, uint64_t wall_ms) {
    const struct backup_target *target = state_backup_target(state);
    return target && !state_is_rehearsal(state) &&
           wall_ms > time_add(cluster_backup_due_ms(target, wall_ms), CLUSTER_BACKUP_INTERVAL_MS);
}

/* ---- pruning ---- */

/* A job restores either only backups or none. */
bool volume_job_reads_backups(const struct state *state, const struct volume_job *job) {
    const struct volume_job_item *first = volume_job_item(state, job, 0);
    const struct point *point = first ? state_point(state, first->point) : NULL;
    return volume_job_restores(job) && point && point_is_backup(point);
}

bool backups_are_in_use(const struct state *state, const char *role) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));)
        if ((!role || !strcmp(job->role, role)) && volume_job_reads_backups(state, job)) return true;
    return false;
}

bool backups_are_in_maintenance(const struct state *state, const char *role) {
    const struct backup_repository *r = state_backup_repository(state, role);
    return r && r->lease && r->work == BACKUP_WORK(MAINTAIN);
}

/* An earlier term proves nothing, because the masters may have been rolled back since then. */
bool backups_are_reconciled(const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    const struct backup_repository *cluster = state_backup_repository(state, CLUSTER_REPOSITORY);
    return target && target->reconciled && backup_target_is_claimed(target) && cluster->work == BACKUP_WORK(RETAIN) &&
           cluster->term == state_leader(state)->term;
}
