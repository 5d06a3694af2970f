/* SPDX-License-Identifier: Apache-2.0
 * Host paths get their homes, and lose them (state/volumes/host_paths.h). */
#include <string.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/services/status_labels.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/host_paths.h"

/* A command cannot drop what it has changed. */
static bool is_touched(const struct volume *volume) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (claim->tally.touched) return true;
    return volume->tally.touched;
}

enum outcome_code path_forget(struct apply *a, const struct volume *volume) {
    if (is_touched(volume)) return OUTCOME_NO_CHANGE;
    claims_drop(a->state, volume);
    volume_drop(a->state, volume);
    return OUTCOME_OK;
}

static bool may_add_path(const struct state *state, const struct agent *agent) {
    const struct volume_list *neighbours = state_volumes_of(state, agent);
    return (!neighbours || neighbours->count < AGENT_VOLUMES_MAX) && state_volume_count(state) < STATE_VOLUMES_MAX;
}

/* The task has had the version's paths mounted, so its machine is the home of those that it writes and has no claim
 * on. */
static void paths_claim(struct apply *a, const struct slot *slot, const struct task *task, uint64_t version) {
    const struct policy *policy = &state_version(a->state, version)->policy;
    const struct service *service = state_service(a->state, slot->service);
    const struct agent *agent = state_agent(a->state, task->agent);
    const char *role = service_role(a->state, service);
    if (!service->job && slot_position(slot) > 1 && slot_position(slot) > service->count) return; /* about to end */
    for (uint32_t i = 0; agent && i < policy->mount_count; i++) {
        const char *path = policy->mounts[i].name;
        if (!is_host_path(path) || !policy->mounts[i].writes) continue;
        const struct volume *volume = state_volume_at(a->state, role, path, agent->uuid);
        bool claimed = state_claim(a->state, role, path, service->name, claim_index(service, slot)) != NULL;
        if (!volume && !claimed && may_add_path(a->state, agent)) volume = volume_add(a, role, path, agent);
        if (volume && volume->made == VOLUME_UNMADE) volume_change(a->state, volume)->made = VOLUME_UNMARKED;
        if (volume && !claimed) claim_set(a->state, volume, service, claim_index(service, slot), slot->number);
    }
}

/* ---- a service ---- */

void version_paths_inherit(struct version *version, const struct version *before) {
    if (before && version->parsed->stack) {
        version->knows_paths = before->knows_paths;
        version->stays_with_paths = before->stays_with_paths;
        version->follows_guests = before->follows_guests;
        text_set(&version->remote_paths, before->remote_paths);
    }
    version_mounts_derive(version);
}

/* The data lies where the copy that has the clients runs, or else where the last one ran. */
static void service_paths_pin(struct apply *a, const struct service *service) {
    const struct slot *slot = service->job ? service_slot_last(service) : service_slot_after(service, NULL);
    if (!slot) return;
    const uint64_t tasks[] = {slot->old_stop_ms ? 0 : slot->old_task, slot->task, slot->old_task, slot->end0};
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++) {
        const struct task *task = state_task(a->state, tasks[i]);
        if (!task || !task->started_wall_ms) continue;
        paths_claim(a, slot, task, task->number == slot->old_task ? slot->old_version : slot->version);
        return;
    }
}

static bool host_tie(struct apply *a, const struct service *guest, const struct version *wanted) {
    const char *name = wanted->knows_paths && wanted->policy.mount_count ? wanted->parsed->network_of : NULL;
    const struct service *host = name ? state_service_by_name(a->state, name) : NULL;
    if (!host || host->framework != guest->framework || state_version(a->state, host->version)->follows_guests)
        return false;
    for (const struct version *v = NULL; (v = service_version_after(host, v));) {
        struct version *changed = version_change(a->state, v->number);
        changed->follows_guests = true;
        version_mounts_derive(changed);
    }
    return true;
}

/* The earlier versions change too, or a failed update would roll back to another machine. */
bool service_paths_settle(struct apply *a, const struct service *service, bool renewed) {
    const struct version *wanted = state_version(a->state, service->version);
    const Conclave__Services__Spec *spec = wanted->parsed;
    if (!state_keeps_paths(a->state) || !spec->stack) return false;
    bool knows = wanted->knows_paths || (renewed && (spec_has_host_paths(spec) || spec->network_of));
    bool stays = wanted->stays_with_paths || (knows && !spec->global && (service->job || service->count == 1));
    bool changes = knows != wanted->knows_paths || stays != wanted->stays_with_paths;
    for (const struct version *v = NULL; changes && (v = service_version_after(service, v));) {
        if (!v->parsed->stack) continue;
        struct version *changed = version_change(a->state, v->number);
        changed->knows_paths = true;
        changed->stays_with_paths = stays;
        version_mounts_derive(changed);
    }
    if (changes) service_paths_pin(a, service);
    return host_tie(a, service, wanted) || changes;
}

/* ---- a copy ---- */

static bool report_valid(const char *paths) {
    return strlen(paths) < HOST_PATHS_BYTES;
}

/* Forgets the homes that the slot's launch has made in vain: of the `remote` paths, or without those of all that were
 * never mounted. The next copy may then try another machine. */
static void paths_release(struct apply *a, const struct slot *slot, const struct task *task, const char *remote) {
    const struct policy *policy = &state_version(a->state, slot->version)->policy;
    const char *role = service_role(a->state, state_service(a->state, slot->service));
    const struct agent *agent = state_agent(a->state, task->agent);
    for (uint32_t i = 0; agent && i < policy->mount_count; i++) {
        const struct volume *v = state_volume_at(a->state, role, policy->mounts[i].name, agent->uuid);
        if (v && volume_is_path(v) && policy->mounts[i].writes &&
            (remote ? host_paths_have(remote, v->name) : v->made == VOLUME_UNMADE))
            (void)path_forget(a, v);
    }
}

/* An agent that is too old to report has only local paths, as far as anybody knows. */
void slot_paths_follow(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct version *version = state_version(a->state, slot->version);
    char remote[HOST_PATHS_BYTES];
    if (!version->knows_paths) return;
    bool reported = label_reported(a->state, task, LABEL_HOST_PATHS, report_valid, remote);
    bool ended = task->state == TASK_FINISHED || task->state == TASK_FAILED || task->state == TASK_KILLED;
    if (reported && strcmp(remote, version->remote_paths) != 0) {
        paths_release(a, slot, task, remote);
        struct version *changed = version_change(a->state, version->number);
        text_set(&changed->remote_paths, remote);
        version_mounts_derive(changed);
    }
    if (task->state == TASK_RUNNING || (ended && reported && !task->started_wall_ms))
        paths_claim(a, slot, task, slot->version);
    else if (ended && !task->started_wall_ms)
        paths_release(a, slot, task, NULL);
}
