/* SPDX-License-Identifier: Apache-2.0
 * Numbers the steps that srun starts from this member, and records the CPUs that they use.
 *
 * All calls of srun share one file. A record counts only while its srun holds a lock on it. */
#ifndef CONCLAVE_CLI_SLURM_STEP_CLAIMS_H
#define CONCLAVE_CLI_SLURM_STEP_CLAIMS_H

#include "cli/slurm_step/layout.h"

/* Places the step, and claims its CPUs until the process exits. With `waits`, it first waits until they are free. */
int step_claim(const struct step_job *job, const struct step_allocation *allocation, bool waits,
               struct step_layout *layout, unsigned *ret_step, struct err *err);

#endif
