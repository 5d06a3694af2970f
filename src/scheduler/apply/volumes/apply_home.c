/* SPDX-License-Identifier: Apache-2.0
 * A slot claims the volumes that it writes: at a launch, or where its copy was when the feature level was raised. */
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/volumes/homes.h"
#include "services/spec/spec_subpaths.h"

#define VOLUME_SUBPATHS_LEVEL 6
#define VOLUME_SUBPATHS_BYTES 1024 /* Further paths are not recorded. */

static const struct policy *policy_if_writes(const struct state *state, uint64_t version) {
    const struct policy *policy = &state_version(state, version)->policy;
    return policy->writes && state_keeps_volumes(state) ? policy : NULL;
}

static bool subpath_is_listed(const char *list, const char *path) {
    for (const char *end; (end = strchr(list, ':')); list = end + 1)
        if ((size_t)(end - list) == strlen(path) && !strncmp(list, path, strlen(path))) return true;
    return false;
}

/* The record outlasts the stack's revisions, and needs no agent (api/volumes/nested_layouts.h). */
static void subpaths_record(struct state *state, const struct volume *volume, const Conclave__Services__Spec *spec) {
    const size_t name_len = strlen(volume->name);
    char list[VOLUME_SUBPATHS_BYTES];
    if (!spec->n_subpaths || state_config(state)->level < VOLUME_SUBPATHS_LEVEL) return;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *mount = spec->volumes[i];
        if (strncmp(mount, volume->name, name_len) != 0 || mount[name_len] != ':') continue;
        const char *path = spec_subpath(spec, mount);
        if (!path || subpath_is_listed(volume->subpaths, path)) continue;
        if (snprintf(list, sizeof list, "%s%s:", volume->subpaths, path) < (int)sizeof list)
            text_set(&volume_change(state, volume)->subpaths, list);
    }
}

void slot_bind(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct policy *policy = policy_if_writes(a->state, slot->version);
    if (!policy) return;
    const struct service *service = state_service(a->state, slot->service);
    const struct agent *agent = state_agent(a->state, task->agent);
    const char *role = service_role(a->state, service);
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        if (!mount->writes) continue;
        const struct volume *volume = state_volume_at(a->state, role, mount->name, agent->uuid);
        if (!volume) volume = volume_add(a, role, mount->name, agent);
        claim_set(a->state, volume, service, claim_index(service, slot), slot->number);
        subpaths_record(a->state, volume, state_version(a->state, slot->version)->parsed);
        replication_follow(a, volume, mount, task);
    }
}

void slot_volumes_made(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct policy *policy = policy_if_writes(a->state, slot->version);
    if (!policy) return;
    const char *role = service_role(a->state, state_service(a->state, slot->service));
    const struct agent *agent = state_agent(a->state, task->agent);
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume *volume = state_volume_at(a->state, role, policy->mounts[i].name, agent->uuid);
        if (volume && volume->made == VOLUME_UNMADE && !volume_is_path(volume))
            volume_change(a->state, volume)->made = VOLUME_UNMARKED;
    }
}

/* A task that has ended only tells where a directory may lie, and an agent that has reported knows better. Of a single
 * copy or a job it claims nothing, so that an operator chooses if earlier tasks have left other directories. */
static void task_pin(struct apply *a, const struct slot *slot, uint64_t number, uint64_t version) {
    const struct task *task = state_task(a->state, number);
    const struct agent *agent = task ? state_agent(a->state, task->agent) : NULL;
    const struct policy *policy = agent ? policy_if_writes(a->state, version) : NULL;
    if (!policy) return;
    const struct service *service = state_service(a->state, slot->service);
    const char *role = service_role(a->state, service);
    bool ended = number == slot->end0;
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        const struct volume *volume = state_volume_at(a->state, role, mount->name, agent->uuid);
        if (!mount->writes || (!volume && ended && agent_keeps_volumes(agent))) continue;
        if (!volume) {
            struct volume *made = volume_add(a, role, mount->name, agent);
            made->made = ended || task->latest_state == TASK_RUNNING ? VOLUME_UNMARKED : VOLUME_UNMADE;
            volume = made;
        }
        uint64_t index = claim_index(service, slot);
        bool claims = !(ended && service_single(service)) && volume_current(volume);
        if (claims && !state_claim(a->state, role, mount->name, service->name, index))
            claim_set(a->state, volume, service, index, slot->number);
    }
    effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
}

/* Of two copies, the one that has the clients is pinned first, and keeps its claim. */
void slot_pin(struct apply *a, struct slot *slot) {
    slot->pinned = true;
    if (!slot->old_stop_ms) task_pin(a, slot, slot->old_task, slot->old_version);
    task_pin(a, slot, slot->task, slot->version);
    if (slot->old_stop_ms) task_pin(a, slot, slot->old_task, slot->old_version);
    if (!slot->task && !slot->old_task) task_pin(a, slot, slot->end0, slot->version);
}
