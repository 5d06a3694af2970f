/* SPDX-License-Identifier: Apache-2.0
 * conclave manual DIR writes man pages from the table of commands and their tables of flags. There is conclave.1, a
 * page for each noun (conclave-task.1), and one for each command (conclave-task-ls.1). */
#ifndef CONCLAVE_CLI_MANUAL_H
#define CONCLAVE_CLI_MANUAL_H

#include "cli/term/usage.h"

/* Runs the command and returns its exit status. */
int manual_run(const struct verbs *all, int argc, char **argv);

#endif
