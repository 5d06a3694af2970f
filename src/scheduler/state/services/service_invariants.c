/* SPDX-License-Identifier: Apache-2.0
 * What the records of services must be. A snapshot is held to it when it is loaded, and state_check asks too. */
#include <string.h>

#include "scheduler/state/services/route_owners.h"
#include "scheduler/state/services/positions.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/service_change.h"
#include "services/spec/service_history.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/services/desired.h"
#include "wire/container_values.h"

bool slot_label_valid(const char *label) {
    size_t len = strlen(label);
    return len > 0 && len <= SLOT_LABEL_MAX && strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789TZ-") == len;
}

/* ---- one record, beside those that it names ---- */

static bool version_belongs(const struct state *state, uint64_t number, uint64_t service) {
    const struct version *version = state_version(state, number);
    return version && version->service == service;
}

static const char *service_fault(const struct state *state, const struct service *service) {
    const struct framework *framework = state_framework(state, service->framework);
    bool on_trial = service->phase == SERVICE_UPDATING || service->phase == SERVICE_PAUSED;
    if (service_name_check(service->name, NULL)) return "the name of a service";
    if (strlen(service->source) > SERVICE_SOURCE_MAX) return "the source of a service";
    if (strlen(service->shown_notes) > SHOWN_NOTES_MAX) return "the shown notes of a service";
    if (strlen(service->route_ranks) > (size_t)ROUTE_RANKS_BYTES) return "the route ranks of a service";
    if (!framework || framework->status != FRAMEWORK_INNER || framework->of_batches)
        return "the framework of a service";
    if (service->revision == 0 || service->count > (service->job ? 0 : SERVICE_COUNT_MAX))
        return "the revision or count of a service";
    if (!version_belongs(state, service->version, service->number)) return "the version of a service";
    if (on_trial ? !version_belongs(state, service->previous, service->number) : service->previous || !service->proven)
        return "the version that a service would return to";
    if (service->phase > (service->job || service->stopped ? SERVICE_STEADY : SERVICE_PAUSED) ||
        (service->removed && !service->stopped))
        return "the phase of a service";
    if (strlen(service->wishes) > DESIRED_TEXT_BYTES || (service->pending && !service->wish))
        return "the desired states of a service";
    if (strlen(service->changes) >= (size_t)SERVICE_CHANGES_KEPT * SERVICE_CHANGE_BYTES)
        return "the changes of a service";
    return service->next_due && service->next_due <= service->due_after ? "the due time of a job" : NULL;
}

static const char *version_fault(const struct state *state, const struct version *version) {
    const struct service *service = state_service(state, version->service);
    if (!service || service->job != (version->parsed->schedule != NULL)) return "the service of a version";
    if (version->from >= version->number ||
        (state_version(state, version->from) && !version_belongs(state, version->from, version->service)))
        return "the version that a version came from";
    if (version->pins ? !version->parsed->image || (*version->digest && !image_digest_valid(version->digest))
                      : *version->digest)
        return "the digest of a version";
    if (spec_secret_missing(state, service_role(state, service), version->parsed)) return "a secret of a version";
    return strlen(version->failure) > STATE_TEXT_MAX ? "the failure of a version" : NULL;
}

static const char *tasks_fault(const struct state *state, const struct service *service, const struct slot *slot) {
    const uint64_t tasks[] = SLOT_TASKS(slot);
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++) {
        const struct task *task = state_task(state, tasks[i]);
        if (!tasks[i]) continue;
        if (!task || task->framework != service->framework || task->unacked) return "a task of a slot";
        bool copy = tasks[i] == slot->task || tasks[i] == slot->old_task;
        if (copy == task_state_terminal(task->state)) return "a copy has ended, or an end has not";
        for (size_t before = 0; before < i; before++)
            if (tasks[before] == tasks[i]) return "a task is in a slot twice";
    }
    return NULL;
}

/* `before` is the slot of the same service before it, or NULL. */
static const char *slot_fault(const struct state *state, const struct service *service, const struct slot *slot,
                              const struct slot *before) {
    if (service->job && slot->index <= (before ? before->index : 0)) return "the index of a slot";
    bool replaces = phase_replaces(slot_phase(slot));
    if (service->job ? !slot_label_valid(slot->label) || replaces : *slot->label) return "the kind of a slot";
    if (!version_belongs(state, slot->version, service->number)) return "the version of a slot";
    if (slot->old_task ? !version_belongs(state, slot->old_version, service->number) || !replaces
                       : slot->old_version || slot->old_stop_ms)
        return "the old copy of a slot";
    if (slot->result > (slot->task ? SLOT_OPEN : SLOT_CANCELLED)) return "the result of a slot";
    if (slot->lost_task ? !slot_lost_serves(state, slot) : slot->lost_version != 0)
        return "a lost copy that cannot serve is listed";
    if ((slot->ready_ms != 0) != slot_copy_ready(state, slot, false) || (slot->stop_ms && !slot->task))
        return "the times of a slot";
    if ((slot->unhealthy && !slot->task) || (slot->spent_ms && !slot->unhealthy)) return "the health of a slot";
    if (slot->task && version_held(state_version(state, slot->version))) return "a copy has started out of order";
    if ((slot->checked && !slot->task) || (slot->old_checked && !slot->old_task)) return "the readiness of a slot";
    if (slot->move_for ? !replaces : slot->room_for != 0) return "the move of a slot";
    if (slot->switched && (!replaces || !slot->task || slot->move_for)) return "the early switch of a slot";
    return tasks_fault(state, service, slot);
}

/* ---- a snapshot ---- */

static const char *slot_link(struct state *state, struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const uint64_t tasks[] = SLOT_TASKS(slot);
    if (!service) return "the service of a slot";
    const char *fault = slot_fault(state, service, slot, service_slot_last(service));
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks && !fault; i++)
        if (tasks[i] && state_task(state, tasks[i])->in_slot) fault = "a task is in two slots";
    if (!fault) slot_join(state, slot);
    return fault;
}

const char *services_link(struct state *state) {
    const char *fault = NULL;
    void *record;
    for (uint64_t number = 0; !fault && (record = slab_next(&state->services, number, &number)); number++) {
        struct service *service = record;
        fault =
            state_service_by_name(state, service->name) ? "two services of one name" : service_fault(state, service);
        if (!fault) service_join(state, service);
    }
    for (uint64_t number = 0; !fault && (record = slab_next(&state->versions, number, &number)); number++) {
        fault = version_parse(record) ? version_fault(state, record) : "the specification of a version";
        if (!fault) version_join(state, record);
    }
    for (uint64_t number = 0; !fault && (record = slab_next(&state->slots, number, &number)); number++)
        fault = slot_link(state, record);
    for (uint64_t number = 0; !fault && (record = slab_next(&state->services, number, &number)); number++) {
        slots_arrange(record);
        fault = positions_fault(record);
    }
    return fault;
}

/* ---- indexes and counters ---- */

static const char *versions_fault(const struct state *state, const struct service *service) {
    uint32_t count = 0;
    for (const struct version *version = NULL; (version = service_version_after(service, version)); count++) {
        uint32_t slots = 0, old_slots = 0;
        for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
            slots += slot->version == version->number;
            old_slots += slot->old_version == version->number;
        }
        if (slots != version->slots || old_slots != version->old_slots) return "a version miscounts its slots";
        if (version_fault(state, version)) return version_fault(state, version);
    }
    return count == service->version_count ? NULL : "a service miscounts its versions";
}

static void copy_note(const struct state *state, struct slab_table *machines, uint64_t task) {
    if (!task) return;
    uint32_t agent = state_task(state, task)->agent, *copies = slab_get(machines, agent);
    if (!copies) copies = slab_put(machines, agent);
    ++*copies;
}

static bool machines_sound(const struct state *state, const struct service *service) {
    struct slab_table machines;
    const uint32_t *copies;
    slab_init(&machines, sizeof *copies);
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        copy_note(state, &machines, slot->task);
        copy_note(state, &machines, slot->old_task);
    }
    bool sound = slab_count(&machines) == map_count(&service->machines);
    for (uint64_t agent = 0; sound && (copies = slab_next(&machines, agent, &agent)); agent++)
        sound = *copies == service_copies_on(service, (uint32_t)agent);
    slab_done(&machines);
    return sound;
}

static const char *slots_fault(const struct state *state, const struct service *service) {
    uint32_t count = 0, replacing = 0, open = 0;
    struct slot_counts counts = {0};
    for (const struct slot *before = NULL, *slot; (slot = service_slot_after(service, before)); before = slot) {
        const char *fault = slot_fault(state, service, slot, before);
        if (fault) return fault;
        if (service->job && slot->task && open > 0) return "a run has begun before an earlier one has ended";
        count++;
        replacing += slot->replace_ms != 0;
        open += slot->result == SLOT_OPEN;
        slot_counts_add(&counts, slot, 1);
    }
    if (count != service->slot_count || replacing != service->replacing || open != service->open ||
        memcmp(&counts, &service->counts, sizeof counts) != 0)
        return "a service miscounts its slots";
    return machines_sound(state, service) ? NULL : "a service miscounts its copies on a machine";
}

const char *services_fault(const struct state *state) {
    uint64_t owned = 0, kept = 0;
    for (const struct service *service = NULL; (service = state_service_next(state, service ? service->number : 0));) {
        const char *fault = service_fault(state, service);
        if (!fault) fault = versions_fault(state, service);
        if (!fault) fault = slots_fault(state, service);
        if (!fault) fault = positions_fault(service);
        if (fault) return fault;
        if (state_service_by_name(state, service->name) != service) return "a service is not found under its name";
    }
    for (const struct task *task = NULL; (task = state_task_next(state, task ? task->number : 0));) {
        if (task->in_slot && !state_slot_of_task(state, task->number)) return "a task's slot is not found";
        owned += task->in_slot;
        kept += task->in_slot && task->completed;
    }
    bool counted = owned == map_count(&state->slot_tasks) && kept == state->tasks_kept &&
                   map_count(&state->service_names) == slab_count(&state->services);
    return counted ? NULL : "the indexes of services name records that are not there";
}
