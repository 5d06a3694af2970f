/* SPDX-License-Identifier: Apache-2.0
 * Everything that only reads the records of services. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "wire/restart/backoff.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/services/slot_phase.h"

const struct service *state_service(const struct state *state, uint64_t number) {
    return slab_get(&state->services, number);
}

const struct version *state_version(const struct state *state, uint64_t number) {
    return slab_get(&state->versions, number);
}

const struct slot *state_slot(const struct state *state, uint64_t number) {
    return slab_get(&state->slots, number);
}

const struct service *state_service_next(const struct state *state, uint64_t number) {
    return slab_next(&state->services, number + 1, &number);
}

uint64_t state_service_count(const struct state *state) {
    return slab_count(&state->services);
}

uint64_t state_slot_count(const struct state *state) {
    return slab_count(&state->slots);
}

/* ---- indexes ---- */

static bool has_name(const void *ctx, const void *key, uint64_t value) {
    return strcmp(state_service(ctx, value)->name, key) == 0;
}

const struct service *state_service_by_name(const struct state *state, const char *name) {
    return state_service(state, map_get(&state->service_names, hash64_of(name, strlen(name)), has_name, state, name));
}

static bool has_role(const void *ctx, const void *key, uint64_t value) {
    return strcmp(state_framework(ctx, (uint32_t)(value >> 32))->roles[0], key) == 0;
}

uint32_t state_services_framework(const struct state *state, const char *role) {
    return (uint32_t)(map_get(&state->service_roles, hash64_of(role, strlen(role)), has_role, state, role) >> 32);
}

static bool has_task(const void *ctx, const void *key, uint64_t value) {
    const struct slot *slot = state_slot(ctx, value);
    const uint64_t tasks[] = SLOT_TASKS(slot);
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        if (tasks[i] == *(const uint64_t *)key) return true;
    return false;
}

const struct slot *state_slot_of_task(const struct state *state, uint64_t task) {
    return state_slot(state, map_get(&state->slot_tasks, number_hash(task), has_task, state, &task));
}

static bool has_agent(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return value >> 32 == *(const uint32_t *)key;
}

uint32_t machine_copies(const struct map *machines, uint32_t agent) {
    return (uint32_t)map_get(machines, number_hash(agent), has_agent, NULL, &agent);
}

uint32_t service_copies_on(const struct service *service, uint32_t agent) {
    return machine_copies(&service->machines, agent);
}

uint32_t service_old_copies_on(const struct service *service, uint32_t agent) {
    return machine_copies(&service->old_machines, agent);
}

const struct slot *service_slot_after(const struct service *service, const struct slot *slot) {
    const struct queue *next = slot ? slot->in_service.next : service->slots.next;
    return next == &service->slots ? NULL : QUEUE_ENTRY(next, struct slot, in_service);
}

const struct slot *service_slot_before(const struct service *service, const struct slot *slot) {
    const struct queue *before = slot ? slot->in_service.prev : service->slots.prev;
    return before == &service->slots ? NULL : QUEUE_ENTRY(before, struct slot, in_service);
}

const struct version *service_version_before(const struct service *service, const struct version *version) {
    const struct queue *before = version ? version->in_service.prev : service->versions.prev;
    return before == &service->versions ? NULL : QUEUE_ENTRY(before, struct version, in_service);
}

const struct slot *service_slot_last(const struct service *service) {
    return queue_empty(&service->slots) ? NULL : QUEUE_ENTRY(service->slots.prev, struct slot, in_service);
}

const struct version *service_version_after(const struct service *service, const struct version *version) {
    const struct queue *next = version ? version->in_service.next : service->versions.next;
    return next == &service->versions ? NULL : QUEUE_ENTRY(next, struct version, in_service);
}

/* ---- what the records mean ---- */

const char *service_role(const struct state *state, const struct service *service) {
    return state_framework(state, service->framework)->roles[0];
}

const char *service_phase_name(uint32_t phase) {
    static const char *const names[] = {"steady", "updating", "rolling-back", "paused"};
    return phase < sizeof names / sizeof *names ? names[phase] : "unknown";
}

const char *slot_result_name(uint32_t result) {
    static const char *const names[] = {"open", "finished", "failed", "lost", "skipped", "cancelled"};
    return result < sizeof names / sizeof *names ? names[result] : "unknown";
}

bool copy_ready(const struct state *state, uint64_t task, uint64_t version) {
    const struct task *copy = state_task(state, task);
    return copy && copy->state == TASK_RUNNING && copy->latest_state == TASK_RUNNING && !copy->kill_wanted &&
           (copy->healthy || !state_version(state, version)->parsed->health);
}

bool slot_copy_ready(const struct state *state, const struct slot *slot, bool old) {
    uint64_t version = old ? slot->old_version : slot->version;
    return copy_ready(state, old ? slot->old_task : slot->task, version) &&
           ((old ? slot->old_checked : slot->checked) || !state_version(state, version)->parsed->readiness);
}

uint64_t slot_stand_in_ms(const struct state *state, const struct slot *slot) {
    uint64_t delay_ms = stand_in_delay_ms(state, &state_version(state, slot->version)->policy);
    if (!delay_ms || !copy_unreachable(state, slot->task)) return 0;
    const struct agent *agent = state_agent(state, state_task(state, slot->task)->agent);
    return delay_ms == UINT64_MAX ? delay_ms : time_add(agent->away_cluster_ms, delay_ms);
}

bool copy_unreachable(const struct state *state, uint64_t task) {
    const struct task *copy = state_task(state, task);
    return copy && copy->state == TASK_UNREACHABLE && !task_state_terminal(copy->latest_state);
}

bool slot_restarts(const struct state *state, const struct slot *slot, enum slot_result end) {
    const struct policy *policy = &state_version(state, slot->version)->policy;
    bool again = policy->restart.condition == RESTART_ANY ||
                 (policy->restart.condition == RESTART_ON_FAILURE && end != SLOT_FINISHED);
    if (!state_service(state, slot->service)->job && (end == SLOT_LOST || end == SLOT_CANCELLED)) return again;
    return again && end != SLOT_CANCELLED && !slot->last_attempt &&
           (!policy->restart.max_attempts || slot->failures < policy->restart.max_attempts);
}

uint64_t restart_delay_ms(const struct policy *policy, uint32_t failures) {
    return backoff_delay_ms(policy->restart.delay_ms, policy->restart.growth_percent, policy->restart.max_delay_ms,
                            failures);
}

bool service_in_outage(const struct service *service) {
    return service->counts.ailing > service->counts.ready;
}

bool slot_wanted(const struct service *service, const struct slot *slot) {
    return !service->stopped && (service->job ? !slot->cancelled : slot_position(slot) <= service->count);
}

bool service_ends_in_order(const struct state *state, const struct service *service) {
    return state_config(state)->level >= STACK_ORDER_LEVEL && state_version(state, service->version)->parsed->stack;
}

const struct task *slot_endpoint(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    if ((service->stopped && !service_ends_in_order(state, service)) || slot->cancelled) return NULL;
    if (phase_old_serves(slot_phase(slot)) && slot_copy_ready(state, slot, true))
        return state_task(state, slot->old_task);
    return slot_copy_phase(slot) == SLOT_SERVING ? state_task(state, slot->task) : NULL;
}

bool slot_copy_served(const struct state *state, const struct slot *slot, bool old) {
    const struct task *copy = state_task(state, old ? slot->old_task : slot->task);
    if (!copy || copy->state != TASK_UNREACHABLE || copy->latest_state != TASK_RUNNING || copy->kill_wanted)
        return false;
    const Conclave__Services__Spec *spec = state_version(state, old ? slot->old_version : slot->version)->parsed;
    return !(old ? slot->old_stop_ms : slot->stop_ms) && (copy->healthy || !spec->health) &&
           ((old ? slot->old_checked : slot->checked) || !spec->readiness);
}

bool slot_lost_serves(const struct state *state, const struct slot *slot) {
    const struct task *lost = state_task(state, slot->lost_task);
    if (!lost || lost->completed || lost->latest_state != TASK_RUNNING) return false;
    if (lost->number != slot->end0 && lost->number != slot->end1 && lost->number != slot->end2) return false;
    return !slot->ready_ms && slot->lost_version == slot->version && !agent_heard(state_agent(state, lost->agent));
}

const struct task *slot_listed(const struct state *state, const struct slot *slot) {
    const struct task *endpoint = slot_endpoint(state, slot);
    if (endpoint || !slot_wanted(state_service(state, slot->service), slot)) return endpoint;
    if (slot_copy_served(state, slot, true)) return state_task(state, slot->old_task);
    return state_task(state, slot_copy_served(state, slot, false) ? slot->task : slot->lost_task);
}

const struct task *slot_end(const struct state *state, const struct slot *slot, unsigned i) {
    const uint64_t ends[SLOT_ENDS] = {slot->end0, slot->end1, slot->end2};
    return i < SLOT_ENDS ? state_task(state, ends[i]) : NULL;
}

/* An earlier service of the same name may have left a task on a lost machine. Its id is passed over. */
uint64_t slot_next_id(const struct state *state, const struct slot *slot, char ret[STATE_ID_MAX + 1]) {
    const struct service *service = state_service(state, slot->service);
    for (uint64_t attempt = slot->attempt + 1;; attempt++) {
        if (!service->job)
            snprintf(ret, STATE_ID_MAX + 1, "%s.%" PRIu64 ".%" PRIu64, service->name, slot->index, attempt);
        else if (attempt == 1)
            snprintf(ret, STATE_ID_MAX + 1, "%s.%s", service->name, slot->label);
        else
            snprintf(ret, STATE_ID_MAX + 1, "%s.%s.%" PRIu64, service->name, slot->label, attempt);
        if (!task_find(state, service->framework, ret)) return attempt;
    }
}
