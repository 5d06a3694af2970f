/* SPDX-License-Identifier: Apache-2.0
 * srun within a job on several machines. */
#ifndef CONCLAVE_CLI_SLURM_STEP_SRUN_H
#define CONCLAVE_CLI_SLURM_STEP_SRUN_H

#include "cli/slurm_step/job.h"

/* Runs a step, and returns the highest exit status of its tasks. */
int step_srun(struct step_job *job, int argc, char **argv);

#endif
