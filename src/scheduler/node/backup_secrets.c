/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/backup_secrets.h"

#include <string.h>

#include "backup/key.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "wire/protobuf.h"

int backup_secrets_seal(const struct key *key, const Conclave__Log__BackupSecrets *secrets, struct arena *arena,
                        Conclave__Log__BackupTargetSet *command, struct err *err) {
    const struct seal_label label = {.role = SECRET_OF_CLUSTER, .name = SEALED_BACKUP_NAME, .kind = SECRET_KIND_SECRET};
    size_t len = conclave__log__backup_secrets__get_packed_size(secrets);
    uint8_t *plain = arena_alloc(arena, len), *sealed = arena_alloc(arena, len + SECRET_SEAL_BYTES);
    uint8_t *id = arena_alloc(arena, sizeof key->id);
    if (!plain || !sealed || !id || len > SECRET_BYTES_MAX)
        return err_set(err, ERR_LIMIT, "the storage credentials are too large");
    key_seal(key, &label, plain, conclave__log__backup_secrets__pack(secrets, plain), sealed);
    explicit_bzero(plain, len);
    memcpy(id, key->id, sizeof key->id);
    command->generation = backup_key_generation(secrets->key);
    command->key_id = (ProtobufCBinaryData){sizeof key->id, id};
    command->sealed = (ProtobufCBinaryData){len + SECRET_SEAL_BYTES, sealed};
    return 0;
}

int backup_secrets_unseal(const struct keys *keys, const uint8_t key_id[16], struct bytes sealed, struct arena *arena,
                          Conclave__Log__BackupSecrets **ret, struct err *err) {
    struct secret secret = {.role = (char *)SECRET_OF_CLUSTER,
                            .name = (char *)SEALED_BACKUP_NAME,
                            .kind = (char *)SECRET_KIND_SECRET,
                            .sealed = sealed};
    const size_t len = secret_bytes(&secret);
    uint8_t *plain = arena_alloc(arena, len);
    if (!plain) return err_set(err, ERR_NOMEM, "out of memory");
    memcpy(secret.key_id, key_id, sizeof secret.key_id);
    if (keys_open(keys, &secret, plain))
        return err_set(
            err, ERR_CORRUPT,
            "the leader cannot decrypt the backup credentials: run conclave backup setup again with the recovery key");
    Conclave__Log__BackupSecrets *secrets =
        protobuf_load(&conclave__log__backup_secrets__descriptor, plain, len, arena);
    explicit_bzero(plain, len);
    if (!secrets) return err_set(err, ERR_NOMEM, "out of memory");
    *ret = secrets;
    return 0;
}

int backup_secrets_open(const struct keys *keys, const struct backup_target *target, struct arena *arena,
                        Conclave__Log__BackupSecrets **ret, struct err *err) {
    return backup_secrets_unseal(keys, target->key_id, target->sealed, arena, ret, err);
}

const char *backup_reserved_key(const struct keys *keys, const struct state *state, struct arena *arena) {
    const struct backup_repository *r = state_backup_repository(state, CLUSTER_REPOSITORY);
    Conclave__Log__BackupSecrets *secrets = NULL;
    if (!r || !r->reserved.len || backup_secrets_unseal(keys, r->reserved_key_id, r->reserved, arena, &secrets, NULL))
        return NULL;
    return secrets->key;
}

Conclave__Backup__Repository *backup_repository_make(const char *url, const Conclave__Log__BackupSecrets *secrets,
                                                     const char *role, struct arena *arena) {
    Conclave__Backup__Repository *repository =
        ARENA_MESSAGE(arena, Conclave__Backup__Repository, CONCLAVE__BACKUP__REPOSITORY__INIT);
    char *password = arena_alloc(arena, BACKUP_PASSWORD_BYTES);
    if (!repository || !password) return NULL;
    repository->url = (char *)url;
    repository->role = *role ? (char *)role : NULL;
    repository->credentials = secrets->credentials;
    repository->generation = backup_key_generation(secrets->key);
    repository->password = password;
    backup_password(secrets->key, repository->role, password);
    return repository;
}

Conclave__Backup__Repository *backup_repository_open(const struct keys *keys, const struct backup_target *target,
                                                     const char *role, struct arena *arena, struct err *err) {
    Conclave__Log__BackupSecrets *secrets = NULL;
    if (backup_secrets_open(keys, target, arena, &secrets, err)) return NULL;
    Conclave__Backup__Repository *repository = backup_repository_make(target->url, secrets, role, arena);
    if (!repository) (void)err_set(err, ERR_NOMEM, "out of memory");
    return repository;
}
