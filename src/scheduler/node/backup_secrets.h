/* SPDX-License-Identifier: Apache-2.0
 * Seals and opens the recovery key and the storage credentials of the backup target. Results live in the arena. */
#ifndef CONCLAVE_SCHEDULER_NODE_BACKUP_SECRETS_H
#define CONCLAVE_SCHEDULER_NODE_BACKUP_SECRETS_H

#include "scheduler/node/keys.h"
#include "scheduler/state/backups/backups.h"
#include "wire/arena.h"

/* Sets `key_id`, `sealed` and `generation` in the command. */
int backup_secrets_seal(const struct key *key, const Conclave__Log__BackupSecrets *secrets, struct arena *arena,
                        Conclave__Log__BackupTargetSet *command, struct err *err);
int backup_secrets_open(const struct keys *keys, const struct backup_target *target, struct arena *arena,
                        Conclave__Log__BackupSecrets **ret, struct err *err);
/* Opens what backup_secrets_seal has made. */
int backup_secrets_unseal(const struct keys *keys, const uint8_t key_id[16], struct bytes sealed, struct arena *arena,
                          Conclave__Log__BackupSecrets **ret, struct err *err);
/* Returns the recovery key that an unfinished first setup has reserved, or NULL. */
const char *backup_reserved_key(const struct keys *keys, const struct state *state, struct arena *arena);

/* These return what opens the repository of one role, or CLUSTER_REPOSITORY, and no other. The result borrows from
 * the arguments, and is NULL on failure. */
Conclave__Backup__Repository *backup_repository_make(const char *url, const Conclave__Log__BackupSecrets *secrets,
                                                     const char *role, struct arena *arena);
Conclave__Backup__Repository *backup_repository_open(const struct keys *keys, const struct backup_target *target,
                                                     const char *role, struct arena *arena, struct err *err);

#endif
