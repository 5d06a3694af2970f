/* SPDX-License-Identifier: Apache-2.0
 * Quotes words for commands that are printed for the user to run. */
#ifndef CONCLAVE_CLI_TERM_SHELL_WORD_H
#define CONCLAVE_CLI_TERM_SHELL_WORD_H

#include "wire/arena.h"

/* Returns the text as one word for a POSIX shell, in quotes only if it needs them. */
const char *shell_word(struct arena *arena, const char *text);

#endif
