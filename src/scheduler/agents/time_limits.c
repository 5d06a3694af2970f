/* SPDX-License-Identifier: Apache-2.0
 * Agents enforce time limits, so an update of a batch has to reach those that run its tasks. The order is not
 * acknowledged. It is repeated whenever an agent connects, and the agent keeps it on its disk. */
#include "scheduler/agents/private.h"
#include "scheduler/state/batches/batches.h"

static bool changes_time_limits(const struct agent_link *l) {
    return (l->capabilities & CONCLAVE__LINK__CAPABILITY__CHANGES_TIME_LIMITS) != 0;
}

static void time_limit_send(struct agents *a, struct agent_link *l, const struct task *task, uint64_t limit_ms) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    Conclave__Log__LaunchId id = agents_launch_id(task->launch);
    Conclave__Link__TimeLimit order = CONCLAVE__LINK__TIME_LIMIT__INIT;
    order.fence = &fence;
    order.launch = &id;
    order.framework_id = state_framework(a->lead->state, task->framework)->id;
    order.task_id = task->id;
    order.limit_ms = limit_ms;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(TIME_LIMIT), &order.base);
}

/* An attempt on an agent that was unreachable may not have rejoined its batch yet, so `in_batch` does not decide. */
void agents_time_limits_serve(struct agents *a, struct agent_link *l) {
    const struct state *state = a->lead->state;
    const struct agent *agent = state_agent(state, l->agent);
    if (!agent || l->merging || !changes_time_limits(l) || state_batch_count(state) == 0) return;
    for (const struct task *task = agent_task_first(agent); task && l->link; task = agent_task_after(agent, task)) {
        const struct framework *framework = state_framework(state, task->framework);
        const struct batch *batch = framework && framework->of_batches ? batch_of_task(state, task) : NULL;
        if (batch && batch->has_new_time_limit) time_limit_send(a, l, task, batch->new_time_limit_ms);
    }
}

const struct agent *agents_with_fixed_time_limit(struct agents *a, const struct batch *batch) {
    const struct state *state = a->lead->state;
    for (uint64_t number = 0; (number = bits_next(&batch->tasks, number));) {
        const uint32_t agent = state_task(state, number)->agent;
        const struct agent_link *l = agents_link_of(a, agent);
        if (l && !changes_time_limits(l)) return state_agent(state, agent);
    }
    return NULL;
}

const struct agent *agents_absent_from_batch(struct agents *a, const struct batch *batch) {
    const struct state *state = a->lead->state;
    for (uint64_t number = 0; (number = bits_next(&batch->tasks, number));) {
        const uint32_t agent = state_task(state, number)->agent;
        if (!agents_link_of(a, agent)) return state_agent(state, agent);
    }
    return NULL;
}
