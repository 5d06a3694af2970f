/* SPDX-License-Identifier: Apache-2.0
 * Turns a new process into a task of a step. */
#ifndef CONCLAVE_CLI_SLURM_STEP_TASK_START_H
#define CONCLAVE_CLI_SLURM_STEP_TASK_START_H

#include "cli/slurm_step/job.h"
#include "conclave/step.pb-c.h"

/* `fds` become the standard streams of the task with this local ID. If the program cannot be started, the process
 * exits with errno, as in Slurm. */
_Noreturn void step_task_start(const struct step_job *job, const Conclave__Step__Launch *launch, unsigned local_id,
                               const int fds[3]);
/* Opens a file for output, and creates its directory if necessary. Returns -1 with errno set on failure. */
int step_output_open(const char *path, bool append);

#endif
