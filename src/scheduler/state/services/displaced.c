/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/displaced.h"

#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/volumes/written_files.h"

bool slot_lacks_copy(const struct state *state, const struct slot *slot) {
    if (!slot || slot->old_task || slot->result != SLOT_OPEN) return false;
    return (!slot->task || copy_unreachable(state, slot->task)) &&
           slot_wanted(state_service(state, slot->service), slot);
}

bool slot_awaits_room(const struct state *state, const struct slot *slot) {
    if (!slot || !slot->old_task) return slot_lacks_copy(state, slot);
    if (state_config(state)->level < ROOM_FOR_UPDATES_LEVEL || slot->task || slot->result != SLOT_OPEN) return false;
    return slot->version != slot->old_version && slot_wanted(state_service(state, slot->service), slot);
}

bool version_is_movable(const struct state *state, const struct version *version) {
    const struct service *service = state_service(state, version->service);
    const struct policy *policy = &version->policy;
    if (service->job || version->parsed->global || version->parsed->network_of) return false;
    if (policy_has_home(policy) || policy->lease_ms || policy->counts) return false;
    return !version_has_kept_files(state, version) && !service_pace(state, service).stop_first;
}

bool slot_may_be_displaced(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const enum slot_phase phase = slot_phase(slot);
    if (state_config(state)->level < DISPLACEMENT_LEVEL) return false;
    if (phase != SLOT_SERVING && phase != SLOT_STARTING) return false;
    if (service->phase != SERVICE_STEADY || slot->version != service->version || !slot_wanted(service, slot))
        return false;
    const struct task *copy = state_task(state, slot->task);
    if (copy->kill_wanted || task_state_terminal(copy->latest_state) || copy_unreachable(state, slot->task))
        return false;
    return version_is_movable(state, state_version(state, slot->version));
}
