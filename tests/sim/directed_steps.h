/* SPDX-License-Identifier: Apache-2.0
 * The steps from which test_directed.c builds its schedules. Nodes are numbered from 0. */
#ifndef CONCLAVE_TESTS_SIM_DIRECTED_STEPS_H
#define CONCLAVE_TESTS_SIM_DIRECTED_STEPS_H

#include "sim.h"

static unsigned wanted; /* argument of the conditions below */

static inline struct raft *core(struct sim *sim, unsigned n) {
    return &sim->nodes[n].raft;
}

static raft_term wanted_term;

static inline bool wanted_leads(struct sim *sim) {
    return node_leads(&sim->nodes[wanted]) && core(sim, wanted)->current_term >= wanted_term;
}

static inline bool wanted_deposed(struct sim *sim) {
    return !node_leads(&sim->nodes[wanted]);
}

static inline bool wanted_ready(struct sim *sim) {
    return wanted_leads(sim) && node_ready(&sim->nodes[wanted]);
}

/* Makes `n` the leader if it can be: only its clock runs, and everybody forgets the leader there was. */
static inline bool elect(struct sim *sim, unsigned n) {
    wanted_term = 0;
    for (unsigned i = 0; i < sim->cfg.voters; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->up && node->raft.current_term > wanted_term) wanted_term = node->raft.current_term;
        node->timers_off = i != n;
        if (!node->up || node->raft.state != RAFT_FOLLOWER) continue;
        node_enter(node);
        guard_peer_dead(node->guard, node->raft.follower_state.current_leader.id);
        node_enter(NULL);
    }
    wanted = n;
    return sim_until(sim, wanted_leads, 3000);
}

/* Lets the clock of a leader that reaches nobody run until it gives up. */
static inline void depose(struct sim *sim, unsigned n) {
    sim->nodes[n].timers_off = false;
    wanted = n;
    sim_until(sim, wanted_deposed, 3000);
    sim->nodes[n].timers_off = true;
}

static inline void begin(struct sim *sim, unsigned leader) {
    for (unsigned i = 0; i < sim->cfg.voters && !sim->result.red; i++)
        node_start(&sim->nodes[i]);
    elect(sim, leader);
    sim_until(sim, wanted_ready, 200);
    node_propose(&sim->nodes[leader], 16);
    sim_run(sim, 200); /* everybody has everything */
}

/* Everything is well again: whatever happened must now be one log. */
static inline void finish(struct sim *sim) {
    sim->filter = NULL;
    net_drop_held(sim);
    for (unsigned i = 0; i < sim->cfg.voters; i++) {
        sim->nodes[i].timers_off = sim->nodes[i].disk_held = false;
        sim->nodes[i].inflight_max = SIM_INFLIGHT_MAX;
    }
    if (!sim->result.red) nemesis_heal_and_wait(sim);
}

static inline void connect_only(struct sim *sim, unsigned mask) { /* these talk to each other, the others to nobody */
    for (unsigned i = 0; i < sim->cfg.voters; i++)
        for (unsigned j = 0; j < sim->cfg.voters; j++)
            sim->cut[i][j] = (mask >> i & 1) == 0 || (mask >> j & 1) == 0;
}

static inline void assigned(struct raft_change *req, int status) {
    (void)status;
    raft_free(req);
}

static inline bool carries(const struct raft_message *m) {
    return m->type == RAFT_IO_APPEND_ENTRIES && m->append_entries.n_entries > 0;
}

#endif
