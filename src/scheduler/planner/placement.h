/* SPDX-License-Identifier: Apache-2.0
 * Says whether a copy of a service fits a machine, and if not, why. Pure.
 *
 * The planner and `conclave why` both ask this function. So the two cannot disagree, and no reason has to be stored.
 * machines.h chooses among the machines that fit. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PLACEMENT_H
#define CONCLAVE_SCHEDULER_PLANNER_PLACEMENT_H

#include "scheduler/state/services.h"

enum misfit {
    MISFIT_NONE,
    MISFIT_UNREACHABLE, /* or given up */
    MISFIT_CONSTRAINT,  /* `what` is the constraint */
    MISFIT_TOO_SMALL,   /* even if it were empty; `what` is the resource */
    MISFIT_DRAINED,
    MISFIT_PER_MACHINE, /* it has as many copies as one machine may have */
    MISFIT_FULL,        /* other tasks use it; `what` is the resource */
    MISFIT_NOT_READY    /* the agent has no link to the leader, or says that it can start nothing */
};

struct placement {
    enum misfit misfit;
    const char *what; /* borrowed from the version; NULL where the misfit has none */
};

/* `ready` is what only the leader knows about the agent; other masters say true. `leaving` is a copy on this agent
 * that would make room, or NULL. */
struct placement placement_judge(const struct state *state, const struct version *version, const struct agent *agent,
                                 bool ready, const struct task *leaving);

/* Whether the agent was unreachable together with the copy's machine, and has been back for less than agent_timeout_ms.
 * It does not replace the copy then, because that machine is likely to return too. */
bool placement_awaits_return(const struct state *state, const struct task *unreachable, const struct agent *agent,
                             uint64_t cluster_ms);

#endif
