/* SPDX-License-Identifier: Apache-2.0
 * The variables of Compose: dollars in a text, and the lines of an env_file. */
#ifndef CONCLAVE_SERVICES_BODY_VARIABLES_H
#define CONCLAVE_SERVICES_BODY_VARIABLES_H

#include "services/body/compose.h"

/* Appends the text with $$, $V, ${V}, ${V:-default}, ${V:+other} and ${V:?error} replaced. Without the colon an empty
 * variable counts as set. Ports, and dollars that begin no variable, stay as they are. ERR_PARSE with the reason.
 * With `ret_unset`, a variable that is missing stands for "1" and sets that. */
int variables_replace(const char *text, const struct compose_host *host, bool *ret_unset, struct buf *ret,
                      struct err *err);

struct port_use {
    const char *begin;
    size_t len; /* of "$PORT1" or "${PORT1}"; 0 for other forms, which only a shell understands */
    size_t index;
};
/* Finds the first $PORT or $PORTn of a text. */
bool variables_port_find(const char *text, struct port_use *ret);

struct env_line {
    char *rest;        /* the caller sets this to the content of the file, which is changed in place */
    unsigned number;   /* of the line that was read */
    char *key, *value; /* `value` is NULL for a name alone */
};
/* Reads the next KEY=VALUE. Returns 1, 0 at the end, or ERR_PARSE. Quotes around a value are removed. */
int variables_line_next(struct env_line *line, struct err *err);

/* Splits a line at its spaces. Returns false, and changes nothing, if it needs a shell or the arena is full. */
bool words_split(const char *line, struct arena *arena, char ***ret_words, size_t *ret_count);

#endif
