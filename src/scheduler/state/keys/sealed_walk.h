/* SPDX-License-Identifier: Apache-2.0
 * Finds every sealed value in the state. Pure. Each SEALED field of a record needs a kind here, or a rotation would
 * retire the key that opens it. */
#ifndef CONCLAVE_SCHEDULER_STATE_KEYS_SEALED_WALK_H
#define CONCLAVE_SCHEDULER_STATE_KEYS_SEALED_WALK_H

#include "scheduler/state/secrets.h"

#define SEAL_NONCE_BYTES 12 /* begin each sealed value, and identify it */

/* The labels of values that only the masters use. Their role is SECRET_OF_CLUSTER. */
#define SEALED_SITE_KEY    "site_key"
#define SEALED_DNS_HOOK    "dns_hook"
#define SEALED_ACCOUNT_KEY "acme_key"      /* its name is "" */
#define SEALED_BACKUP_NAME "backup_target" /* its kind is SECRET_KIND_SECRET */

enum sealed_kind {                   /* The log stores these numbers. */
                   SEALED_IN_SECRET, /* also configs, and the URLs of the webhook and the heartbeat */
                   SEALED_IN_BATCH,
                   SEALED_IN_CERTIFICATE,
                   SEALED_IN_DNS_HOOK,
                   SEALED_IN_ACME_ACCOUNT,
                   SEALED_IN_BACKUP_TARGET,
                   SEALED_IN_RESERVED_KEY,
                   SEALED_KINDS
};

struct sealed_place { /* A walk begins with all zeros. */
    uint32_t kind;
    uint64_t number; /* of the record */
};

/* Both describe the value as a secret whose fields are borrowed, or return false if there is none. The first one
 * advances `place` to the next value. */
bool sealed_value_next(const struct state *state, struct sealed_place *place, struct secret *ret);
bool sealed_value_at(const struct state *state, struct sealed_place place, struct secret *ret);

/* For apply. The value must exist, and keeps its length. */
void sealed_value_replace(struct state *state, struct sealed_place place, const uint8_t key_id[16],
                          const uint8_t *sealed);

#endif
