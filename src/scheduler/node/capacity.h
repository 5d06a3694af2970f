/* SPDX-License-Identifier: Apache-2.0
 * What all active agents have together, and what tasks have of it: for whoever watches the cluster. Pure.
 *
 * The agents are summed in pieces, so that the state thread has time for other things between them. The sums are exact
 * if all agents fit into one piece. Otherwise they come from the last complete pass, and are unknown until the first
 * one is over. */
#ifndef CONCLAVE_SCHEDULER_NODE_CAPACITY_H
#define CONCLAVE_SCHEDULER_NODE_CAPACITY_H

#include "scheduler/state/state.h"

#define CAPACITY_PIECE 2000u /* agents: less than 1 ms of CPU time */

struct capacity { /* begins as all zero */
    struct resources total, used, reserved;
    bool known; /* the three above are those of a whole pass */
    /* The pass under way. */
    bool adding;
    uint32_t last; /* number of the last agent that is in it */
    struct resources next_total, next_used, next_reserved;
};

/* Somebody wants to know: begins a pass, or goes on with it. */
void capacity_refresh(struct capacity *c, const struct state *state, uint32_t piece);
/* At each tick of the master: goes on with a pass that has begun. */
void capacity_tick(struct capacity *c, const struct state *state, uint32_t piece);
void capacity_done(struct capacity *c);

#endif
