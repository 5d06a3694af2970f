/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/silence.h"

#include "scheduler/state/homes.h"

/* Whatever the owner of the service or an operator has said about unreachable machines comes before the default. An
 * app of Marathon always has its unreachableStrategy. */
static bool has_default(const struct state *state, const struct version *version) {
    const struct config_record *config = state_config(state);
    const Conclave__Services__Restart *restart = version->parsed->restart;
    if (restart && (restart->has_unreachable_ms || restart->has_unreachable_kept)) return false;
    return version->replaces_early && !version->parsed->app && !config->agent_timeout_chosen;
}

/* Whether a second copy in the slot's place harms nothing, and could start on another machine. */
static bool is_cheap(const struct state *state, const struct slot *slot, const struct version *version) {
    const struct service *service = state_service(state, slot->service);
    return !service_single(service) && !version->parsed->global && !version->policy.writes &&
           slot_restarts(state, slot, SLOT_LOST) && slot_home(state, slot).kind == HOME_ANY;
}

uint64_t copy_early_ms(const struct state *state, const struct task *task) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    if (!slot || (task->number != slot->task && task->number != slot->old_task)) return UINT64_MAX;
    if (task->state == TASK_UNREACHABLE || task_state_terminal(task->latest_state)) return UINT64_MAX;
    const struct version *version = state_version(state, task->number == slot->task ? slot->version : slot->old_version);
    if (version->policy.restart.unreachable_after_ms) return version->policy.restart.unreachable_after_ms;
    return has_default(state, version) && is_cheap(state, slot, version) ? SILENCE_EARLY_MS : UINT64_MAX;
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
