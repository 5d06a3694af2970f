/* SPDX-License-Identifier: Apache-2.0
 * Begins and ends restore jobs, and holds their volumes and services in between (invariant restores_are_whole). */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/points/recovery_end.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/apply/volumes/apply_written_files.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/timeline.h"

/* ---- the beginning ---- */

/* A new volume gets its record at once, so that a service waits for it instead of creating an empty one. */
void restore_items_add(struct apply *a, struct volume_job *job, const struct data_plan *plan) {
    for (const struct data_item *planned = plan->items; planned < plan->items + plan->count; planned++) {
        const struct point *point = planned->point;
        struct volume *volume = planned->volume ? volume_change(a->state, planned->volume)
                                                : volume_add(a, point->role, planned->name, planned->home);
        CHECK(!volume->restore_job && volume->phase == VOLUME_KEPT);
        struct volume_job_item *item = volume_job_item_add(a->state, job, volume);
        item->point = point->id;
        item->wall_ms = point->wall_ms;
        item->bytes = point->bytes;
        item->creates = !planned->volume;
        item->inherits = restored_point_backup(a->state, point, volume);
        if (item->creates && !strcmp(planned->name, point->name)) text_set(&item->writers, point->writers);
        if (item->creates && point_is_backup(point) && !strcmp(planned->name, point->name))
            volume->restored_from = point->id;
        volume->restore_job = job->number;
        if (item->creates) volume->held = true;
        /* No new copy starts on a drained machine, so the service can get this data only elsewhere. */
        if (item->creates && job->to && state_config(a->state)->level >= SKIPPED_DATA_LEVEL)
            volume->follows_drain = planned->home->drained;
    }
    volume_job_tell(a, job);
}

enum outcome_code apply_volume_restore(struct apply *a, const Conclave__Log__VolumeRestore *c) {
    struct data_plan plan;
    if (!c->job) return apply_refuse(a, "The job ID must not be 0");
    if (state_volume_job_by_id(a->state, c->job)) return OUTCOME_NO_CHANGE;
    if (!data_plan_of_restore(a->state, c, &plan)) return data_obstacle_refuse(a, &plan.obstacle);
    const struct data_item *item = &plan.items[0];
    struct volume_job *job = volume_job_add(a, c->job, item->point->role, POINT_CAUSE(RESTORE), VOLUME_JOB_PREPARING);
    job->evicts = c->evict;
    if (!c->new_name) text_set(&job->stack, item->volume ? volume_stack_name(item->volume) : item->point->stack);
    restore_items_add(a, job, &plan);
    return OUTCOME_OK;
}

struct volume_job *rollback_job_begin(struct apply *a, const struct stack_record *stack,
                                      const Conclave__Log__StackRollback *c, const struct data_plan *plan,
                                      uint64_t ticket) {
    struct volume_job *job = volume_job_add(a, c->job, stack->role, POINT_CAUSE(RESTORE),
                                            plan->waits ? VOLUME_JOB_WAITING : VOLUME_JOB_PREPARING);
    text_set(&job->stack, stack->name);
    job->ticket = ticket;
    job->to = c->to;
    job->latest = c->latest;
    job->force = c->force;
    job->keep_secrets = c->keep_secrets;
    job->with_data = c->with_data;
    job->evicts = c->evict;
    if (plan->waits) bytes_set(&job->skipped_machines, c->skipped_machines.data, c->skipped_machines.len);
    job->from = stack_latest(stack)->ordinal;
    if (!plan->waits) restore_items_add(a, job, plan);
    return job;
}

/* ---- services ---- */

static bool mounts_restored_volume(const struct state *state, const struct volume_job *job,
                                   const struct restore_plan *plan, const struct version *version) {
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const char *name = version->policy.mounts[i].name;
        if (data_plan_covers(state, &plan->data, job->role, name)) return true;
        for (uint32_t k = 0; k < job->item_count; k++)
            if (!strcmp(volume_job_item(state, job, k)->name, name)) return true;
    }
    return false;
}

/* A release that is being undone must not touch the restored data, even over the network: it might migrate it again. */
static bool must_hold(const struct state *state, const struct volume_job *job, const struct restore_plan *plan,
                      const struct restore_item *item, const struct service *service) {
    if (service->held_by) return false;
    if (item->action == RESTORE_KEEP) return item->stops;
    if (item->action == RESTORE_CREATE) return true;
    if (job->with_data && (item->action != RESTORE_UNCHANGED || service->phase != SERVICE_STEADY)) return true;
    return mounts_restored_volume(state, job, plan, state_version(state, service->version));
}

/* The time of a hold does not count toward an update's deadline, and earlier failures were those of other data. */
static void slot_resume(struct state *state, const struct slot *found, bool data_changed) {
    if (state_service(state, found->service)->job) return;
    struct slot *slot = slot_change(state, found->number);
    if (slot->replace_ms) slot->replace_ms = slot_time(state->cluster_ms);
    if (data_changed && !slot->task && (slot->result == SLOT_OPEN || slot->result == SLOT_FAILED)) {
        slot->result = SLOT_OPEN;
        slot->not_before_ms = slot->failures = 0;
    }
    slot_changed(state, slot);
}

static void service_switch(struct apply *a, const struct service *service) {
    if (service->job || service->stopped) return;
    /* A target whose own migration had failed never replaced the running version, and cannot do so now. */
    if (order_wait(a->state, state_version(a->state, service->version)).state > ORDER_PENDING) return;
    if (service->previous) service_phase_set(a, service_change(a->state, service->number), SERVICE_ROLLING_BACK);
    for (const struct slot *at = NULL; (at = service_slot_after(service, at));) {
        if (at->task || at->old_task || !at->replace_ms) continue;
        struct slot *slot = slot_change(a->state, at->number);
        slot->replace_ms = 0;
        slot_changed(a->state, slot);
    }
    idle_slots_retarget(a, service);
}

static void service_stop(struct apply *a, const struct service *service) {
    Conclave__Log__ServiceStop stop = CONCLAVE__LOG__SERVICE_STOP__INIT;
    stop.name = service->name;
    if (!service->stopped) (void)apply_service_stop(a, &stop);
}

void rollback_services_hold(struct apply *a, const struct volume_job *job, const struct restore_plan *plan) {
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        const struct service *service = state_service_by_name(a->state, item->name);
        if (!service) continue;
        if (must_hold(a->state, job, plan, item, service))
            service_change(a->state, service->number)->held_by = job->number;
        if (item->stops && job->revision) service_stop(a, service);
        if (service->held_by == job->number && job->revision) service_switch(a, service);
    }
}

/* If a rollback fails after it has switched the versions, its services must not start on empty or mixed data. So
 * they are stopped, unless the rollback was undone. */
static void services_release(struct apply *a, const struct volume_job *job, bool failed, bool undone) {
    for (const struct service *s = NULL; job->to && (s = state_service_next(a->state, s ? s->number : 0));) {
        if (s->held_by != job->number) continue;
        struct service *service = service_change(a->state, s->number);
        service->held_by = 0;
        service->released_index = a->index;
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));)
            slot_resume(a->state, slot, !failed);
        if (undone)
            service_switch(a, s);
        else if (failed && job->revision)
            service_stop(a, s);
    }
}

/* ---- the end ---- */

/* Dormant claims lead each slot back to its own volume. */
static void claims_restore(struct state *state, const struct volume_job *job, const struct volume *volume,
                           const char *writers) {
    struct point_writer writer;
    while (point_writer_next(&writers, &writer)) {
        const struct service claimant = {.name = writer.service, .source = job->stack};
        if (!state_claim(state, volume->role, volume->name, writer.service, writer.index))
            claim_set(state, volume, &claimant, writer.index, 0);
    }
}

static void writers_resume(struct state *state, const struct volume *volume, bool data_changed) {
    struct bits slots = {0}; /* claims are not ordered */
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (claim->slot) (void)bits_add(&slots, claim->slot);
    for (uint64_t number = 0; (number = bits_next(&slots, number));)
        slot_resume(state, state_slot(state, number), data_changed);
    bits_clear(&slots);
}

static void volume_release(struct apply *a, const struct volume_job *job, const struct volume_job_item *item,
                           bool failed) {
    const struct volume *found = state_volume(a->state, item->volume);
    bool unused = item->creates && !found->found && !volume_persistent(found) && !volume_replicated(found);
    /* A reused image stays in the trash until its side is promoted, which requires a later epoch. */
    bool is_unpromoted = item->creates && found->primary_image && found->epoch == found->chosen && !job->stale;
    if (failed && is_unpromoted) timeline_add_replicated_removal(a->state, found->mark, 0);
    if (failed && (unused || is_unpromoted)) {
        claims_drop(a->state, found);
        volume_drop(a->state, found);
        return;
    }
    struct volume *volume = volume_change(a->state, found);
    if (volume->held) writers_resume(a->state, volume, !failed);
    /* A local directory and a reused image are installed atomically. Under restored masters, only the agent knows how
     * far it got. */
    bool reuses_image = item->creates && state_keeps_replica_images(a->state);
    if (failed && job->committed && !job->stale && volume_on_device(volume) && !reuses_image) volume->incomplete = true;
    if (!failed) volume->incomplete = false;
    if (!failed) volume->primary_image = 0;
    if (!failed && item->inherits) {
        volume->inherited_backup = item->inherits;
        volume->inherited_at = a->state->point_last;
    }
    volume->held = volume->incomplete;
    volume->restore_job = 0;
    if (!item->creates || !volume_current(volume) || volume_persistent(volume)) return;
    if (!failed) volume->made = VOLUME_MARKED;
    claims_restore(a->state, job, volume, item->writers);
    written_files_follow(a, volume);
}

/* Returns whether the rollback was undone. */
static bool revision_follow(struct apply *a, const struct volume_job *job, const char *error) {
    const struct stack_record *stack = job->revision ? state_stack(a->state, job->role, job->stack) : NULL;
    const struct revision *own = stack ? stack_revision(stack, job->revision) : NULL;
    char failure[REVISION_FAILURE_MAX + 1];
    if (!own || own->restored != job->to) return false; /* The number may belong to a new history. */
    if (job->with_data) {
        struct revision *revision = revision_change(a->state, own);
        revision->data_restored = !error;
        revision->point_count = ticket_point_count(a->state, stack, job->ticket);
    }
    const struct revision *latest = stack_latest(stack);
    if (!error || !revision_in_progress(latest)) return false;
    revision_end(a, latest, REVISION_FAILED);
    bool undone = own == latest && rollback_undo(a, job);
    (void)snprintf(failure, sizeof failure, "the data was not restored, so the %s: %.430s",
                   undone ? "rollback was undone" : "services are stopped", job->detail);
    text_set(&revision_change(a->state, latest)->failure, failure);
    stack_settle(a, stack);
    return undone;
}

void restore_end(struct apply *a, struct volume_job *job, const char *error) {
    volume_job_tell(a, job);
    volume_job_phase_set(a, job, error ? VOLUME_JOB_FAILED : VOLUME_JOB_DONE);
    if (error) text_set(&job->detail, error);
    recovery_end(a, job, error != NULL);
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        if (item->replaced && !state_point(a->state, item->replaced))
            volume_job_item_change(a->state, job, i)->replaced = 0;
        volume_release(a, job, item, error != NULL);
    }
    bool undone = revision_follow(a, job, error);
    services_release(a, job, error != NULL, undone);
}
