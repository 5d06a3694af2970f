/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/volume_job_plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/volumes/replicas.h"

#define PUBLISH_MS       1000  /* between two PROGRESS steps */
#define STANDBY_STALL_MS 60000 /* a secondary without progress is no longer awaited */

typedef Conclave__PointLink__Progress Progress;

struct review {
    const struct volume_job_scene *scene;
    const struct state *state;
    const struct volume_job *job;
    const struct volume_job_timer *timer;
    struct volume_job_plan *plan;
    uint32_t reused_count;
    bool failed, waits, disconnected;
};

Conclave__PointLink__RestoreOrder__Step restore_step_of(const struct volume_job *job) {
    if (job->phase == VOLUME_JOB_INSTALLING) return RESTORE_STEP(INSTALL);
    return job->phase == VOLUME_JOB_SETTING_ASIDE ? RESTORE_STEP(SET_ASIDE) : RESTORE_STEP(PREPARE);
}

/* The first failure is reported, or else the first reason to wait. */
static void hinder(struct review *r, bool fails, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void hinder(struct review *r, bool fails, const char *fmt, ...) {
    va_list ap;
    r->waits = true;
    if (r->failed || (!fails && *r->plan->detail)) return;
    r->failed = fails;
    va_start(ap, fmt);
    (void)vsnprintf(r->plan->detail, sizeof r->plan->detail, fmt, ap);
    va_end(ap);
}

static bool is_connected(const struct review *r, const struct agent *agent) {
    return agent && r->scene->reporter_of(r->scene->ctx, agent).connected;
}

/* Whether a new job would create the item's volume on another machine, which has the restore point too. */
static bool has_other_source(const struct review *r, const struct volume_job_item *item, const struct agent *absent) {
    const struct point *point = state_point(r->state, item->point);
    if (!item->creates || r->job->committed || !point || point_is_backup(point)) return false;
    return point_agent(r->state, point) != absent || point_is_mirrored(r->state, point);
}

/* `item` is the one that is restored on that machine, or NULL. */
static bool agent_require(struct review *r, const struct agent *agent, const char *machine,
                          const struct volume_job_item *item) {
    if (is_connected(r, agent)) return true;
    bool overdue = r->scene->now_ms >= r->timer->connected_ms + VOLUME_JOB_ABSENCE_MS;
    bool fails = overdue && (!r->job->committed || !agent || agent_given_up(agent));
    const struct volume *volume = item ? state_volume(r->state, item->volume) : NULL;
    r->disconnected = true;
    if (agent && agent->capabilities && !agent_keeps_points(agent))
        hinder(r, fails, "the agent on %.64s does not support restore points: upgrade it", machine);
    else if (item && fails && has_other_source(r, item, agent))
        hinder(r, fails, "machine %.64s is not responding: repeat the command, because another machine has the data",
               machine);
    else if (volume && !volume_replicated(volume) && volume_backup(r->state, volume))
        hinder(r, fails,
               "machine %.64s is not responding: start its agent, or if it is lost, run conclave backup restore "
               "--missing",
               machine);
    else
        hinder(r, fails, "machine %.64s is not responding: start its agent", machine);
    return false;
}

/* `wanted` has the fields that the agent echoes from a restore order, and is NULL for a snapshot. */
static const Progress *progress_find(const struct review *r, const struct agent *agent, const Progress *wanted) {
    const Conclave__PointLink__Report *report = r->scene->reporter_of(r->scene->ctx, agent).report;
    for (size_t i = 0; report && i < report->n_jobs; i++) {
        const Progress *p = report->jobs[i];
        if (p->job != r->job->id) continue;
        if (!wanted || (p->item == wanted->item && p->step == wanted->step && p->epoch == wanted->epoch)) return p;
    }
    return NULL;
}

static void progress_review(struct review *r, const Progress *p, const struct volume *v) {
    r->waits |= !p || p->state != JOB_PROGRESS(DONE);
    if (!p) return;
    r->plan->step.copied_bytes += p->copied_bytes;
    bool fails = p->state == JOB_PROGRESS(FAILED) && !r->job->committed;
    if (fails && !r->failed) r->plan->step.failure = p->failure;
    if (!fails && (p->state == JOB_PROGRESS(DONE) || !p->error || !*p->error)) return;
    hinder(r, fails, "on %.64s: %.400s", v->machine, p->error ? p->error : "unknown error");
}

/* ---- snapshots ---- */

static bool is_first_of_machine(const struct review *r, uint32_t i) {
    for (uint32_t k = 0; k < i; k++) {
        const struct volume_job_item *other = volume_job_item(r->state, r->job, k);
        if (snapshot_item_is_open(other) && uuid_same(other->home, volume_job_item(r->state, r->job, i)->home))
            return false;
    }
    return true;
}

/* The volumes of one machine share an instant, so they fail together. Other machines continue. */
static const uint8_t *snapshot_review(struct review *r) {
    r->waits = true; /* apply completes the job when it records the points */
    for (uint32_t i = 0; i < r->job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(r->state, r->job, i);
        if (!snapshot_item_is_open(item)) continue;
        const char *fault = volume_job_item_fault(r->state, r->job, item);
        const struct agent *agent = state_agent_by_uuid(r->state, item->home);
        if (fault) {
            hinder(r, true, "%.100s: %s; try again", item->name, fault);
        } else if (is_first_of_machine(r, i) && agent_require(r, agent, item->machine, NULL)) {
            const Progress *p = progress_find(r, agent, NULL);
            progress_review(r, p, state_volume(r->state, item->volume));
            if (p && p->state == JOB_PROGRESS(DONE))
                hinder(r, true,
                       "on %.64s: the snapshot was deleted before it was recorded; free disk space, and try again",
                       item->machine);
        }
        if (r->failed) return item->home;
    }
    return NULL;
}

/* ---- restores ---- */

static void source_review(struct review *r, const struct volume_job_item *item) {
    const struct point *point = state_point(r->state, item->point);
    if (point && point_is_usable(point)) {
        if (!point_is_backup(point))
            (void)agent_require(r, point_agent(r->state, point), point->machine, NULL);
        else if (backups_are_in_maintenance(r->state, point->role))
            hinder(r, false, "waiting for the maintenance of the backup repository to stop");
        return;
    }
    hinder(r, true, "restore point " POINT_ID_FORMAT " %s: see conclave volume history for others", item->point,
           point && point->damaged ? "is damaged" : "no longer exists");
}

/* The secondary stages the data if it can, so that it could finish the restore without the source. */
static void standby_review(struct review *r, const struct volume *v, const Progress *wanted) {
    const struct agent *secondary = v->secondary_current ? volume_secondary(r->state, v) : NULL;
    if (!is_connected(r, secondary)) return;
    const Progress *p = progress_find(r, secondary, wanted);
    if (p) r->plan->step.copied_bytes += p->copied_bytes;
    if (!p || p->state == JOB_PROGRESS(RUNNING))
        r->waits |= r->scene->now_ms < r->timer->progress_ms + STANDBY_STALL_MS;
}

static void item_review(struct review *r, uint32_t i) {
    const struct volume_job_item *item = volume_job_item(r->state, r->job, i);
    const char *fault = volume_job_item_fault(r->state, r->job, item);
    if (fault) {
        hinder(r, true, "%.100s: %s", item->name, fault);
        return;
    }
    const struct volume *v = state_volume(r->state, item->volume);
    const struct agent *agent = volume_agent(r->state, v);
    const Progress wanted = {.item = i, .step = restore_step_of(r->job), .epoch = volume_job_epoch(v)};
    r->plan->epochs[i] = wanted.epoch;
    if (agent_require(r, agent, v->machine, item)) {
        const Progress *p = progress_find(r, agent, &wanted);
        progress_review(r, p, v);
        if (p && p->reuses_image && r->job->phase == VOLUME_JOB_SETTING_ASIDE &&
            restore_may_reuse_image(r->state, item))
            r->plan->reused_images[r->reused_count++] = i;
    }
    if (!r->job->committed) source_review(r, item);
    if (r->job->phase == VOLUME_JOB_PREPARING) standby_review(r, v, &wanted);
    if (r->job->phase < VOLUME_JOB_SETTING_ASIDE && state_point(r->state, volume_job_point_id(r->job, i, v->home)))
        hinder(r, true, "the masters were rolled back, and this restore has already run");
    /* Tasks must not be released while the state still says that the directory is missing. */
    if (r->job->committed && !volume_replicated(v) && v->found != FOUND(KEPT)) r->waits = true;
}

static void trash_review(struct review *r) {
    struct data_plan data;
    rollback_trash_plan(r->state, r->job, &data);
    if (data.obstacle.code) hinder(r, strcmp(data.obstacle.code, "pending") != 0, "%s", data.obstacle.text);
    if (data.waits) hinder(r, false, "waiting for the removed volumes to reach the trash");
}

static void restore_review(struct review *r) {
    if (r->job->stale)
        hinder(r, true, "the masters were restored from a backup: check the data, and restore it again if necessary");
    if (r->job->phase == VOLUME_JOB_WAITING) trash_review(r);
    for (uint32_t i = 0; i < r->job->item_count && !r->failed; i++)
        item_review(r, i);
    const struct task *task = r->job->phase >= VOLUME_JOB_STOPPING ? volume_job_awaited_task(r->state, r->job) : NULL;
    if (task) hinder(r, false, "waiting for %.200s to exit", task->id);
}

/* ---- the step ---- */

static void stall_review(struct review *r) {
    char reason[VOLUME_JOB_DETAIL_MAX + 1];
    uint64_t limit_ms = r->job->phase >= VOLUME_JOB_STOPPING ? VOLUME_JOB_HELD_STALL_MS : VOLUME_JOB_STALL_MS;
    if (r->job->committed || !r->waits || r->scene->now_ms < r->timer->progress_ms + limit_ms) return;
    memcpy(reason, r->plan->detail, sizeof reason);
    hinder(r, true, "no progress for %" PRIu64 " minutes: %s", limit_ms / 60000,
           *reason ? reason : "check the agent's log");
}

/* `home` limits the failure of a snapshot to one machine, unless it is NULL. */
static void failure_plan(const struct review *r, const uint8_t *home) {
    Conclave__Log__VolumeJobStep *step = &r->plan->step;
    step->what = VOLUME_JOB_STEP(FAIL);
    step->has_failure = step->failure != 0;
    step->items = r->plan->items;
    for (uint32_t i = 0; i < r->job->item_count && !volume_job_restores(r->job); i++)
        if (!home || uuid_same(home, volume_job_item(r->state, r->job, i)->home)) step->items[step->n_items++] = i;
}

bool volume_job_plan(const struct volume_job_scene *scene, const struct volume_job *job, struct volume_job_timer *timer,
                     struct volume_job_plan *ret) {
    struct review r = {.scene = scene, .state = scene->state, .job = job, .timer = timer, .plan = ret};
    Conclave__Log__VolumeJobStep *step = &ret->step;
    const uint64_t now_ms = scene->now_ms;
    const uint8_t *failed_home = NULL;
    memset(ret, 0, sizeof *ret);
    conclave__log__volume_job_step__init(step);
    step->job = job->id;
    step->phase = job->phase;
    if (timer->phase != job->phase) *timer = (struct volume_job_timer){job->phase, 0, now_ms, now_ms, now_ms};
    if (volume_job_restores(job))
        restore_review(&r);
    else
        failed_home = snapshot_review(&r);
    if (!r.disconnected) timer->connected_ms = now_ms;
    if (step->copied_bytes && step->copied_bytes != timer->copied_bytes) {
        timer->copied_bytes = step->copied_bytes;
        timer->progress_ms = now_ms;
    }
    stall_review(&r);
    if (*ret->detail) step->detail = ret->detail;
    if (r.failed) {
        failure_plan(&r, failed_home);
    } else if (!r.waits) {
        step->what = VOLUME_JOB_STEP(ADVANCE);
        step->epochs = ret->epochs;
        step->n_epochs = job->item_count;
        step->reused_images = ret->reused_images;
        step->n_reused_images = r.reused_count;
    } else {
        bool is_news = step->copied_bytes != job->copied_bytes || strcmp(ret->detail, job->detail) != 0;
        if (!is_news || now_ms < timer->published_ms + PUBLISH_MS) return false;
        timer->published_ms = now_ms;
        step->what = VOLUME_JOB_STEP(PROGRESS);
        step->has_copied_bytes = true;
    }
    return true;
}
