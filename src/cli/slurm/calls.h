/* SPDX-License-Identifier: Apache-2.0
 * Finds where a script calls the programs of Slurm, and names what will not go as it does there. Pure.
 *
 * It reads words, and is no shell. What variables or other files hide from it, srun.sh names when it meets it. */
#ifndef CONCLAVE_CLI_SLURM_CALLS_H
#define CONCLAVE_CLI_SLURM_CALLS_H

#include "base/buf.h"

/* What the #SBATCH lines ask for, and so what a plain srun starts. */
struct slurm_spread {
    uint64_t nodes, tasks;
    bool counted;  /* They state the tasks. */
    unsigned line; /* that decides them */
    enum { SPREAD_ONE_MACHINE, SPREAD_GANG, SPREAD_MULTI_NODE } kind;
};

/* Appends notes as directives_read does, and to `named` each option of srun that a note says is left out, behind a
 * comma. */
void slurm_calls_note(const char *text, struct slurm_spread job, struct buf *named, struct buf *notes);

#endif
