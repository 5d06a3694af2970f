/* SPDX-License-Identifier: Apache-2.0
 * The format of conclave.conf. Each key is the name of a flag.
 *
 *     # a comment, on a line of its own
 *     [master]                  or [agent], or [client] for all other commands
 *     data-dir = /srv/conclave  the value is the rest of the line, without quotes or escapes */
#ifndef CONCLAVE_BASE_SETTINGS_H
#define CONCLAVE_BASE_SETTINGS_H

#include "base/buf.h"
#include "base/err.h"

#define SETTINGS_PATH      "/etc/conclave/conclave.conf"
#define SETTINGS_BYTES_MAX 65536
#define SETTINGS_MAX       256

struct setting {
    const char *section, *key, *value; /* `key` is NULL for the line that begins a section */
    unsigned line;                     /* from 1 */
};

struct settings { /* must not be moved, because the items point into it */
    char text[SETTINGS_BYTES_MAX], words[SETTINGS_BYTES_MAX];
    struct setting items[SETTINGS_MAX];
    size_t count;
};

/* ERR_INVALID names the line. Keys are not judged here, but none may be set twice. */
int settings_parse(const char *text, struct settings *ret, struct err *err);
/* The same for a file. After ERR_NOT_FOUND, *ret is empty. */
int settings_read(const char *path, struct settings *ret, struct err *err);
/* Returns the value, or `otherwise`. */
const char *settings_get(const struct settings *s, const char *section, const char *key, const char *otherwise);
/* Whether the section sets any key. */
bool settings_has(const struct settings *s, const char *section);
/* Sets a key, or removes it if `value` is NULL. All other lines stay. Values returned earlier become invalid. */
int settings_set(struct settings *s, const char *section, const char *key, const char *value, struct err *err);

#endif
