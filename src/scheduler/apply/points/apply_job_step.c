/* SPDX-License-Identifier: Apache-2.0
 * Moves volume jobs through their phases. The leader reports what agents have done, and apply checks the rest. */
#include <string.h>

#include "conclave/point_link.pb-c.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/apply/volumes/apply_written_files.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/volumes/volume_change.h"

static enum outcome_code waiting_end(struct apply *a, const struct volume_job *found) {
    struct data_plan plan;
    rollback_trash_plan(a->state, found, &plan);
    if (plan.waits || plan.obstacle.code) return OUTCOME_NO_CHANGE;
    struct volume_job *job = volume_job_change(a->state, found);
    volume_job_phase_set(a, job, VOLUME_JOB_PREPARING);
    restore_items_add(a, job, &plan);
    return OUTCOME_OK;
}

/* What a primary did before a failover says nothing about the new primary. */
static bool may_advance(const struct state *state, const struct volume_job *job,
                        const Conclave__Log__VolumeJobStep *c) {
    if (!volume_job_restores(job) || job->stale || c->n_epochs != job->item_count) return false;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(state, job, i);
        if (volume_job_item_fault(state, job, item) ||
            volume_job_epoch(state_volume(state, item->volume)) != c->epochs[i])
            return false;
    }
    return job->phase < VOLUME_JOB_STOPPING || !volume_job_awaited_task(state, job);
}

static void items_advance(struct apply *a, const struct volume_job *job) {
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        const struct volume *volume = state_volume(a->state, item->volume);
        if (!volume->held) volume_change(a->state, volume)->held = true;
        /* Services that mount the volume as an unwritten file become its users, so that they are stopped too. */
        if (item->creates && job->phase == VOLUME_JOB_STOPPING) written_files_follow(a, volume);
        if (job->committed)
            volume_job_item_change(a->state, job, i)->replaced = volume_job_point_id(job, i, volume->home);
    }
    volume_job_tell(a, job);
}

/* An item that cannot reuse its image after all is staged and installed as a local volume. */
static void images_reuse(struct apply *a, const struct volume_job *job, const Conclave__Log__VolumeJobStep *c) {
    for (size_t i = 0; i < c->n_reused_images; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, c->reused_images[i]);
        if (item && restore_may_reuse_image(a->state, item))
            replication_resume(a, state_volume(a->state, item->volume), state_point(a->state, item->point));
    }
}

/* A rollback switches its versions at the point of no return, while its services are held. Nothing that happens later
 * can therefore leave the old data with the new release. */
static void restore_advance(struct apply *a, struct volume_job *job, const Conclave__Log__VolumeJobStep *c) {
    const enum volume_job_phase next = job->phase + 1;
    bool commits = next == VOLUME_JOB_INSTALLING, switches = job->with_data || (job->to && !job->revision);
    if (next == VOLUME_JOB_DONE) {
        restore_end(a, job, NULL);
    } else if (switches && rollback_continue(a, job, commits) != OUTCOME_OK) {
        restore_end(a, job, a->outcome->reason);
        *a->outcome->reason = '\0';
    } else {
        volume_job_phase_set(a, job, next);
        job->committed = commits;
        if (commits) images_reuse(a, job, c);
        items_advance(a, job);
    }
}

enum outcome_code apply_volume_job_step(struct apply *a, const Conclave__Log__VolumeJobStep *c) {
    const struct volume_job *found = state_volume_job_by_id(a->state, c->job);
    const char *detail = c->detail ? c->detail : "";
    if (strlen(detail) > VOLUME_JOB_DETAIL_MAX || c->n_items > VOLUME_JOB_ITEMS_MAX ||
        c->n_reused_images > VOLUME_JOB_ITEMS_MAX || (c->what == VOLUME_JOB_STEP(FAIL) && !*detail))
        return apply_refuse(a, "The step of a volume job is malformed");
    if (!found || !volume_job_is_active(found) || found->phase != c->phase) return OUTCOME_NO_CHANGE;
    if (c->what == VOLUME_JOB_STEP(ADVANCE)) {
        if (!may_advance(a->state, found, c)) return OUTCOME_NO_CHANGE;
        if (found->phase == VOLUME_JOB_WAITING) return waiting_end(a, found);
        restore_advance(a, volume_job_change(a->state, found), c);
        return OUTCOME_OK;
    }
    struct volume_job *job = volume_job_change(a->state, found);
    if (c->what != VOLUME_JOB_STEP(FAIL)) {
        job->copied_bytes = c->copied_bytes;
        text_set(&job->detail, detail);
        return OUTCOME_OK;
    }
    if (!job->failure) job->failure = c->failure;
    if (c->failure == CONCLAVE__POINT_LINK__PROGRESS__FAILURE__DAMAGED && volume_job_reads_backups(a->state, job)) {
        const struct point *backup = state_point(a->state, volume_job_item(a->state, job, 0)->point);
        if (!backup->earlier) backup_damage_note(a->state, backup->role);
    }
    if (volume_job_restores(job)) {
        restore_end(a, job, detail);
        return OUTCOME_OK;
    }
    for (size_t i = 0; i < c->n_items; i++)
        snapshot_item_fail(a, job, c->items[i], detail);
    volume_job_tell(a, job);
    return OUTCOME_OK;
}

enum outcome_code apply_volume_job_cancel(struct apply *a, const Conclave__Log__VolumeJobCancel *c) {
    const struct volume_job *found = state_volume_job_by_id(a->state, c->job);
    if (!found || !volume_job_is_active(found)) return OUTCOME_NO_CHANGE;
    if (found->committed && !c->force)
        return apply_refuse(
            a, "The restore is already replacing the data: wait, or add --force and then restore the volume again");
    struct volume_job *job = volume_job_change(a->state, found);
    if (volume_job_restores(job)) {
        restore_end(a, job, "the restore was cancelled");
        return OUTCOME_OK;
    }
    for (uint32_t i = 0; i < job->item_count; i++)
        snapshot_item_fail(a, job, i, "the snapshot was cancelled");
    volume_job_tell(a, job);
    return OUTCOME_OK;
}
