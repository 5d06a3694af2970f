/* SPDX-License-Identifier: Apache-2.0
 * Keeps images on the machines that would take over a copy, so that a failover needs no registry. Pure.
 *
 * A copy that follows a replicated volume has one such machine, that of the secondary. Any other service with
 * x-failover gets up to STANDBYS_WANTED, which in a small cluster are all machines. The choice is remembered only in
 * the table of prepulls.h, and depends on the stack's name, so that a new leader mostly makes the same one. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_STANDBY_IMAGES_H
#define CONCLAVE_SCHEDULER_PLANNER_STANDBY_IMAGES_H

#include "scheduler/planner/prepulls.h"

#define STANDBYS_WANTED 4

struct standby_images { /* all zeros is the start */
    uint64_t after;     /* the round continues after this service; 0: it is over */
    uint64_t round_ms, rounds;
};

/* Does one piece of the round over all services. A round begins once a second. */
void standby_images_run(struct standby_images *s, const struct state *state, struct prepulls *table, uint64_t now_ms);
/* Whether the replacement of a copy should go to a machine that has the version's image. */
bool version_has_standbys(const struct version *version);
/* Whether a copy that runs on the agent keeps the version's image there. */
bool agent_runs_version(const struct state *state, const struct agent *agent, const struct version *version);
bool agent_stands_by(const struct state *state, const struct prepulls *table, const struct agent *agent,
                     const struct version *version);
/* Returns an agent that has the version's image and room for a copy, or 0. */
uint32_t standby_with_room(const struct state *state, const struct prepulls *table, const struct version *version);

#endif
