/* SPDX-License-Identifier: Apache-2.0
 * The options of srun(1), from Slurm 22.05 on, and what srun.sh does with each. Pure. */
#ifndef CONCLAVE_CLI_SLURM_SRUN_OPTIONS_H
#define CONCLAVE_CLI_SLURM_SRUN_OPTIONS_H

#include "base/buf.h"

#define SRUN_OPTIONS_MAX 160

/* The letters are those of the table that srun.sh reads. */
enum srun_value { SRUN_NO_VALUE = '0', SRUN_VALUE = '1', SRUN_ATTACHED_VALUE = '2' /* optional, so never a word */ };
enum srun_fate {
    SRUN_HONOURED = 'h',
    SRUN_LEFT_OUT = 'l', /* the same commands run without it */
    SRUN_REFUSED = 'r'   /* other commands would run, or elsewhere */
};

struct srun_option {
    const char *name; /* with its two dashes */
    char letter;      /* or 0 */
    enum srun_value value;
    enum srun_fate fate;
};

extern const struct srun_option srun_options[]; /* The last has no name. */

/* A name may be shortened while only one begins so. Both return NULL if there is none. */
const struct srun_option *srun_option_by_name(const char *name, size_t len);
const struct srun_option *srun_option_by_letter(char letter);
/* Whether the option is left out only on one machine, because it says on which nodes the tasks run. */
bool srun_option_places_tasks(const struct srun_option *option);
/* Appends a word NAME,LETTER,VALUE FATE for each option, as in "chdir,D,1h". */
void srun_options_print(struct buf *ret);

#endif
