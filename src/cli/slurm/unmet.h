/* SPDX-License-Identifier: Apache-2.0
 * Finds the variables and shell functions that a script uses and will not get. Pure.
 *
 * It does not parse the shell's language. It names nothing that the script may provide itself. */
#ifndef CONCLAVE_CLI_SLURM_UNMET_H
#define CONCLAVE_CLI_SLURM_UNMET_H

#include "base/buf.h"

#define UNMET_NAMED_MAX 12

struct unmet_sources {
    char *(*variable)(const char *name);             /* the submitter's, as getenv */
    bool (*gets)(const void *ctx, const char *name); /* whether the task will have it */
    const void *ctx;
    bool image; /* it may have any variable or command */
};

/* Appends up to UNMET_NAMED_MAX of them in their order, as in "$SCRATCH, module". Returns false if the script may
 * use others: it reads further files, or is not for a shell. */
bool slurm_unmet_find(const char *script, const struct unmet_sources *sources, struct buf *ret);

#endif
