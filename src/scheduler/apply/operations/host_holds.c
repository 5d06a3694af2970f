/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/operations/host_holds.h"

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/operations/spare_hosts.h"
#include "scheduler/state/volumes/volume_change.h"

enum outcome_code holds_check(struct apply *a, const struct cluster_op *op, const Conclave__Log__ClusterOpStep *step) {
    const struct agent_set agents = {step->agents, step->n_agents};
    bool takes_more = false;
    for (size_t i = 0; i < step->n_agents; i++) {
        const struct agent *agent = state_agent(a->state, step->agents[i]);
        takes_more |= agent && !agent->held;
    }
    for (size_t i = 0; i < step->n_masters; i++)
        takes_more |= !state_op_holding_master(a->state, step->masters[i]);
    if (takes_more && (op->pausing || op->canceling))
        return apply_refuse(a, "The operation is being paused or canceled");
    if (step->hold != HOLD_STOPPED || (op->hold == HOLD_STOPPED && !takes_more)) return OUTCOME_OK;
    const struct volume *volume = volume_needing_hosts(a->state, agents, NULL);
    if (volume) return apply_refuse(a, "Volume %.64s has no current replica on another host", volume->name);
    return OUTCOME_OK;
}

/* Returns the deadline for AgentEvict, which is never 0. The copies first get their x-drain period. */
static uint64_t copies_withdraw(struct apply *a, const struct agent *agent) {
    uint64_t deadline_ms = time_add(a->state->cluster_ms, 1);
    for (const struct task *t = agent_task_first(agent); t; t = agent_task_after(agent, t)) {
        const uint64_t stop_ms = t->in_slot ? copy_withdraw(a, t) : 0;
        if (stop_ms > deadline_ms) deadline_ms = stop_ms;
    }
    return deadline_ms;
}

static void agent_hold(struct apply *a, struct agent *agent, enum op_hold hold) {
    agent_touch(a->state, agent);
    agent->held = hold != HOLD_NONE;
    if (hold < HOLD_DRAINED && agent->drained_by_op) apply_drain_end(a, agent);
    if (hold >= HOLD_DRAINED && !agent_given_up(agent)) {
        if (!agent->drained) {
            agent->drained = a->index;
            agent->drained_wall_ms = a->wall_ms;
            agent->drained_by_op = true;
            volumes_forget_failures(a->state, agent);
        }
        agent->keep_copies = false;
        if (hold == HOLD_STOPPED && !agent->evicted) agent->evict_ms = copies_withdraw(a, agent);
    }
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
}

/* A host that is being removed does not return, so its volumes move too. */
static void volumes_evacuate(struct apply *a, struct agent *agent) {
    if (!agent->drained) return;
    agent_touch(a->state, agent);
    agent->move_volumes = true;
    volumes_forget_failures(a->state, agent);
}

void holds_change(struct apply *a, struct cluster_op *op, const Conclave__Log__ClusterOpStep *step) {
    const struct agent_set agents = {step->agents, step->n_agents};
    uint8_t numbers[OP_AGENTS_MAX * sizeof(uint32_t)], ids[OP_MASTERS_MAX * sizeof(uint64_t)];
    for (size_t i = 0; i < op_agent_count(op); i++) {
        struct agent *agent = agent_get(a->state, op_agent(op, i));
        if (agent && !agent_set_has(agents, agent->number)) agent_hold(a, agent, HOLD_NONE);
    }
    for (size_t i = 0; i < step->n_agents; i++) {
        struct agent *agent = agent_get(a->state, step->agents[i]);
        const bool changes = agent && (!agent->held || op->hold != step->hold);
        if (changes) agent_hold(a, agent, step->hold);
        if (changes && op->kind == OP_HOST_REMOVE) volumes_evacuate(a, agent);
        store_u32(numbers + i * sizeof(uint32_t), step->agents[i]);
    }
    for (size_t i = 0; i < step->n_masters; i++)
        store_u64(ids + i * sizeof(uint64_t), step->masters[i]);
    if (op->hold == HOLD_NONE || step->hold == HOLD_NONE) op->held_wall_ms = step->hold == HOLD_NONE ? 0 : a->wall_ms;
    op->hold = step->hold;
    bytes_set(&op->agents, step->n_agents ? numbers : NULL, step->n_agents * sizeof(uint32_t));
    bytes_set(&op->masters, step->n_masters ? ids : NULL, step->n_masters * sizeof(uint64_t));
}
