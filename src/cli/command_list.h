/* SPDX-License-Identifier: Apache-2.0
 * Collects the commands that the files of src/cli declare with CLI_COMMAND (term/usage.h). */
#ifndef CONCLAVE_CLI_COMMAND_LIST_H
#define CONCLAVE_CLI_COMMAND_LIST_H

#include "cli/term/usage.h"

/* Returns the command with exactly these words, or NULL. `verb` is NULL for a noun alone. */
const struct verb *command_named(const char *noun, const char *verb);
bool command_has_verbs(const char *noun);
/* Returns all commands in the order of the help. The first call sorts them. */
const struct verbs *command_list(void);

#endif
