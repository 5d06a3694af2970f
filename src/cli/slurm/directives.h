/* SPDX-License-Identifier: Apache-2.0
 * Finds the options in the #SBATCH lines of a script, by the rules of sbatch(1). Pure. */
#ifndef CONCLAVE_CLI_SLURM_DIRECTIVES_H
#define CONCLAVE_CLI_SLURM_DIRECTIVES_H

#include "base/buf.h"
#include "base/err.h"
#include "wire/arena.h"

/* The options that have a meaning here. */
enum sbatch_option {
    SBATCH_ACCOUNT,
    SBATCH_ARRAY,
    SBATCH_CHDIR,
    SBATCH_CPUS_PER_GPU,
    SBATCH_CPUS_PER_TASK,
    SBATCH_DEPENDENCY,
    SBATCH_ERROR,
    SBATCH_EXCLUDE,
    SBATCH_EXPORT,
    SBATCH_GPUS,
    SBATCH_GPUS_PER_NODE,
    SBATCH_GPUS_PER_TASK,
    SBATCH_GRES,
    SBATCH_HOLD,
    SBATCH_INPUT,
    SBATCH_JOB_NAME,
    SBATCH_MEM,
    SBATCH_MEM_PER_CPU,
    SBATCH_MEM_PER_GPU,
    SBATCH_NICE,
    SBATCH_NODELIST,
    SBATCH_NODES,
    SBATCH_NO_REQUEUE,
    SBATCH_NTASKS,
    SBATCH_NTASKS_PER_NODE,
    SBATCH_OPEN_MODE,
    SBATCH_OUTPUT,
    SBATCH_PARSABLE,
    SBATCH_PARTITION,
    SBATCH_QOS,
    SBATCH_REQUEUE,
    SBATCH_SIGNAL,
    SBATCH_TIME,
    SBATCH_WAIT,
    SBATCH_OPTIONS
};

struct directive {
    const char *name;  /* its long one */
    const char *value; /* NULL: it is not given; "": it is given without a value */
    unsigned line;
};

/* Whether a line of the text begins with #SBATCH. */
bool directives_present(const char *text, size_t len);
/* Reads the last value of each option. Each option and line that is left out gets a line "NUMBER: why" in `notes`.
 * ERR_INVALID has a text of the same form. The arena needs space for a copy of the text. */
int directives_read(const char *text, struct arena *arena, struct directive ret[SBATCH_OPTIONS], struct buf *notes,
                    struct err *err);

#endif
