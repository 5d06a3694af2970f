/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/service_change.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/services/app_labels.h"
#include "scheduler/state/services/stack_change.h"
#include "scheduler/state/shutdown.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/volume_change.h"
#include "scheduler/state/volumes/host_paths.h"
#include "services/spec/spec_files.h"
#include "services/spec/stored_spec.h"

#define ORDERLY_STOP_LEVEL 6

/* ---- counters ---- */

/* An entry of the map has the agent in its high half, and the number of copies in its low half. */
static void machine_count(const struct state *state, struct map *machines, uint64_t task, int by) {
    if (!task) return;
    uint32_t agent = state_task(state, task)->agent, before = machine_copies(machines, agent), now = before + by;
    uint64_t hash = number_hash(agent), high = (uint64_t)agent << 32;
    if (before == 0)
        map_put(machines, hash, high | now);
    else if (now == 0)
        CHECK(map_drop(machines, hash, high | before));
    else
        map_change(machines, hash, high | before, high | now);
}

static bool has_framework(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return value >> 32 == *(const uint32_t *)key;
}

/* An entry of the map has the framework in its high half, and the number of its services in its low half. */
static void role_services_count(struct state *state, const struct service *service, int by) {
    const char *role = service_role(state, service);
    uint64_t hash = hash64_of(role, strlen(role));
    uint64_t before = map_get(&state->service_roles, hash, has_framework, NULL, &service->framework);
    if (before) CHECK(map_drop(&state->service_roles, hash, before));
    uint32_t count = (uint32_t)before + by;
    if (count) map_put(&state->service_roles, hash, (uint64_t)service->framework << 32 | count);
}

void slot_counts_add(struct slot_counts *counts, const struct slot *slot, int by) {
    bool stalled = slot->replace_ms && !slot->ready_ms && (slot->failures || slot->result == SLOT_FAILED);
    if (slot->ready_ms) counts->ready += by;
    if (slot->ready_ms && !slot->stop_ms) counts->serving += by;
    if (slot->unhealthy || slot->recovering) counts->ailing += by;
    if (slot->move_for) counts->moving += by;
    if (slot->position) counts->displaced += by;
    if (slot->switched && !slot->old_task && slot->ready_ms && !slot->stop_ms) counts->monitored += by;
    if (stalled) *(slot->move_for ? &counts->stalled_moves : &counts->stalled) += by;
}

/* Counts a slot in (1) or out (-1). */
static void slot_count(struct state *state, const struct slot *slot, int by) {
    struct service *service = slab_get(&state->services, slot->service);
    struct version *version = slab_get(&state->versions, slot->version);
    struct version *old = slab_get(&state->versions, slot->old_version);
    service->slot_count += by;
    version->slots += by;
    if (old) old->old_slots += by;
    if (slot->replace_ms) service->replacing += by;
    if (slot->result == SLOT_OPEN) service->open += by;
    slot_counts_add(&service->counts, slot, by);
    machine_count(state, &service->machines, slot->task, by);
    machine_count(state, &service->machines, slot->old_task, by);
    machine_count(state, &service->old_machines, slot->old_task, by);
}

/* ---- the tasks of a slot ---- */

static void task_own(struct state *state, const struct slot *slot, uint64_t number) {
    struct task *task = slab_get(&state->tasks, number);
    if (!task) return;
    task->in_slot = true;
    map_put(&state->slot_tasks, number_hash(number), slot->number);
}

static void task_disown(struct state *state, const struct slot *slot, uint64_t number) {
    struct task *task = slab_get(&state->tasks, number);
    if (!task) return;
    CHECK(map_drop(&state->slot_tasks, number_hash(number), slot->number));
    task_leave_slot(state, task);
}

void slot_take(struct state *state, struct slot *slot, uint64_t task) {
    CHECK(slot->task == 0); /* invariant one_copy_per_slot */
    slot->task = task;
    task_own(state, slot, task);
}

void slot_end_add(struct state *state, struct slot *slot, uint64_t task) {
    task_disown(state, slot, slot->end2);
    slot->end2 = slot->end1;
    slot->end1 = slot->end0;
    slot->end0 = task;
}

/* ---- new records ---- */

void *service_put(struct state *state, uint64_t number) {
    struct service *service = record_put(state, RECORD_SERVICE, number);
    queue_init(&service->slots);
    queue_init(&service->versions);
    return service;
}

void *slot_put(struct state *state, uint64_t number) {
    struct slot *slot = record_put(state, RECORD_SLOT, number);
    queue_init(&slot->claims);
    return slot;
}

static void learned_mounts_add(const struct version *version, struct policy *policy) {
    policy_written_files_add(policy, version->parsed, version->written_files);
    policy_image_volumes_add(policy, version->parsed, version->image_volumes);
    if (version->knows_paths)
        policy_paths_add(policy, version->parsed, version->stays_with_paths, version->remote_paths);
    policy->hosts = version->follows_guests && !version->parsed->global;
}

void version_mounts_derive(struct version *version) {
    struct policy made, old = version->policy;
    CHECK(spec_read(version->parsed, &made, NULL) == 0);
    learned_mounts_add(version, &made);
    version->policy = made;
    version->policy.need = old.need; /* the pool may have borrowed from it */
    old.need = made.need;
    policy_done(&old);
}

bool version_parse(struct version *version) {
    const struct bytes spec = version->spec;
    if (spec.len == 0 || spec.len > SPEC_PACKED_MAX) return false;
    version->parsed = stored_spec_unpack(spec.data, spec.len);
    if (!version->parsed || spec_read(version->parsed, &version->policy, NULL) != 0) return false;
    ingress_read(version->parsed, &version->ingress);
    if (version->keeps_files ? !spec_has_keepable_file(version->parsed, NULL) : *version->written_files) return false;
    if (version->keeps_image_volumes
            ? !version->parsed->stack || !version->parsed->image || !spec_image_volumes_valid(version->image_volumes)
            : *version->image_volumes != '\0')
        return false;
    learned_mounts_add(version, &version->policy);
    return strlen(version->remote_paths) < HOST_PATHS_BYTES;
}

void service_join(struct state *state, struct service *service) {
    map_put(&state->service_names, hash64_of(service->name, strlen(service->name)), service->number);
    role_services_count(state, service, 1);
}

void version_join(struct state *state, struct version *version) {
    struct service *service = slab_get(&state->services, version->service);
    queue_push(&service->versions, &version->in_service);
    service->version_count++;
    secrets_count(state, version, 1);
    app_labels_count(state, version, 1);
}

void slot_join(struct state *state, struct slot *slot) {
    struct service *service = slab_get(&state->services, slot->service);
    const uint64_t tasks[] = SLOT_TASKS(slot);
    queue_push(&service->slots, &slot->in_service);
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        task_own(state, slot, tasks[i]);
    slot_count(state, slot, 1);
}

/* ---- changes ---- */

struct service *service_change(struct state *state, uint64_t number) {
    return tally_touch(state, RECORD_SERVICE, number);
}

struct version *version_change(struct state *state, uint64_t number) {
    return tally_touch(state, RECORD_VERSION, number);
}

struct slot *slot_change(struct state *state, uint64_t number) {
    struct slot *slot = tally_touch(state, RECORD_SLOT, number);
    slot_count(state, slot, -1);
    return slot;
}

/* A state that apply has made says nothing about health, so the slot then keeps what it knows. */
static void health_follow(const struct state *state, struct slot *slot) {
    const struct task *task = state_task(state, slot->task);
    if (!task)
        slot->unhealthy = false;
    else if (task->has_healthy && !task->kill_wanted && state_version(state, slot->version)->parsed->health)
        slot->unhealthy = !task->healthy;
    if (!slot->unhealthy) slot->spent_ms = 0;
    if (slot->ready_ms || slot->result != SLOT_OPEN) slot->recovering = false;
}

bool slot_stop_ends_failures(const struct state *state, const struct slot *slot) {
    if (!slot->failures || !slot->ready_ms || state_config(state)->level < ORDERLY_STOP_LEVEL) return false;
    const struct task *task = state_task(state, slot->task);
    return task && !state_service(state, slot->service)->job && (task->kill_wanted || copy_halts(state, task));
}

void slot_changed(struct state *state, struct slot *slot) {
    if (slot_stop_ends_failures(state, slot)) slot->failures = 0;
    if (!slot->task) slot->checked = false;
    if (!slot->old_task) slot->old_checked = false;
    if (!slot_copy_ready(state, slot, false))
        slot->ready_ms = 0;
    else if (!slot->ready_ms)
        slot->ready_ms = slot_time(state->cluster_ms);
    if (!slot->replace_ms) slot->move_for = 0;
    if (!slot->move_for) slot->room_for = 0;
    if (!slot->replace_ms || !slot->task) slot->switched = false;
    if (slot->lost_task && !slot_lost_serves(state, slot)) slot->lost_task = slot->lost_version = 0;
    if (state_config(state)->level >= 2) health_follow(state, slot);
    slot_count(state, slot, 1);
}

static void run_restore(struct state *state, uint64_t number) {
    struct slot *run = slot_change(state, number);
    struct task *task = slab_get(&state->tasks, run->task);
    run->last_attempt = true;
    if (!task) run->result = SLOT_LOST;
    if (task && !task->confirmed) { /* else its launch would be sent again */
        task_touch(state, task);
        task->kill_wanted = true;
    }
    slot_changed(state, run);
}

void services_begin_incarnation(struct state *state) {
    for (const struct service *job = NULL; (job = state_service_next(state, job ? job->number : 0));) {
        if (!job->job) continue;
        struct service *changed = service_change(state, job->number);
        changed->unknown_from = job->next_due;
        changed->next_due = changed->unknown_until = 0;
        for (const struct slot *run = NULL; (run = service_slot_after(job, run));)
            if (run->result == SLOT_OPEN) run_restore(state, run->number);
    }
    state_settle(state);
}

/* ---- the end ---- */

void slot_drop(struct state *state, uint64_t number) {
    struct slot *slot = tally_forget(state, RECORD_SLOT, number);
    const uint64_t tasks[] = SLOT_TASKS(slot);
    CHECK(!slot->task && !slot->old_task);
    slot_count(state, slot, -1);
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++)
        task_disown(state, slot, tasks[i]);
    claims_release(state, slot);
    queue_remove(&slot->in_service);
    record_free(state, RECORD_SLOT, slot);
}

void version_drop(struct state *state, uint64_t number) {
    struct version *version = tally_forget(state, RECORD_VERSION, number);
    struct service *service = slab_get(&state->services, version->service);
    CHECK(version->slots == 0 && version->old_slots == 0);
    service->version_count--;
    secrets_count(state, version, -1);
    app_labels_count(state, version, -1);
    if (version->revisions) version_save(state, version);
    queue_remove(&version->in_service);
    version_release(version);
    record_free(state, RECORD_VERSION, version);
}

void service_drop(struct state *state, uint64_t number) {
    struct service *service = tally_forget(state, RECORD_SERVICE, number);
    CHECK(service->slot_count == 0);
    while (service->version_count > 0)
        version_drop(state, service_version_after(service, NULL)->number);
    CHECK(map_drop(&state->service_names, hash64_of(service->name, strlen(service->name)), number));
    role_services_count(state, service, -1);
    service_release(service);
    record_free(state, RECORD_SERVICE, service);
}

void service_release(void *record) {
    struct service *service = record;
    map_done(&service->machines);
    map_done(&service->old_machines);
}

void version_release(void *record) {
    struct version *version = record;
    stored_spec_free(version->parsed);
    policy_done(&version->policy);
    ingress_done(&version->ingress);
}
