/* SPDX-License-Identifier: Apache-2.0
 * Decides which of its submitter's variables a script gets. Pure.
 *
 * With sbatch, with the flag --export of `conclave batch run`, and with a line that says ALL, they are a sealed
 * environment. Otherwise a few search paths and those that the script names are ordinary variables of the batch. */
#ifndef CONCLAVE_CLI_SLURM_EXPORT_H
#define CONCLAVE_CLI_SLURM_EXPORT_H

#include "cli/slurm/directives.h"
#include "cli/slurm/job.h"

/* A part of slurm_job_flags, with the same results. `asked` is the script's option --export. */
int slurm_export_flags(const struct directive *asked, const struct slurm_caller *caller, struct buf *flags,
                       struct buf *notes, struct err *err);
/* Whether the shell around a script with these flags must be bash. Debian's sh would drop exported functions. */
bool slurm_export_needs_bash(const struct slurm_given *given, const struct buf *flags);
/* Whether an entry of an environment has a name that Debian's sh does not pass on. */
bool slurm_export_is_function(const char *entry);

/* Writes the environment (wire/secrets/environment.h) that a value of --export stands for. `own` are the caller's
 * entries. A task that is `abroad`, in an image or as another user, gets no search paths by ALL. Each variable that was
 * asked for in vain gets a line in `notes`. Neither those nor ERR_INVALID have a value. */
int slurm_export_collect(const char *list, char *const *own, bool abroad, struct buf *ret, struct buf *notes,
                         struct err *err);

#endif
