/* SPDX-License-Identifier: Apache-2.0
 * Splits a command into words, as Docker Compose does. Pure. */
#ifndef CONCLAVE_SERVICES_BODY_WORDS_H
#define CONCLAVE_SERVICES_BODY_WORDS_H

#include <stdbool.h>

#include "base/err.h"
#include "wire/arena.h"

/* Quotes and backslashes work as in a shell, but \n and \t are a line end and a tab, and nothing is expanded. The words
 * end before the first ; & | < or > outside of quotes, and *ret_rest is what remains of the line. ERR_INVALID: a quote
 * or a bracket is left open. */
int words_read_quoted(const char *line, struct arena *arena, char ***ret_words, size_t *ret_count,
                      const char **ret_rest, struct err *err);

/* Splits a line at its spaces. Returns false, and changes nothing, if it needs a shell or the arena is full. */
bool words_split(const char *line, struct arena *arena, char ***ret_words, size_t *ret_count);

#endif
