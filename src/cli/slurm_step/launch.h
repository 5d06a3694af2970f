/* SPDX-License-Identifier: Apache-2.0
 * Describes each node's share of a step: its environment variables, and where its streams go. */
#ifndef CONCLAVE_CLI_SLURM_STEP_LAUNCH_H
#define CONCLAVE_CLI_SLURM_STEP_LAUNCH_H

#include "cli/slurm_step/layout.h"
#include "cli/slurm_step/link.h"

struct step {
    const struct step_job *job;
    struct step_request request;
    struct step_allocation allocation;
    struct step_layout layout;
    unsigned number;
    struct arena arena;
    int fds[3]; /* srun's standard streams, or the files that replace them */
    /* private */
    Conclave__Step__Launch common;
};

/* Opens the files that all tasks share, and turns the environment of this process into that of the tasks. */
int step_launch_prepare(struct step *step, struct err *err);
/* The result borrows the environment of this process, so it is valid until the next call. */
Conclave__Step__Launch step_launch_of(struct step *step, unsigned node);
void step_variable_set(const char *name, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
