/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/frameworks/reconcile.h"

#include "scheduler/frameworks/events.h"

uint32_t reconcile_unknown_state(const struct state *state, const struct framework *f, const char *agent_id) {
    const struct agent *agent = agent_id ? state_agent_by_id(state, agent_id) : NULL;
    if (!framework_can(f, CAP_PARTITION_AWARE)) return TASK_LOST;
    if (!agent) return TASK_UNKNOWN;
    return agent->status == AGENT_UNREACHABLE_STATUS ? TASK_UNREACHABLE
           : agent->status == AGENT_GONE_STATUS      ? TASK_GONE_BY_OPERATOR
                                                     : TASK_GONE;
}

Mesos__V1__TaskStatus *reconcile_status(const struct leader *lead, uint32_t framework, const char *task_id,
                                        const char *agent_id, struct arena *arena) {
    const struct framework *f = state_framework(lead->state, framework);
    const struct task *task = state_task_by_id(lead->state, framework, task_id);
    if (!f) return NULL;
    bool launching = (!task || task->completed) && launching_has(&lead->launches, framework, task_id);
    if (task && !launching && !task->is_executor) return event_update(lead->state, task, true, arena);
    uint32_t state = reconcile_unknown_state(lead->state, f, agent_id);
    const char *text = "Reconciliation: Task is unknown";
    if (launching) {
        state = TASK_STAGING;
        text = "Reconciliation: Task is being launched";
    }
    return event_status_generated(task_id, agent_id, state, MESOS__V1__TASK_STATUS__REASON__REASON_RECONCILIATION, text,
                                  arena);
}
