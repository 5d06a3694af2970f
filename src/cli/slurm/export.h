/* SPDX-License-Identifier: Apache-2.0
 * Decides which of its submitter's variables a script gets. Pure. */
#ifndef CONCLAVE_CLI_SLURM_EXPORT_H
#define CONCLAVE_CLI_SLURM_EXPORT_H

#include "cli/slurm/directives.h"
#include "cli/slurm/job.h"

/* A part of slurm_job_flags, with the same results. `asked` is the option --export of the script `text`. */
int slurm_export_flags(const struct directive *asked, const char *text, const struct slurm_caller *caller,
                       struct buf *flags, struct buf *notes, struct err *err);

#endif
