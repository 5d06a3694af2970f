/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/ephemeral.h"

#include "scheduler/state/drain.h"

bool agent_may_leave(const struct state *state, const struct agent *agent) {
    if (!agent->ephemeral || agent_given_up(agent)) return false;
    const struct volume_list *volumes = state_volumes_of(state, agent);
    for (const struct volume *v = NULL; (v = neighbour_after(volumes, v));)
        if (volume_relied_on(v)) return false;
    return true;
}

bool agent_powered_off(const struct agent *agent) {
    return agent->shutdown_wall_ms && !agent->reboots &&
           (agent->status != AGENT_ACTIVE || agent_running_tasks(agent) == 0);
}

uint64_t agent_vanished_at(const struct state *state, const struct agent *agent) {
    if (!agent->ephemeral || agent->status != AGENT_UNREACHABLE_STATUS) return UINT64_MAX;
    return time_add(agent->away_cluster_ms, EPHEMERAL_TIMEOUTS * state_config(state)->agent_timeout_ms);
}

bool agent_has_task_to_lose(const struct agent *agent) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (!task_state_terminal(task->latest_state) && !task->kill_wanted && !task_lost_by_master(task)) return true;
    return false;
}
