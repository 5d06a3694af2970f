/* SPDX-License-Identifier: Apache-2.0
 * Finds in the words of conclave batch run what is valid, but can hardly be meant. Notes go to stderr. */
#ifndef CONCLAVE_CLI_BATCH_SLIPS_H
#define CONCLAVE_CLI_BATCH_SLIPS_H

#include "cli/batch/lines.h"
#include "conclave/services.pb-c.h"

struct batch_typed {
    char *const *words; /* the command */
    size_t word_count;
    const Conclave__Services__Spec *spec;
    const char *name;          /* or NULL */
    bool array, lines, script; /* the last: it has #SBATCH lines */
};

/* ERR_INVALID for a slip that could do harm. */
int slips_check(const struct batch_typed *t, struct err *err);
/* Remarks standard input that nobody reads. Call it late, so that the writer of a pipe has had time. */
void slips_of_input_tell(const struct batch_typed *t);
/* The lines must be clean. */
void slips_of_lines_tell(const struct batch_typed *t, const struct lines *lines);

#endif
