/* SPDX-License-Identifier: Apache-2.0
 * Snapshot jobs. An item succeeds when its agent reports the point, so a finished job never names a missing one. */
#include <string.h>

#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/wall_time.h"

enum outcome_code data_obstacle_refuse(struct apply *a, const struct data_obstacle *obstacle) {
    (void)apply_refuse(a, "%s", obstacle->text);
    return strcmp(obstacle->code, "not_found") ? OUTCOME_REFUSED : OUTCOME_NOT_FOUND;
}

void volume_job_tell(struct apply *a, const struct volume_job *job) {
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        const struct volume *volume = state_volume(a->state, item->volume);
        const struct point *point = state_point(a->state, item->point);
        const struct agent *source = point ? point_agent(a->state, point) : NULL;
        if (source) effect_agent(a, EFFECT_VOLUMES_CHANGED, source);
        if (volume) volume_tell(a, volume);
    }
}

static void job_settle(struct apply *a, struct volume_job *job) {
    const char *error = NULL;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        if (snapshot_item_is_open(item)) return;
        if (!error && !item->done) error = item->error;
    }
    volume_job_phase_set(a, job, error ? VOLUME_JOB_FAILED : VOLUME_JOB_DONE);
    if (error) text_set(&job->detail, error);
}

/* A scheduled snapshot replaces any earlier one that still awaits its upload. */
static void upload_queue(struct volume *volume, const struct volume_job *job, const struct volume_job_item *item) {
    if (!item->done) {
        volume->failed_run = volume->snapshot_run;
        return;
    }
    volume->upload_point = item->point;
    volume->upload_job = job->id;
    volume->upload_run = volume->snapshot_run;
    volume->backup_retry_ms = 0;
}

/* Keeps the item's result with its volume, for the alarm and for retries. */
static void result_record(struct state *state, const struct volume_job *job, const struct volume_job_item *item) {
    const struct volume *found = state_volume(state, item->volume);
    if (!found || job->cause == POINT_CAUSE(EXPORT)) return;
    if (job->cause == POINT_CAUSE(SCHEDULE) && state_backup_target(state))
        upload_queue(volume_change(state, found), job, item);
    if (item->done ? !*found->snapshot_error : !volume_protection(state, found)) return;
    struct volume *volume = volume_change(state, found);
    text_set(&volume->snapshot_error, item->error);
    if (item->done)
        volume->snapshot_failures = 0;
    else if (job->cause == POINT_CAUSE(SCHEDULE))
        volume->snapshot_failures++;
}

void snapshot_item_fail(struct apply *a, struct volume_job *job, uint32_t i, const char *error) {
    if (i >= job->item_count || !snapshot_item_is_open(volume_job_item(a->state, job, i))) return;
    struct volume_job_item *item = volume_job_item_change(a->state, job, i);
    text_set(&item->error, error);
    result_record(a->state, job, item);
    job_settle(a, job);
}

/* The volume itself may have been created while the clock was ahead, so from level 6 its agent's age counts too. */
static bool clock_is_behind(const struct state *state, const struct volume *volume, uint64_t wall_ms) {
    const struct agent *agent = state_keeps_mirrors(state) ? volume_agent(state, volume) : NULL;
    return wall_ms <= volume->created_wall_ms && (!agent || wall_ms <= agent->registered_wall_ms);
}

/* A point that was dated by a clock that was ahead would remain the newest, and so the default of a restore, until that
 * date. Its data is older than that of the fresh point. */
void point_dates_correct(struct apply *a, const struct volume *volume, const struct point *fresh) {
    if (!volume) return;
    const bool is_behind = clock_is_behind(a->state, volume, fresh->wall_ms);
    for (const struct point *p = NULL; (p = point_of_name_after(a->state, fresh->role, fresh->name, p));) {
        if (p->wall_ms <= fresh->wall_ms || !wall_is_in_future(p->wall_ms, a->wall_ms)) continue;
        if (!uuid_same(p->mark, fresh->mark) && (!state_keeps_mirrors(a->state) || point_is_backup(p))) continue;
        if (!is_behind)
            point_change(a->state, p)->wall_ms = fresh->wall_ms - 1;
        else if (fresh->kind == POINT_KIND(TRASH))
            point_change(a->state, fresh)->wall_ms = time_add(p->wall_ms, 1);
    }
}

void snapshot_found(struct apply *a, const struct point *point) {
    const struct volume_job *job = state_volume_job_by_id(a->state, point->job);
    for (uint32_t i = 0; job && job->phase == VOLUME_JOB_CAPTURING && i < job->item_count; i++) {
        const struct volume_job_item *found = volume_job_item(a->state, job, i);
        if (found->point != point->id || !snapshot_item_is_open(found) || !uuid_same(found->home, point->home))
            continue;
        struct volume_job_item *item = volume_job_item_change(a->state, job, i);
        item->done = true;
        item->wall_ms = point->wall_ms;
        item->bytes = point->bytes;
        point_dates_correct(a, state_volume(a->state, item->volume), point);
        result_record(a->state, job, item);
        job_settle(a, volume_job_change(a->state, job));
    }
}

static uint64_t pause_limit_ms(const struct state *state, const Conclave__Log__VolumeSnapshot *c) {
    uint64_t lowest_ms = 0;
    if (c->max_pause_ms) return c->max_pause_ms;
    for (size_t i = 0; i < c->n_volumes; i++) {
        const struct protection *p = volume_protection(state, state_volume(state, c->volumes[i]));
        if (p && p->max_pause_ms && (!lowest_ms || p->max_pause_ms < lowest_ms)) lowest_ms = p->max_pause_ms;
    }
    return lowest_ms ? lowest_ms : SNAPSHOT_PAUSE_DEFAULT_MS;
}

/* Nobody would see the refusal of a scheduled snapshot, so its obstacles become failures, which raise an alarm. */
static void scheduled_items_check(struct apply *a, struct volume_job *job) {
    const struct volume *volumes[VOLUME_JOB_ITEMS_MAX];
    const uint32_t count = job->item_count;
    struct data_obstacle space = {0};
    for (uint32_t i = 0; i < count; i++)
        volumes[i] = state_volume(a->state, volume_job_item(a->state, job, i)->volume);
    if (count) (void)snapshot_space_check(a->state, volumes, count, job->cause, &space);
    for (uint32_t i = 0; i < count; i++) {
        struct data_obstacle obstacle = space;
        struct volume *volume = volume_change(a->state, volumes[i]);
        volume->scheduled_wall_ms = a->wall_ms;
        volume->snapshot_run = a->state->backup_run_last;
        if (obstacle.code || !snapshot_volume_check(a->state, volumes[i], &obstacle))
            snapshot_item_fail(a, job, i, obstacle.text);
    }
}

enum outcome_code apply_volume_snapshot(struct apply *a, const Conclave__Log__VolumeSnapshot *c) {
    struct data_obstacle obstacle = {0};
    bool scheduled = c->cause == POINT_CAUSE(SCHEDULE);
    if (!c->job) return apply_refuse(a, "The job ID must not be 0");
    if (state_volume_job_by_id(a->state, c->job)) return OUTCOME_NO_CHANGE;
    if (scheduled ? !snapshot_command_check(a->state, c, &obstacle) : !snapshot_check(a->state, c, &obstacle))
        return data_obstacle_refuse(a, &obstacle);
    struct volume_job *job =
        volume_job_add(a, c->job, state_volume(a->state, c->volumes[0])->role, c->cause, VOLUME_JOB_CAPTURING);
    job->max_pause_ms = pause_limit_ms(a->state, c);
    job->ticket = c->ticket;
    if (c->stack) text_set(&job->stack, c->stack);
    for (uint32_t i = 0; i < c->n_volumes; i++) {
        struct volume_job_item *item = volume_job_item_add(a->state, job, state_volume(a->state, c->volumes[i]));
        item->point = volume_job_point_id(job, i, item->home);
    }
    if (scheduled) scheduled_items_check(a, job);
    volume_job_tell(a, job);
    return OUTCOME_OK;
}
