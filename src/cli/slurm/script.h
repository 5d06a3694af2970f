/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/slurm lets `conclave batch run` take a script that was written for sbatch (docs/FROM-SLURM.md).
 * It only rewrites the command line, so masters and agents know nothing of Slurm.
 *
 *   directives.c  finds the options in the #SBATCH lines, and values.c reads their values
 *   job.c         turns them into flags and variables
 *   export.c      chooses the submitter's variables, and unmet.c finds those that the script will miss
 *   submission.c  adds the options on the command line of sbatch
 *   calls.c       names what the script asks of Slurm's programs in vain, by the table in srun_options.c
 *   script.c      reads the file, and adds it and the shell scripts as a variable, which packed.c makes smaller
 *   wrapper.sh    is the task's command, and srun.sh and scontrol.sh are the script's; all three use common.sh */
#ifndef CONCLAVE_CLI_SLURM_SCRIPT_H
#define CONCLAVE_CLI_SLURM_SCRIPT_H

#include "cli/slurm/job.h"
#include "wire/arena.h"

struct slurm_command {
    int argc;
    char **argv;
    const char *text; /* of the script, once the line is replaced */
};

/* Whether it is a file with #SBATCH lines. */
bool slurm_is_script(const char *path);

/* line->argv[first] is the first word behind the flags. If that is a file with #SBATCH lines, this prints the notes on
 * them, and replaces *line by one from the arena. Otherwise it leaves *line alone. ERR_INVALID names file and line. */
int slurm_command_rewrite(struct slurm_command *line, int first, const struct slurm_given *given, struct arena *arena,
                          struct err *err);

#endif
