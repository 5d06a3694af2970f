/* SPDX-License-Identifier: Apache-2.0
 * What backups and restores say and do about the key of the secrets, which no backup has. */
#ifndef CONCLAVE_CLI_BACKUP_SECRET_KEY_H
#define CONCLAVE_CLI_BACKUP_SECRET_KEY_H

#include "scheduler/node/keys.h"

/* Says on stderr that the key must be saved too, if the state has secrets. */
void secret_key_remind(const struct state *state);
/* Adds the keys that a data directory has to `keys`, and then gives it all of them. */
int secret_key_place(const char *data_dir, struct keys *keys, struct err *err);
/* Names on stderr the secrets that these keys do not open. */
void secret_key_warn(const struct state *state, const struct keys *keys);

#endif
