/* SPDX-License-Identifier: Apache-2.0
 * Makes text harmless for a terminal, because names and messages come from frameworks and tasks. Pure. */
#ifndef CONCLAVE_CLI_TERM_PLAIN_H
#define CONCLAVE_CLI_TERM_PLAIN_H

#include <stddef.h>

#include "wire/utf8.h"

/* Writes the text to stdout after the replacement of text_plain. */
void print_plain(const char *text);

/* Returns how many letters a text has after text_plain. */
size_t text_letters(const char *text);
/* Writes at most `width` letters of it to stdout; ".." is at the end of a text that was cut. Returns how many. */
size_t print_cut(const char *text, size_t width);

#endif
