/* SPDX-License-Identifier: Apache-2.0
 * Finds in the words of conclave batch run what is valid, but can hardly be meant. Notes go to stderr. */
#ifndef CONCLAVE_CLI_BATCH_USAGE_CHECKS_H
#define CONCLAVE_CLI_BATCH_USAGE_CHECKS_H

#include "cli/batch/lines.h"
#include "conclave/services.pb-c.h"

struct batch_typed {
    char *const *words; /* the command */
    size_t word_count;
    const Conclave__Services__Spec *spec;
    const char *name;          /* or NULL */
    bool array, lines, script; /* the last: it has #SBATCH lines */
};

/* ERR_INVALID for a mistake that could do harm. */
int usage_check(const struct batch_typed *t, struct err *err);
/* Reports standard input that nobody reads. Call it late, so that the writer of a pipe has had time. */
void usage_input_report(const struct batch_typed *t);
/* The lines must be clean. */
void usage_lines_report(const struct batch_typed *t, const struct lines *lines);

#endif
