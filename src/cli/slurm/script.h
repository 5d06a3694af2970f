/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/slurm lets `conclave batch run` take a script that was written for sbatch (docs/FROM-SLURM.md).
 * It runs only in the CLI, so masters and agents know nothing of Slurm.
 *
 *   directives.c  finds the options in the #SBATCH lines, and values.c reads their values
 *   job.c         turns them into flags and variables, and reads.c finds the variables that the script depends on
 *   export.c      chooses the submitter's variables, and unmet.c finds those that the script will miss
 *   submission.c  adds the options on the command line of sbatch
 *   calls.c       names what the script asks of Slurm's programs in vain, by the table in srun_options.c
 *   script.c      reads the file, and rewrites the command line
 *   wrapper.c     adds the script and the shell code as variables, which packed.c compresses
 *   wrapper.sh    is the task's command, and srun.sh and scontrol.sh are the script's; all three use common.sh
 *   span.sh       extends the wrapper for a job on several machines, whose srun is in cli/slurm_step */
#ifndef CONCLAVE_CLI_SLURM_SCRIPT_H
#define CONCLAVE_CLI_SLURM_SCRIPT_H

#include "cli/slurm/job.h"
#include "cli/slurm/wrapper.h"
#include "wire/arena.h"

struct slurm_command {
    int argc;
    char **argv;
    struct slurm_script script; /* for slurm_wrapper_add, once the line is replaced */
};

/* Whether it is a file with #SBATCH lines. */
bool slurm_is_script(const char *path);

/* line->argv[first] is the first word behind the flags. If that is a file with #SBATCH lines, this prints the notes on
 * them, and replaces *line by one from the arena. Otherwise it leaves *line alone. ERR_INVALID names file and line. */
int slurm_command_rewrite(struct slurm_command *line, int first, const struct slurm_given *given, struct arena *arena,
                          struct err *err);

#endif
