/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/obligations.h"

#include <string.h>

#include "base/check.h"

enum obligation obligation_of_task(const struct state *state, const struct task *task) {
    if (task->completed || task_state_terminal(task->latest_state)) return OWES_NOTHING;
    const struct agent *agent = state_agent(state, task->agent);
    if (agent->status != AGENT_ACTIVE) return OWES_NOTHING;
    if (task_kill_wanted(state, task)) return OWES_KILL;
    return task->confirmed ? OWES_NOTHING : OWES_LAUNCH;
}

struct hash128 obligation_digest(const struct state *state, const struct agent *agent, const uint64_t *skip,
                                 size_t skip_count) {
    struct hash128 sum = {0, 0};
    size_t next_skip = 0;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        while (next_skip < skip_count && skip[next_skip] < task->number)
            next_skip++;
        if (next_skip < skip_count && skip[next_skip] == task->number) continue;
        if (!task->confirmed || task->unacked) continue;
        const struct framework *framework = state_framework(state, task->framework);
        sum = hash128_add(sum, task_digest(framework->id, task->id, task->launch, task->state));
    }
    return sum;
}

uint64_t agent_forget_at(const struct state *state, const struct agent *agent) {
    if (agent->status == AGENT_ACTIVE || agent->revoked) return UINT64_MAX;
    if (agent->status == AGENT_FORGOTTEN_STATUS) return 0;
    return time_add(agent->away_cluster_ms, state_config(state)->agent_forget_ms);
}

bool agent_forget_helps(const struct agent *agent) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (!task->unacked || !task_state_terminal(task->state)) return true;
    return agent->task_count == 0;
}

uint64_t framework_deadline(const struct state *state, const struct framework *framework, uint64_t *ret_since) {
    if (framework->status == FRAMEWORK_DISCONNECTED) {
        *ret_since = framework->since;
        return time_add(framework->since_cluster_ms, framework->failover_timeout_ms);
    }
    const struct leader_record *leader = state_leader(state);
    if (framework->status != FRAMEWORK_CONNECTED || framework->subscribed >= leader->index) return UINT64_MAX;
    /* Connected under an earlier term: a change of leader is no disconnect, but it must show up in this term. */
    uint64_t grace = state_config(state)->framework_reregister_timeout_ms;
    if (framework->failover_timeout_ms > grace) grace = framework->failover_timeout_ms;
    *ret_since = leader->index;
    return time_add(leader->cluster_ms, grace);
}
