/* SPDX-License-Identifier: Apache-2.0
 * The faults of mode q. Each follows the start of a phase, and ends by itself. */
#include "scheduler/state/command.h"
#include "scheduler/state/volumes/replicas.h"
#include "upkeep.h"

/* Returns NULL if there is none. */
static struct server *server_pick(struct cluster *c, bool is_held) {
    struct server *found = NULL;
    unsigned count = 0;
    SERVERS_EACH(s, c)
    if (s->is_held == is_held && !s->is_removed && nemesis_one_in(c, ++count)) found = s;
    return found;
}

static void fault_note(struct cluster *c, enum strike first) {
    const struct upkeep *u = c->upkeep;
    c->struck[u->kind == OP_HOST_REMOVE ? STRIKE_REMOVAL_FAULT : first + (u->phase - PHASE(CHECK))] = true;
}

/* A frozen leader wakes up after its successor has taken over, and may send old orders. */
static void leader_kill(struct cluster *c) {
    struct host *leader = nemesis_leader(c);
    const uint64_t how = nemesis_pick(c, 0, 3), ms = nemesis_pick(c, 500, 10000);
    if (leader == NULL || !nemesis_may(c, "the leader %s in phase %u", leader->name, c->upkeep->phase)) return;
    fault_note(c, STRIKE_LEADER_AT_CHECK);
    if (how == 0)
        server_power_off(c, server_of(leader), ms);
    else if (how == 1)
        leader->paused_until_us = c->now_us + ms * MS;
    else
        server_process_kill(leader, ms);
}

/* Some outages outlast the timeout of a step. */
static void server_kill(struct cluster *c, struct server *s) {
    const uint64_t how = nemesis_pick(c, 0, 3), ms = nemesis_pick(c, 500, nemesis_one_in(c, 2) ? 80000 : 20000);
    if (how == 0 && s->machine != NULL)
        server_process_kill(s->machine->h, ms);
    else if (how == 1 && s->master != NULL)
        server_process_kill(s->master, ms);
    else
        server_power_off(c, s, ms);
}

/* Between two waves, any host may be the next one. */
static void host_kill(struct cluster *c) {
    struct server *s = c->upkeep->leaving ? c->upkeep->leaving : server_pick(c, c->upkeep->hold != HOLD_NONE);
    if (s == NULL || !nemesis_may(c, "the host %s in phase %u", s->name, c->upkeep->phase)) return;
    fault_note(c, STRIKE_HOST_AT_CHECK);
    server_kill(c, s);
}

static void second_host_kill(struct cluster *c) {
    struct server *s = server_pick(c, false);
    if (s == NULL || !nemesis_may(c, "the second host %s in phase %u", s->name, c->upkeep->phase)) return;
    c->struck[STRIKE_SECOND_HOST] = true;
    server_kill(c, s);
}

/* Fails a host that a removal depends on: the other replica's, together with the leaving one, or another voter's. */
static void partner_kill(struct cluster *c) {
    struct server *leaving = c->upkeep->leaving;
    const bool of_replica = has_complete_replica(leaving, "rows") && !nemesis_one_in(c, 3);
    SERVERS_EACH(s, c) {
        if (s == leaving || !(of_replica ? has_complete_replica(s, "rows") : s->master != NULL)) continue;
        if (!nemesis_may(c, "the partner %s of the leaving host", s->name)) return;
        c->struck[STRIKE_SECOND_HOST] = true;
        server_power_off(c, s, nemesis_pick(c, 20000, 60000));
        if (of_replica) server_power_off(c, leaving, nemesis_pick(c, 20000, 60000));
        return;
    }
}

static void fault_inject(void *cluster) {
    struct cluster *c = cluster;
    const uint64_t choice = nemesis_pick(c, 0, 5);
    if (c->upkeep->status != OP_RUNNING) return;
    if (c->upkeep->leaving != NULL && nemesis_one_in(c, 2)) {
        partner_kill(c);
        return;
    }
    if (choice < 2) leader_kill(c);
    if (choice == 2 || choice == 3) host_kill(c);
    if (choice > 3 || nemesis_one_in(c, 4)) second_host_kill(c);
}

/* The last phase occurs only once and ends at once, so it always gets a fault. */
void upkeep_fault_plan(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    const bool is_last = u->phase == PHASE(FINISH);
    if (!is_last && (u->is_calm || u->faults_left == 0 || !nemesis_one_in(c, u->leaving ? 2 : u->fault_one_in))) return;
    if (!is_last) u->faults_left--;
    const uint64_t most_ms = is_last || nemesis_one_in(c, 2) ? 20 : 2500;
    world_at(&c->hosts[OPERATOR_PLACE], nemesis_pick(c, 0, most_ms * MS), fault_inject, c);
}

void upkeep_outage_await(struct cluster *c) {
    struct server *s = server_pick(c, false);
    if (s == NULL || !nemesis_may(c, "the second host %s before a resume", s->name)) return;
    c->struck[STRIKE_SECOND_HOST] = true;
    server_power_off(c, s, nemesis_pick(c, 25000, 50000));
    cluster_run(c, 20000);
}

/* ---- a faulty leader ---- */

static bool has_two_replicas(const struct state *state) {
    for (const struct volume *v = NULL; (v = state_replicated_after(state, v));)
        if (volume_secondary(state, v) != NULL) return true;
    return false;
}

/* The real driver never proposes these, so only this reaches the guards in apply. */
void upkeep_forge(struct cluster *c) {
    struct host *leader = nemesis_leader(c);
    const struct cluster_op *op = leader != NULL ? state_op_running(leader->state) : NULL;
    Conclave__Log__ClusterOpStep step = CONCLAVE__LOG__CLUSTER_OP_STEP__INIT;
    uint32_t agents[ALL_AGENTS_MAX];
    if (op == NULL || op->kind == OP_HOST_REMOVE || op->hold == HOLD_NONE || op->canceling) return;
    step.operation = op->number;
    step.step = op->step;
    step.status = OP_RUNNING;
    step.message = (char *)"forged";
    step.agents = agents;
    step.has_hold = true;
    step.hold = HOLD_IN_SERVICE;
    for (const struct agent *a = NULL; (a = state_agent_next(leader->state, a ? a->number : 0));)
        agents[step.n_agents++] = a->number;
    const uint64_t choice = nemesis_pick(c, 0, 2);
    if (op->pausing) {
        if (op_agent_count(op) == step.n_agents) return; /* It must take a further host. */
    } else if (choice == 0) {
        host_command(leader,
                     COMMAND(cluster_op_begin, .kind = op->kind, .target = step.message, .user = op->user)->message);
        return;
    } else if (choice == 1 && has_two_replicas(leader->state)) {
        step.hold = HOLD_STOPPED;
    } else {
        step.step--;
    }
    host_command(leader, COMMAND_OF(cluster_op_step, &step)->message);
}
