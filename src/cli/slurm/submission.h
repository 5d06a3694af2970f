/* SPDX-License-Identifier: Apache-2.0
 * Lets the options on the command line of sbatch win over the lines of its script. Pure. */
#ifndef CONCLAVE_CLI_SLURM_SUBMISSION_H
#define CONCLAVE_CLI_SLURM_SUBMISSION_H

#include "cli/slurm/directives.h"
#include "cli/slurm/job.h"

/* Adds an option to the text for slurm_submission.options. `value` may be NULL. False: it has a line feed. */
bool submission_option_add(struct buf *options, const char *name, const char *value);
/* Follows directives_read, and has its results. An option of the command line has the line 0. Does nothing for NULL. */
int submission_overlay(const struct slurm_submission *submission, struct arena *arena,
                       struct directive of[SBATCH_OPTIONS], struct buf *notes, struct err *err);

#endif
