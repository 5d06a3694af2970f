/* SPDX-License-Identifier: Apache-2.0
 * Decides how many tasks a step has, and on which nodes they run, by the rules of Slurm 22.05. Pure. */
#ifndef CONCLAVE_CLI_SLURM_STEP_LAYOUT_H
#define CONCLAVE_CLI_SLURM_STEP_LAYOUT_H

#include "base/buf.h"
#include "cli/slurm_step/request.h"

struct step_allocation {
    unsigned count;
    char *names[STEP_NODES_MAX];
    unsigned tasks;         /* that the job has requested; 0: none */
    unsigned cpus_per_node; /* the same on all nodes */
    unsigned cpus_per_task; /* unless the step says otherwise */
};

struct step_layout {
    unsigned tasks, nodes, cpus_per_task;
    bool cyclic;
    unsigned members[STEP_NODES_MAX]; /* by the node's ID in the step; ascending */
    /* private */
    enum { NODE_EXCLUDED, NODE_ALLOWED, NODE_REQUIRED } choices[STEP_NODES_MAX]; /* by member */
};

/* Decides everything except `members`. Appends a line to `warnings` for each part of the request that it overrides. */
int step_layout_plan(struct step_layout *ret, const struct step_request *request,
                     const struct step_allocation *allocation, struct buf *warnings, struct err *err);
/* Chooses the members on which other steps use the fewest CPUs. Returns whether the tasks fit beside those steps. */
bool step_layout_place(struct step_layout *layout, const struct step_allocation *allocation, const unsigned *used_cpus);
unsigned step_layout_count(const struct step_layout *layout, unsigned node);
unsigned step_layout_task_id(const struct step_layout *layout, unsigned node, unsigned local_id);

#endif
