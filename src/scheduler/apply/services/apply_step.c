/* SPDX-License-Identifier: Apache-2.0
 * Takes the steps of the planner. service_steps.h says when each is due, and this file what it does. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/number.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/positions.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/services/sticky.h"
#include "wire/container_values.h"

static uint64_t now_of(const struct apply *a) {
    return slot_time(a->state->cluster_ms);
}

/* ---- a slot ---- */

/* Takes a copy out of discovery, and sets the time of its kill. Only a ready one has clients to wait for. */
static void copy_leave(const struct apply *a, uint64_t task, uint64_t version, bool gently, uint64_t *stop_ms) {
    if (!task) return;
    bool drains = gently && copy_ready(a->state, task, version);
    uint64_t at = time_add(now_of(a), drains ? version_drain_ms(a->state, state_version(a->state, version)) : 0);
    if (!*stop_ms || at < *stop_ms) *stop_ms = at;
}

static void copy_kill_if_due(struct apply *a, uint64_t number, uint64_t stop_ms) {
    struct task *task = slab_get(&a->state->tasks, number);
    if (!task || !stop_ms || stop_ms > now_of(a)) return;
    copy_give_up(a, number);
    if (!task->kill_wanted && !task_state_terminal(task->latest_state)) (void)apply_kill(a, task, STATE_GRACE_DEFAULT);
}

static void failures_forget(struct slot *slot) {
    slot->failures = 0;
    slot->not_before_ms = 0;
    slot->result = SLOT_OPEN;
    slot->recovering = slot->rested = false;
}

/* The slot's copy becomes the old one, and `task` takes its place. */
static void copies_exchange(struct slot *slot, uint64_t task, uint64_t version) {
    bool checked = task && slot->old_checked;
    slot->old_checked = slot->checked;
    slot->checked = checked;
    slot->old_task = slot->task;
    slot->old_version = slot->task ? slot->version : 0;
    slot->old_stop_ms = slot->stop_ms;
    slot->task = task;
    slot->version = version;
    slot->ready_ms = slot->stop_ms = slot->spent_ms = 0;
    slot->unhealthy = slot->switched = false;
    failures_forget(slot);
}

static void slot_finish(struct apply *a, struct slot *slot) {
    struct service *service = service_change(a->state, slot->service);
    slot->replace_ms = 0;
    if (slot->move_for) slot->failures = 0; /* they may be those of the other version: version_switch */
    if (slot->version != service->version || slot->move_for) return;
    service->progress_ms = now_of(a);
    if (service->phase == SERVICE_UPDATING) service->proven = true;
}

static void slot_retire(struct apply *a, const struct service *service, struct slot *slot) {
    bool drains = !service->stopped && !service->job;
    copy_leave(a, slot->task, slot->version, drains, &slot->stop_ms);
    copy_leave(a, slot->old_task, slot->old_version, drains, &slot->old_stop_ms);
    if (slot->task || slot->old_task) return;
    slot->replace_ms = 0;
    if (service->job)
        slot->result = SLOT_CANCELLED;
    else
        failures_forget(slot);
}

static void slot_time_out(struct apply *a, const struct service *service, const struct slot *slot) {
    char why[STATE_ID_MAX + 80];
    uint64_t seconds = service_rollout(a->state, service)->deadline_ms / 1000;
    if (slot->task)
        snprintf(why, sizeof why, "%s was not healthy within %" PRIu64 " s", state_task(a->state, slot->task)->id,
                 seconds);
    else
        snprintf(why, sizeof why, "no machine took a new copy within %" PRIu64 " s", seconds);
    update_fail(a, service, slot->task, why);
}

/* The slot's next copy has another version. The failures stay, so the delay goes on growing while two versions fail
 * in turns. */
static void version_switch(const struct apply *a, struct slot *slot, uint64_t version) {
    uint32_t failures = slot->failures;
    failures_forget(slot);
    slot->failures = failures;
    slot->version = version;
    if (slot->replace_ms) slot->replace_ms = now_of(a);
}

static void slot_move(const struct apply *a, const struct service *service, struct slot *slot) {
    if (slot->replace_ms)
        version_switch(a, slot, slot->old_version);
    else
        copies_exchange(slot, 0, slot->version);
    slot->replace_ms = now_of(a);
    slot->move_for = service->version;
}

static void slot_cure(struct apply *a, const struct service *service, struct slot *slot) {
    (void)apply_kill(a, slab_get(&a->state->tasks, slot->task), STATE_GRACE_DEFAULT);
    if (!service_turn_holder(a->state, service)) service_change(a->state, service->number)->turn = slot->number;
    slot->recovering = true;
}

static void slot_step_take(struct apply *a, const struct service *service, struct slot *slot, enum step step) {
    switch (step) {
    case STEP_begin:
        copies_exchange(slot, 0, service_keeps_versions(a->state, service) ? slot->version : service->version);
        slot->replace_ms = now_of(a);
        break;
    case STEP_withdraw:
    case STEP_make_room:
        copy_leave(a, slot->old_task, slot->old_version, true, &slot->old_stop_ms);
        break;
    case STEP_switch:
    case STEP_switch_worker:
        copy_leave(a, slot->old_task, slot->old_version, step == STEP_switch, &slot->old_stop_ms);
        slot->switched = true;
        break;
    case STEP_finish:
        slot_finish(a, slot);
        break;
    case STEP_release:
        slot->replace_ms = 0;
        break;
    case STEP_undo:
    case STEP_discard:
        copy_leave(a, slot->task, slot->version, true, &slot->stop_ms);
        if (step == STEP_undo) copies_exchange(slot, slot->old_task, slot->old_version);
        if (!slot->old_task && (service->phase == SERVICE_STEADY || slot->move_for))
            slot->replace_ms = 0; /* a drain was called off */
        break;
    case STEP_retarget:
        if (slot->move_for != service->version) slot->failures = 0;
        slot->move_for = 0;
        version_switch(a, slot, service->version);
        break;
    case STEP_move:
        slot_move(a, service, slot);
        break;
    case STEP_cure:
        slot_cure(a, service, slot);
        break;
    case STEP_retire:
        slot_retire(a, service, slot);
        break;
    case STEP_give_up:
        copy_give_up(a, slot->task);
        copy_give_up(a, slot->old_task);
        break;
    case STEP_time_out:
        slot_time_out(a, service, slot);
        break;
    case STEP_pin:
        slot_pin(a, slot);
        break;
    case STEP_vacate:
        copy_leave(a, slot->task, slot->version, true, &slot->stop_ms);
        break;
    default:
        CHECK(step == STEP_kill);
    }
    copy_kill_if_due(a, slot->task, slot->stop_ms);
    copy_kill_if_due(a, slot->old_task, slot->old_stop_ms);
}

/* Only the leader knows the result of a pre-pull, so these steps are accepted without being due. */
static bool pull_step_apply(struct apply *a, const struct service *service, const struct slot *slot,
                            const Conclave__Log__Step *asked) {
    const struct version *version = state_version(a->state, slot->version);
    if (!strcmp(asked->what, step_name(STEP_resolve))) {
        if (!pull_resolves_tag(a->state, version) || !image_digest_valid(asked->detail)) return false;
        if (build_pin(a, version, slot, asked->detail) == BUILD_NEEDLESS) update_cancel(a, service->number);
        return true;
    }
    if (strcmp(asked->what, step_name(STEP_pull_failed)) != 0 || !pull_fails_update(a->state, version)) return false;
    if (!*asked->detail || strlen(asked->detail) > PULL_FAILURE_MAX) return false;
    update_fail(a, service, 0, asked->detail);
    return true;
}

/* Only the leader knows which copies would fit elsewhere, so this move is accepted without being due. */
static bool displacement_apply(struct apply *a, const struct service *service, const struct slot *found,
                               const char *detail) {
    uint64_t waiting;
    if (!number_parse(detail, strlen(detail), UINT64_MAX, &waiting)) return false;
    if (!slot_awaits_room(a->state, state_slot(a->state, waiting)) || !slot_may_be_displaced(a->state, found))
        return false;
    struct slot *slot = slot_change(a->state, found->number);
    slot_move(a, service, slot);
    slot->room_for = waiting;
    slot_changed(a->state, slot);
    return true;
}

static bool slot_step_apply(struct apply *a, const struct service *service, const Conclave__Log__Step *asked) {
    const struct slot *found = state_slot(a->state, asked->slot);
    if (!found || found->service != service->number) return false;
    if (asked->detail && !strcmp(asked->what, step_name(STEP_move)))
        return displacement_apply(a, service, found, asked->detail);
    if (asked->detail) return pull_step_apply(a, service, found, asked);
    enum step due = slot_step(a->state, found, a->state->cluster_ms);
    if (due == STEP_launch)
        due = phase_old_serves(slot_phase(found)) && slot_may_stop_first(a->state, found) ? STEP_make_room : STEP_none;
    if (!strcmp(asked->what, step_name(STEP_vacate)) && slot_may_vacate(a->state, found)) due = STEP_vacate;
    if (!strcmp(asked->what, step_name(STEP_release)) && slot_may_release(a->state, found)) due = STEP_release;
    if (due == STEP_none && slot_may_switch(a->state, found))
        due = strcmp(asked->what, step_name(STEP_switch_worker)) ? STEP_switch : STEP_switch_worker;
    if (due == STEP_none || strcmp(step_name(due), asked->what) != 0) return false;
    struct slot *slot = slot_change(a->state, found->number);
    slot_step_take(a, service, slot, due);
    slot_changed(a->state, slot);
    return true;
}

uint64_t copy_withdraw(struct apply *a, const struct task *copy) {
    const struct slot *found = state_slot_of_task(a->state, copy->number);
    if (!found || task_state_terminal(copy->latest_state) || state_service(a->state, found->service)->job) return 0;
    if (found->task != copy->number && found->old_task != copy->number) return 0;
    struct slot *slot = slot_change(a->state, found->number);
    const bool is_old = slot->old_task == copy->number;
    slot_step_take(a, state_service(a->state, slot->service), slot, is_old ? STEP_withdraw : STEP_vacate);
    slot_changed(a->state, slot);
    return is_old ? slot->old_stop_ms : slot->stop_ms;
}

/* ---- a service ---- */

static void service_grow(struct state *state, const struct service *service) {
    struct free_indices indices;
    free_indices_find(service, &indices);
    for (unsigned n = 0; n < SERVICE_STEP_SLOTS && service->slot_count < service->count && !slot_growth_refusal(state);
         n++) {
        struct slot *slot = slot_put(state, ++state->slot_last);
        slot->service = service->number;
        slot_append(service, slot, &indices);
        slot->attempt = service->attempt_floor;
        slot->version = service->proven ? service->version : service->previous;
        slot_join(state, slot);
    }
    bits_clear(&indices.taken);
}

static void service_shrink(struct state *state, const struct service *service) {
    const struct slot *spare;
    for (unsigned n = 0; n < SERVICE_STEP_SLOTS && (spare = service_spare_slot(state, service)); n++) {
        if (!service->job && spare->attempt > service->attempt_floor)
            service_change(state, service->number)->attempt_floor = spare->attempt;
        slot_drop(state, spare->number);
    }
    deployment_settle(state, service);
}

/* An inner framework goes with its last service. */
static void service_forget(struct apply *a, const struct service *service) {
    uint32_t framework = service->framework;
    const char *role = service_role(a->state, service);
    service_addresses_release(a, service);
    name_retire(a->state, (struct object_name){RECORD_RETIRED_SERVICE, "", service->name}, service->revision,
                service->ticket);
    service_drop(a->state, service->number);
    if (!state_services_framework(a->state, role)) apply_framework_remove(a, framework_get(a->state, framework));
}

static bool service_step_apply(struct apply *a, const struct service *service, const char *asked) {
    enum step due = service_step(a->state, service, a->state->cluster_ms);
    if (due == STEP_none || strcmp(step_name(due), asked) != 0) return false;
    if (due == STEP_grow) {
        service_grow(a->state, service);
    } else if (due == STEP_clear) {
        version_change(a->state, service->version)->cleared = true;
    } else if (due == STEP_shrink) {
        service_shrink(a->state, service);
    } else if (due == STEP_complete) {
        service_phase_set(a, service_change(a->state, service->number), SERVICE_STEADY);
    } else if (due == STEP_expire) {
        struct service *job = service_revise(a, service->number);
        job->stopped = job->removed = true;
    } else {
        service_forget(a, service);
    }
    return true;
}

/* A step of the whole service stands alone in its command, because it may drop records. */
enum outcome_code apply_service_step(struct apply *a, const Conclave__Log__ServiceStep *c) {
    const struct service *service = state_service_by_name(a->state, c->name);
    bool taken = false;
    if (c->n_steps > SERVICE_STEP_SLOTS)
        return apply_refuse(a, "A command can contain at most %d steps", SERVICE_STEP_SLOTS);
    if (!service || service->revision != c->revision) return OUTCOME_NO_CHANGE;
    if (c->n_steps == 1 && !c->steps[0]->has_slot)
        return service_step_apply(a, service, c->steps[0]->what) ? OUTCOME_OK : OUTCOME_NO_CHANGE;
    for (size_t i = 0; i < c->n_steps && service->revision == c->revision; i++)
        if (slot_step_apply(a, service, c->steps[i])) taken = true;
    return taken ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

void idle_slots_retarget(struct apply *a, const struct service *service) {
    for (const struct slot *at = NULL; (at = service_slot_after(service, at));) {
        if (at->task || at->old_task || at->replace_ms || at->version == service->version) continue;
        struct slot *slot = slot_change(a->state, at->number);
        slot->move_for = slot->failures = 0;
        version_switch(a, slot, service->version);
        slot_changed(a->state, slot);
    }
}
