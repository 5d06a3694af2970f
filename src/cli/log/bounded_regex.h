/* SPDX-License-Identifier: Apache-2.0
 * The C library's extended regular expressions, with bounds on stack, memory and time.
 *
 * regcomp and regexec have no bounds of their own, and cannot be stopped. A short pattern makes them recurse without
 * end, take gigabytes, or run for years. So a signal handler watches them, and ends the command with EXIT_USAGE and the
 * reason. That suits a command alone: patterns of clients, which a master runs, have wire/pattern.h. */
#ifndef CONCLAVE_CLI_LOG_BOUNDED_REGEX_H
#define CONCLAVE_CLI_LOG_BOUNDED_REGEX_H

#include <regex.h>
#include <stdbool.h>

#include "base/err.h"

/* One pattern can exist at a time. ERR_INVALID: the syntax is wrong. */
int bounded_regex_compile(regex_t *ret, const char *pattern, bool ignore_case, struct err *err);
/* Whether a part of the text matches. Flush all output before, because the process may end inside. */
bool bounded_regex_matches(const regex_t *regex, const char *text);
void bounded_regex_free(regex_t *regex);

#endif
