/* SPDX-License-Identifier: Apache-2.0
 * Agents that operators take away: drain.h has the rules. */
#include "scheduler/state/drain.h"

#include <inttypes.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/volumes/volume_change.h"

/* A repeated drain keeps the agent's deadline, unless the command gives a new one. */
enum outcome_code apply_agent_drain(struct apply *a, const Conclave__Log__AgentDrain *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = apply_agent_named(a, c->agent_id, &code);
    if (!agent) return code;
    if (c->has_within_ms ? c->keep_copies : c->mark_gone || c->has_max_grace_ms)
        return apply_refuse(a,
                            "mark_gone and max_grace_ms require within_ms, which cannot be combined with keep_copies");
    if (c->move_volumes && c->keep_copies)
        return apply_refuse(a, "move_volumes and keep_copies are mutually exclusive");
    bool stricter = c->has_within_ms || c->move_volumes || (agent->keep_copies && !c->keep_copies);
    if (agent->drained && !stricter && !agent->drained_by_op) return OUTCOME_NO_CHANGE;
    agent_touch(a->state, agent);
    agent->keep_copies = c->keep_copies && !agent->held;
    agent->drained_by_op = false; /* The drain now outlasts the operation. */
    agent->move_volumes |= c->move_volumes;
    if (c->move_volumes || !agent->drained) volumes_forget_failures(a->state, agent);
    if (!agent->drained) {
        agent->drained = a->index;
        agent->drained_wall_ms = a->wall_ms;
    }
    if (c->has_within_ms) {
        uint64_t evict_ms = time_add(a->state->cluster_ms, c->within_ms);
        agent->evict_ms = evict_ms ? evict_ms : 1; /* 0 is no time */
        agent->evicted = false;
        agent->mark_gone = c->mark_gone;
        agent->has_max_grace = c->has_max_grace_ms;
        agent->max_grace_ms = c->max_grace_ms;
    }
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    return OUTCOME_OK;
}

enum outcome_code apply_agent_undrain(struct apply *a, const Conclave__Log__AgentUndrain *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = apply_agent_named(a, c->agent_id, &code);
    if (!agent) return code;
    if (!agent->drained) return OUTCOME_NO_CHANGE;
    const struct cluster_op *op = agent->held ? state_op_running(a->state) : NULL;
    if (op && op->hold >= HOLD_DRAINED)
        return apply_refuse(
            a, "Operation %" PRIu64 " is working on %.64s: wait for it, or run conclave operation cancel %" PRIu64,
            op->number, agent->hostname, op->number);
    apply_drain_end(a, agent);
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    return OUTCOME_OK;
}

void apply_drain_renew(struct apply *a, struct agent *agent) {
    if (!agent->drained) return;
    agent_touch(a->state, agent);
    agent->drained = a->index;
}

void apply_drain_end(struct apply *a, struct agent *agent) {
    agent_touch(a->state, agent);
    agent_drain_clear(agent);
}

/* The tasks of an unreachable agent are killed when it returns. */
enum outcome_code apply_agent_evict(struct apply *a, const Conclave__Log__AgentEvict *c) {
    struct agent *agent = agent_get(a->state, c->agent);
    if (!agent) return OUTCOME_NOT_FOUND;
    if (agent->evict_ms != c->evict_ms || !agent_evict_due(agent, a->state->cluster_ms)) return OUTCOME_NO_CHANGE;
    agent_touch(a->state, agent);
    agent->evicted = true;
    for (struct queue *at = agent->tasks.next; at != &agent->tasks; at = at->next) {
        struct task *task = QUEUE_ENTRY(at, struct task, on_agent);
        if (task->in_batch && apply_evict(a, task)) continue;
        if (!task_state_terminal(task->latest_state)) apply_kill(a, task, STATE_GRACE_DEFAULT);
    }
    return OUTCOME_OK;
}
