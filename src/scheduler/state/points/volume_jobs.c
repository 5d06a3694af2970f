/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/volume_jobs.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/service_history.h"

const char *volume_job_phase_name(const struct volume_job *job) {
    static const char *const names[] = {"capturing",     "waiting",    "preparing", "stopping",
                                        "setting-aside", "installing", "done",      "failed"};
    return names[job->phase - VOLUME_JOB_CAPTURING];
}

/* ---- lookups ---- */

const struct volume_job *state_volume_job(const struct state *state, uint64_t number) {
    return slab_get(&state->volume_jobs, number);
}

const struct volume_job *state_volume_job_next(const struct state *state, uint64_t number) {
    return slab_next(&state->volume_jobs, number + 1, &number);
}

static const struct volume_job *job_after(const struct state *state, const struct volume_job *job) {
    return state_volume_job_next(state, job ? job->number : 0);
}

const struct volume_job *state_volume_job_by_id(const struct state *state, uint64_t id) {
    for (const struct volume_job *job = NULL; (job = job_after(state, job));)
        if (job->id == id) return job;
    return NULL;
}

const struct volume_job *active_volume_job_after(const struct state *state, const struct volume_job *job) {
    while (state->volume_jobs_active && (job = job_after(state, job)))
        if (volume_job_is_active(job)) return job;
    return NULL;
}

const struct volume_job *stack_restore_job(const struct state *state, const char *role, const char *stack) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));)
        if (volume_job_restores(job) && !strcmp(job->stack, stack) && !strcmp(job->role, role)) return job;
    return NULL;
}

const struct volume_job_item *volume_job_item(const struct state *state, const struct volume_job *job, uint32_t i) {
    return i < job->item_count ? slab_get(&state->volume_job_items, job->first_item + i) : NULL;
}

const struct volume_job *volume_snapshot_job(const struct state *state, const struct volume *volume) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        if (volume_job_restores(job) || strcmp(job->role, volume->role) != 0) continue;
        for (uint32_t i = 0; i < job->item_count; i++)
            if (volume_job_item(state, job, i)->volume == volume->number) return job;
    }
    return NULL;
}

bool point_is_in_use(const struct state *state, const struct point *point) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        if (!volume_job_restores(job) || strcmp(job->role, point->role) != 0) continue;
        if (point->job == job->id) return true;
        if (job->phase == VOLUME_JOB_WAITING && point->kind == POINT_KIND(TRASH) && !strcmp(point->stack, job->stack))
            return true;
        for (uint32_t i = 0; i < job->item_count; i++)
            if (volume_job_item(state, job, i)->point == point->id) return true;
    }
    return false;
}

uint64_t volume_job_point_id(const struct volume_job *job, uint32_t i, const uint8_t home[16]) {
    uint8_t seed[32];
    store_u64(seed, job->id);
    store_u64(seed + 8, i);
    memcpy(seed + 16, home, 16);
    return hash64_of(seed, sizeof seed) % POINT_ID_MAX + 1;
}

uint64_t volume_job_epoch(const struct volume *volume) {
    return volume_replicated(volume) ? volume->epoch : 0;
}

const char *volume_job_item_fault(const struct state *state, const struct volume_job *job,
                                  const struct volume_job_item *item) {
    const struct volume *v = state_volume(state, item->volume);
    if (job->stale) return "the masters were restored from a backup";
    if (!v || v->phase == VOLUME_REMOVING) return "the volume was removed";
    if (v->phase > VOLUME_MOVING || !uuid_same(v->mark, item->mark)) return "the volume was moved or replaced";
    const unsigned blockers =
        volume_blockers(v, volume_job_restores(job) ? VOLUME_TO_RUNNING_RESTORE : VOLUME_TO_RUNNING_SNAPSHOT);
    if (blockers & ACTIVITY(CONVERTING)) return "the volume is being converted";
    if (blockers & ACTIVITY(UNCONFIRMED)) return "the masters were rolled back";
    if (volume_job_restores(job)) return volume_persistent(v) ? "a framework has taken over the volume" : NULL;
    if (!uuid_same(v->home, item->home)) return "the volume has failed over";
    return blockers ? "the volume is being restored" : NULL;
}

/* ---- holds ---- */

const struct task *volume_job_awaited_task(const struct state *state, const struct volume_job *job) {
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume *volume = state_volume(state, volume_job_item(state, job, i)->volume);
        const struct task *task = volume ? volume_task_after(state, volume, NULL) : NULL;
        if (task) return task;
    }
    for (const struct service *s = NULL; job->to && (s = state_service_next(state, s ? s->number : 0));)
        for (const struct slot *slot = NULL; s->held_by == job->number && (slot = service_slot_after(s, slot));)
            if (slot->task || slot->old_task) return state_task(state, slot->task ? slot->task : slot->old_task);
    return NULL;
}

static const struct volume *task_held_volume(const struct state *state, uint64_t number, uint64_t version_number) {
    const struct task *task = state->volume_jobs_active ? state_task(state, number) : NULL;
    const struct agent *agent = task ? state_agent(state, task->agent) : NULL;
    if (!agent) return NULL;
    const struct version *version = state_version(state, version_number);
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const struct volume *v =
            state_volume_at(state, version_role(state, version), version->policy.mounts[i].name, agent->uuid);
        if (v && v->held) return v;
    }
    return NULL;
}

const struct volume *slot_held_volume(const struct state *state, const struct slot *slot) {
    if (slot->task || slot->old_task) {
        const struct volume *volume = task_held_volume(state, slot->task, slot->version);
        return volume ? volume : task_held_volume(state, slot->old_task, slot->old_version);
    }
    const struct service *service = state_service(state, slot->service);
    const struct policy *policy = &state_version(state, service->version)->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct claim *claim = state_claim(state, service_role(state, service), policy->mounts[i].name,
                                                service->name, claim_index(service, slot));
        if (claim && state_volume(state, claim->volume)->held) return state_volume(state, claim->volume);
    }
    return NULL;
}

bool slot_is_held(const struct state *state, const struct slot *slot) {
    return state->volume_job_last && (state_service(state, slot->service)->held_by || slot_held_volume(state, slot));
}

/* ---- changes ---- */

static void result_evict(struct state *state) {
    const struct volume_job *oldest = NULL;
    for (const struct volume_job *job = NULL; (job = job_after(state, job));) {
        if (volume_job_is_active(job)) continue;
        if (!oldest || job->cause == POINT_CAUSE(SCHEDULE) || job->ended_wall_ms < oldest->ended_wall_ms) oldest = job;
        if (job->cause == POINT_CAUSE(SCHEDULE)) break;
    }
    if (!oldest) return;
    for (uint32_t i = 0; i < oldest->item_count; i++)
        record_drop(state, RECORD_VOLUME_JOB_ITEM, oldest->first_item + i);
    record_drop(state, RECORD_VOLUME_JOB, oldest->number);
}

struct volume_job *volume_job_add(struct apply *a, uint64_t id, const char *role, uint32_t cause,
                                  enum volume_job_phase phase) {
    if (slab_count(&a->state->volume_jobs) >= VOLUME_JOBS_MAX) result_evict(a->state);
    struct volume_job *job = record_put(a->state, RECORD_VOLUME_JOB, ++a->state->volume_job_last);
    job->id = id;
    job->cause = cause;
    job->phase = phase;
    job->created_wall_ms = a->wall_ms;
    text_set(&job->role, role);
    text_set(&job->user, command_user(a->outcome->command->message));
    a->state->volume_jobs_active++;
    return job;
}

struct volume_job *volume_job_change(struct state *state, const struct volume_job *found) {
    struct volume_job *job = slab_get(&state->volume_jobs, found->number);
    if (!job->tally.touched) job->phase_before = job->phase;
    return tally_touch(state, RECORD_VOLUME_JOB, job->number);
}

void volume_job_phase_set(struct apply *a, struct volume_job *job, enum volume_job_phase phase) {
    CHECK(volume_job_is_active(job) && phase > job->phase);
    job->phase = phase;
    job->copied_bytes = 0;
    text_set(&job->detail, "");
    if (volume_job_is_active(job)) return;
    job->ended_wall_ms = a->wall_ms;
    a->state->volume_jobs_active--;
}

struct volume_job_item *volume_job_item_add(struct state *state, struct volume_job *job, const struct volume *volume) {
    struct volume_job_item *item = record_put(state, RECORD_VOLUME_JOB_ITEM, ++state->volume_job_item_last);
    if (job->item_count == 0) job->first_item = item->number;
    CHECK(item->number == job->first_item + job->item_count);
    job->item_count++;
    item->job = job->number;
    item->volume = volume->number;
    text_set(&item->name, volume->name);
    text_set(&item->machine, volume->machine);
    memcpy(item->mark, volume->mark, sizeof item->mark);
    memcpy(item->home, volume->home, sizeof item->home);
    return item;
}

struct volume_job_item *volume_job_item_change(struct state *state, const struct volume_job *job, uint32_t i) {
    CHECK(i < job->item_count);
    return tally_touch(state, RECORD_VOLUME_JOB_ITEM, job->first_item + i);
}

void volume_jobs_begin_incarnation(struct state *state) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));)
        volume_job_change(state, job)->stale = true;
}

/* ---- invariants ---- */

static const char *job_fault(const struct state *state, const struct volume_job *job) {
    bool active = volume_job_is_active(job);
    if (!job->id || job->phase < VOLUME_JOB_CAPTURING || job->phase > VOLUME_JOB_FAILED ||
        job->item_count > VOLUME_JOB_ITEMS_MAX ||
        (active && volume_job_restores(job) == (job->phase == VOLUME_JOB_CAPTURING)) ||
        (job->phase == VOLUME_JOB_WAITING && job->item_count))
        return "a volume job is malformed";
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(state, job, i);
        if (!item || item->job != job->number) return "an item of a volume job is missing";
        if (!active || !volume_job_restores(job)) continue;
        const struct volume *v = state_volume(state, item->volume);
        if (!v || v->restore_job != job->number) return "a restore has lost its volume";
        if (job->phase >= VOLUME_JOB_STOPPING && !v->held) return "a restore does not hold its volume";
    }
    return NULL;
}

static bool is_active_restore(const struct state *state, uint64_t number) {
    const struct volume_job *job = state_volume_job(state, number);
    return job && volume_job_is_active(job) && volume_job_restores(job);
}

static const char *holds_fault(const struct state *state) {
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (v->restore_job ? !is_active_restore(state, v->restore_job) : v->held != v->incomplete)
            return "a volume is held without a restore";
        if (v->restore_job && v->phase == VOLUME_MOVING) return "a volume is moved during its restore";
    }
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (s->held_by && !is_active_restore(state, s->held_by)) return "a service is held without a restore";
    return NULL;
}

const char *volume_jobs_fault(const struct state *state) {
    uint64_t active = 0, items = 0;
    if (slab_count(&state->volume_jobs) > (state_keeps_points(state) ? VOLUME_JOBS_MAX : 0))
        return "there are too many volume jobs";
    for (const struct volume_job *job = NULL; (job = job_after(state, job));) {
        const char *fault = job_fault(state, job);
        if (fault) return fault;
        active += volume_job_is_active(job);
        items += job->item_count;
    }
    if (active != state->volume_jobs_active || active > VOLUME_JOBS_ACTIVE_MAX ||
        items != slab_count(&state->volume_job_items))
        return "the counts of volume jobs are wrong";
    return holds_fault(state);
}
