/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/batch has the commands for batches (docs/BATCHES.md). */
#ifndef CONCLAVE_CLI_BATCH_COMMANDS_H
#define CONCLAVE_CLI_BATCH_COMMANDS_H

#include "cli/client/options.h"

int batch_run_main(int argc, char **argv);
int batch_logs_main(int argc, char **argv);

/* For conclave why. False: there is no such batch, and nothing was printed. */
bool batch_explain(const struct options *o, const char *text);
/* For completion: calls `each` with the numbers and names of the newest batches. */
void batch_names_each(const struct options *o, void (*each)(void *ctx, const char *name, const char *state), void *ctx);

/* For the help of several commands. */
#define A_BATCH "BATCH is a batch number or name. A name refers to the most recent batch with that name."

#endif
