/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/silence.h"

#include "scheduler/state/volumes/homes.h"
#include "services/spec/spec_failover.h"

static bool states_own_timer(const struct version *version) {
    const Conclave__Services__Restart *restart = version->parsed->restart;
    return restart &&
           (restart->has_unreachable_ms || restart->has_unreachable_kept || restart->has_unreachable_after_ms);
}

/* Whatever the owner of the service or an operator has said about unreachable machines comes before the default. An
 * app of Marathon always has its unreachableStrategy. */
static bool has_default(const struct state *state, const struct version *version) {
    const struct config_record *config = state_config(state);
    if (states_own_timer(version)) return false;
    return version->replaces_early && !version->parsed->app && !config->agent_timeout_chosen;
}

/* Whether a second copy in the slot's place harms nothing, and could start on another machine. */
static bool is_cheap(const struct state *state, const struct slot *slot, const struct version *version) {
    const struct service *service = state_service(state, slot->service);
    return !service_single(service) && !version->parsed->global && !version->policy.writes &&
           slot_restarts(state, slot, SLOT_LOST) && slot_home(state, slot).kind == HOME_ANY;
}

/* Returns the version of a copy that can still be marked as unreachable, or NULL. */
static const struct version *markable_version(const struct state *state, const struct task *task,
                                              const struct slot **ret_slot) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    if (!slot || (task->number != slot->task && task->number != slot->old_task)) return NULL;
    if (task->state == TASK_UNREACHABLE || task_state_terminal(task->latest_state)) return NULL;
    *ret_slot = slot;
    return state_version(state, task->number == slot->task ? slot->version : slot->old_version);
}

uint64_t copy_early_ms(const struct state *state, const struct task *task) {
    const struct slot *slot;
    const struct version *version = markable_version(state, task, &slot);
    if (!version) return UINT64_MAX;
    if (version->policy.restart.unreachable_after_ms) return version->policy.restart.unreachable_after_ms;
    return has_default(state, version) && is_cheap(state, slot, version) ? SILENCE_EARLY_MS : UINT64_MAX;
}

bool copy_fails_over(const struct state *state, const struct task *task) {
    const struct slot *slot;
    const struct version *version = markable_version(state, task, &slot);
    if (!version || !spec_has_failover(version->parsed) || states_own_timer(version)) return false;
    if (version->parsed->global || version->parsed->schedule || version->parsed->exclusive) return false;
    return slot_restarts(state, slot, SLOT_LOST);
}
