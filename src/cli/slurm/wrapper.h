/* SPDX-License-Identifier: Apache-2.0
 * Adds a script and the shell code that runs it to the environment variables of a task specification.
 *
 * A specification has at most SPEC_PACKED_MAX bytes, and the user's script, variables and arguments take priority. The
 * wrapper uses the remaining space: it is compressed first, and loses features only if that is not enough. */
#ifndef CONCLAVE_CLI_SLURM_WRAPPER_H
#define CONCLAVE_CLI_SLURM_WRAPPER_H

#include "services/body/compose.h"

#define SLURM_OPTIONAL_VARIABLES 15

struct slurm_script {
    const char *text; /* NULL: the command is not a Slurm script */
    bool multi_node;
    /* Variables that the minimal wrapper can run without, the most important first. Unused ones have no key. */
    Conclave__Services__Pair optional[SLURM_OPTIONAL_VARIABLES];
};

/* If the flag is --env=NAME=VALUE for an optional variable, stores it in the script and returns true. Borrows it. */
bool slurm_optional_take(struct slurm_script *script, char *flag);
/* The specification must be complete otherwise, and borrows from `script`. Prints a note if features are lost.
 * ERR_INVALID: not even the smallest wrapper fits. */
int slurm_wrapper_add(Conclave__Services__Spec *spec, const struct slurm_script *script, struct arena *arena,
                      struct err *err);

#endif
