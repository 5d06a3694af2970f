/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/batch has the commands for batches (docs/BATCHES.md). */
#ifndef CONCLAVE_CLI_BATCH_COMMANDS_H
#define CONCLAVE_CLI_BATCH_COMMANDS_H

#include "cli/client/options.h"

int batch_run_main(int argc, char **argv);
int batch_ls_main(int argc, char **argv);
int batch_show_main(int argc, char **argv);
int batch_tasks_main(int argc, char **argv);
int batch_why_main(int argc, char **argv);
int batch_wait_main(int argc, char **argv);
int batch_logs_main(int argc, char **argv);
int batch_hold_main(int argc, char **argv);
int batch_release_main(int argc, char **argv);
int batch_cancel_main(int argc, char **argv);
int batch_retry_main(int argc, char **argv);
int batch_rm_main(int argc, char **argv);

/* For conclave why. False: there is no such batch, and nothing was printed. */
bool batch_explain(const struct options *o, const char *text);
/* For completion: calls `each` with the numbers and names of the newest batches. */
void batch_names_each(const struct options *o, void (*each)(void *ctx, const char *name, const char *state), void *ctx);

#endif
