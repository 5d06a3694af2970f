/* SPDX-License-Identifier: Apache-2.0
 * The recovery key, and the repository passwords that derive from it.
 *
 * A key is 160 random bits, written as eight groups of four characters in Crockford's base 32. The derivation is a
 * stored format, and the manual repeats it in the shell:
 *
 *   printf '%s %s' "$REPOSITORY_NAME" "$KEY" | sha256sum
 *
 * The key comes last and has a fixed length, so one password reveals nothing about another.
 *
 * A key that a rotation has made has a ninth group, its generation. That group is not secret. It is part of the names
 * of the key's repositories, so each key finds its own backups at the same URL. */
#ifndef CONCLAVE_BACKUP_KEY_H
#define CONCLAVE_BACKUP_KEY_H

#include "base/err.h"

#define BACKUP_KEY_BYTES        45 /* all with the terminator */
#define BACKUP_GENERATION_BYTES 5
#define BACKUP_PASSWORD_BYTES   65

int backup_key_generate(char ret[BACKUP_KEY_BYTES], struct err *err);
/* Makes a key with a generation that differs from `previous`. */
int backup_key_generate_next(const char *previous, char ret[BACKUP_KEY_BYTES], struct err *err);
/* Returns the generation within a canonical key, or NULL if it has none. */
char *backup_key_generation(const char *key);
/* Converts what a user typed to the canonical form, ignoring case, dashes and white space. ERR_INVALID. */
int backup_key_parse(const char *text, char ret[BACKUP_KEY_BYTES], struct err *err);
/* `key` must be canonical. A NULL role selects the cluster repository. */
void backup_password(const char *key, const char *role, char ret[BACKUP_PASSWORD_BYTES]);

#endif
