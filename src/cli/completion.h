/* SPDX-License-Identifier: Apache-2.0
 * Completion for bash and zsh. The scripts know no command: at each Tab they ask `conclave complete`, which answers
 * from the table of commands and their tables of flags. So an installed script fits every later version. */
#ifndef CONCLAVE_CLI_COMPLETION_H
#define CONCLAVE_CLI_COMPLETION_H

#include "cli/term/usage.h"

/* Prints what the last of words[0..count) may become; the program's name is not among them. Each line is a candidate,
 * a tab and its description. The line ":files" or ":directories" leaves the search to the shell. */
void completion_print(const struct verbs *all, int count, char **words);

#endif
