/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/sealed_values.h"

int value_seal(struct keyring *ring, struct value_label label, ProtobufCBinaryData value, struct arena *arena,
               Conclave__Log__SealedValue **ret, struct err *err) {
    const struct key *key = NULL;
    int rc = keyring_sealer(ring, &key, err);
    if (rc) return rc;
    Conclave__Log__SealedValue *out =
        ARENA_MESSAGE(arena, Conclave__Log__SealedValue, CONCLAVE__LOG__SEALED_VALUE__INIT);
    uint8_t *bytes = arena_alloc(arena, sizeof key->id + value.len + SECRET_SEAL_BYTES);
    if (!out || !bytes) return err_set(err, ERR_NOMEM, "out of memory");
    out->key_id = (ProtobufCBinaryData){sizeof key->id, memcpy(bytes, key->id, sizeof key->id)};
    out->sealed = (ProtobufCBinaryData){value.len + SECRET_SEAL_BYTES, bytes + sizeof key->id};
    key_seal(key, &(struct seal_label){.role = SECRET_OF_CLUSTER, .name = label.name, .kind = label.kind}, value.data,
             value.len, out->sealed.data);
    *ret = out;
    return 0;
}

ProtobufCBinaryData value_open(const struct keyring *ring, struct value_label label, const uint8_t key_id[16],
                               struct bytes sealed, struct arena *arena) {
    struct secret secret = {
        .role = (char *)SECRET_OF_CLUSTER, .name = (char *)label.name, .kind = (char *)label.kind, .sealed = sealed};
    if (!sealed.len) return (ProtobufCBinaryData){0};
    const size_t len = secret_bytes(&secret);
    uint8_t *plain = arena_alloc(arena, len + 1);
    memcpy(secret.key_id, key_id, sizeof secret.key_id);
    if (!plain || keys_open(keyring_keys(ring), &secret, plain)) return (ProtobufCBinaryData){0};
    plain[len] = '\0';
    return (ProtobufCBinaryData){len, plain};
}
