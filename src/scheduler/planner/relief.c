/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/relief.h"

#include "scheduler/state/services/service_steps.h"

bool relief_agent_ready(const struct planner_view *view, const struct slot *slot, uint32_t agent) {
    if (view->places(view->ctx, agent) > 0) return true;
    const struct task *old = state_task(view->state, slot->old_task);
    return old && old->agent == agent && view->relieves && view->relieves(view->ctx, old);
}

bool relief_goes_first(const struct planner_view *view, const struct slot *slot, uint64_t cluster_ms) {
    const struct state *state = view->state;
    const struct task *own = state_task(state, slot->task);
    if (!own || !view->relieves || view->places(view->ctx, own->agent) > 0) return false;
    if (!view->linked(view->ctx, own->agent) || view->relieves(view->ctx, own)) return false;
    const struct agent *agent = state_agent(state, own->agent);
    for (const struct task *t = agent_task_first(agent); t; t = agent_task_after(agent, t)) {
        const struct slot *other = state_slot_of_task(state, t->number);
        if (other && other->service == slot->service && view->relieves(view->ctx, t) &&
            slot_step(state, other, cluster_ms) == STEP_begin)
            return true;
    }
    return false;
}
