/* SPDX-License-Identifier: Apache-2.0
 * `conclave batch run` for the command sbatch. */
#ifndef CONCLAVE_CLI_BATCH_RUN_H
#define CONCLAVE_CLI_BATCH_RUN_H

#include "cli/slurm/job.h"

/* argv is as for `conclave batch run`, and the first word behind its flags is the script's name. It makes the batch,
 * and prints only notes and errors. Returns the exit status. */
int batch_script_submit(int argc, char **argv, const struct slurm_submission *submission, uint64_t *ret_number);

#endif
