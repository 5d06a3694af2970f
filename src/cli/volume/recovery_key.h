/* SPDX-License-Identifier: Apache-2.0
 * Reads a recovery key. It is never an argument, because every user of a host can read those. */
#ifndef CONCLAVE_CLI_VOLUME_RECOVERY_KEY_H
#define CONCLAVE_CLI_VOLUME_RECOVERY_KEY_H

#include <stdbool.h>

#include "backup/key.h"

#define RECOVERY_KEY_VARIABLE "CONCLAVE_RECOVERY_KEY"

/* Whether --key-file, which may be NULL, or the environment provides a key. */
bool recovery_key_is_given(const char *key_file);
/* Reads the key from there, or otherwise from a prompt or standard input. The result is canonical. */
int recovery_key_read(const char *key_file, char ret[BACKUP_KEY_BYTES], struct err *err);

#endif
