/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/points/point_alarms.h"

#include <stdio.h>

#include "base/alarm_quota.h"
#include "base/bits.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/points/evicted_points.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/trashed_replicas.h"

#define SNAPSHOT_LATE_MS (UINT64_C(6) * 3600 * 1000)
#define RESTORE_STUCK_MS (UINT64_C(5) * 60 * 1000)

static bool snapshot_is_late(const struct state *state, const struct volume *v, uint64_t wall_ms) {
    if (!volume_has_data(v) || !volume_protection(state, v)) return false;
    const struct volume_job *job = volume_snapshot_job(state, v);
    return wall_ms > time_add(job ? job->created_wall_ms : volume_snapshot_due_ms(state, v, wall_ms), SNAPSHOT_LATE_MS);
}

static void failure_alarm(const struct state *state, const struct volume *v, const char *error, struct alarms *ret) {
    char next[sizeof ret->items->next];
    (void)snprintf(next, sizeof next, "%.600s; then run conclave volume snapshot %.255s", error, v->name);
    alarms_add(ret, ALARM_VOLUME_SNAPSHOT_FAILED, 0, next, "the last snapshot of volume %.80s on %.64s has failed",
               v->name, volume_machine(state, v));
    alarms_last_about(ret, v->number);
}

static void volumes_check(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    struct alarm_quota failed = {0}, late = {0}, incomplete = {0};
    bool has_protections = state_protects_volumes(state);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!volume_current(v)) continue;
        if (v->incomplete && !v->restore_job && alarm_quota_take(&incomplete, v->role)) {
            alarms_add(ret, ALARM_VOLUME_RESTORE_STUCK, 0,
                       "choose a restore point from conclave volume history, and run conclave volume restore",
                       "volume %.80s cannot be used, because a restore ended while it was replacing the data", v->name);
            alarms_last_about(ret, v->number);
        }
        if (!has_protections) continue;
        const char *error = volume_snapshot_error(state, v);
        if (error && alarm_quota_take(&failed, v->role)) failure_alarm(state, v, error, ret);
        if (!error && snapshot_is_late(state, v, wall_ms) && alarm_quota_take(&late, v->role)) {
            alarms_add(ret, ALARM_VOLUME_SNAPSHOT_LATE, 0, "run conclave volume snapshot, which reports the cause",
                       "the scheduled snapshot of volume %.80s on %.64s is more than 6 hours late", v->name,
                       volume_machine(state, v));
            alarms_last_about(ret, v->number);
        }
    }
}

/* A large restore may take long, so only one that is waiting for something counts as stuck. */
static void restores_check(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    struct alarm_quota stuck = {0};
    char next[sizeof ret->items->next];
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        if (job->phase < VOLUME_JOB_STOPPING || !*job->detail || !job->item_count) continue;
        if (wall_ms < time_add(job->created_wall_ms, RESTORE_STUCK_MS) || !alarm_quota_take(&stuck, job->role))
            continue;
        const struct volume_job_item *item = volume_job_item(state, job, 0);
        (void)snprintf(next, sizeof next, "%.600s; resolve that, or run conclave volume restore %.255s --cancel",
                       job->detail, item->name);
        alarms_add(ret, ALARM_VOLUME_RESTORE_STUCK, 0, next,
                   "the restore of volume %.80s cannot continue, and its services are stopped", item->name);
        alarms_last_about(ret, item->volume);
    }
}

/* One warning stands for all points of a volume, which usually fail for the same reason. */
static void mirrors_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    struct bits reported = {0}, reported_trash = {0};
    char next[sizeof ret->items->next];
    for (const struct mirror *m = NULL; (m = state_mirror_next(state, m ? m->number : 0));) {
        if (m->phase != MIRROR_FETCHING || !*m->error) continue;
        const struct point *point = state_point(state, m->point);
        const struct volume *v = point_mirrored_volume(state, point);
        const struct point *trash = v ? NULL : point_mirrored_trash(state, point);
        const bool is_first = v ? bits_add(&reported, v->number) : trash && bits_add(&reported_trash, trash->number);
        if (!is_first || !alarm_quota_take(&quota, point->role)) continue;
        (void)snprintf(next, sizeof next, "%s; see conclave volume history %.255s", m->error, point->name);
        alarms_add(ret, ALARM_RESTORE_POINT_NOT_MIRRORED, 0, next,
                   "restore points of volume %.80s cannot be copied to %.64s, so one machine's loss would destroy them",
                   point->name, m->machine);
        alarms_last_about(ret, v ? v->number : trash->id);
    }
    bits_clear(&reported);
    bits_clear(&reported_trash);
}

static void evictions_check(const struct state *state, struct alarms *ret) {
    struct alarm_quota quota = {0};
    for (const struct evicted_point *e = NULL; (e = state_evicted_point_next(state, e ? e->number : 0));) {
        if (!evicted_point_is_reported(state, e) || !alarm_quota_take(&quota, e->role)) continue;
        alarms_add(ret, ALARM_RESTORE_POINT_EVICTED, 0,
                   "see what remains with conclave volume history, and add disk space or a machine that can take "
                   "restore points",
                   "%.50s ran out of disk space, and deleted the only copy of restore point " POINT_ID_FORMAT
                   " of volume %.60s in role %.30s",
                   e->machine, e->id, e->name, e->role);
        alarms_last_about(ret, e->number);
    }
}

void point_alarms(const struct state *state, uint64_t wall_ms, struct alarms *ret) {
    if (!state_keeps_points(state)) return;
    volumes_check(state, wall_ms, ret);
    restores_check(state, wall_ms, ret);
    mirrors_check(state, ret);
    evictions_check(state, ret);
}
