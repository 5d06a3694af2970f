/* SPDX-License-Identifier: Apache-2.0
 * Seals and opens private keys and DNS hooks with the keys of secrets. A value opens only under the name and the kind
 * that it was sealed with. Results live in the arena. */
#ifndef CONCLAVE_SCHEDULER_SITES_SEALED_VALUES_H
#define CONCLAVE_SCHEDULER_SITES_SEALED_VALUES_H

#include "conclave/log.pb-c.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/arena.h"

struct value_label {
    const char *kind, *name;
};

/* Returns the errors of keyring_sealer. */
int value_seal(struct keyring *ring, struct value_label label, ProtobufCBinaryData value, struct arena *arena,
               Conclave__Log__SealedValue **ret, struct err *err);
/* The result has a terminator. Its data is NULL if there is no value, or this master cannot open it. */
ProtobufCBinaryData value_open(const struct keyring *ring, struct value_label label, const uint8_t key_id[16],
                               struct bytes sealed, struct arena *arena);

static inline ProtobufCBinaryData value_of_text(char *text) {
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

static inline void value_erase(ProtobufCBinaryData value) {
    if (value.data) explicit_bzero(value.data, value.len);
}

#endif
