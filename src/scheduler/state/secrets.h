/* SPDX-License-Identifier: Apache-2.0
 * Secrets and configs as records of the state. Pure. Nothing here can open a value: scheduler/node/keyring.h does.
 *
 * A record is one immutable version of a name in a role. A service's specification names a version, so new
 * content is an ordinary update, and a rollback finds the old value. A version stays while it is the newest, or while
 * a version of a service names it (invariant secrets_outlive_their_users). */
#ifndef CONCLAVE_SCHEDULER_STATE_SECRETS_H
#define CONCLAVE_SCHEDULER_STATE_SECRETS_H

#include <string.h>

#include "scheduler/state/services/services.h"
#include "services/spec/spec_secrets.h"

#define STATE_SECRETS_MAX        20000 /* versions */
#define SECRET_AGAIN_LEVEL       3     /* has SecretSet.again */
#define SECRET_OF_CLUSTER        ""    /* the role of a secret that only masters use: notices.h */
#define SECRET_SEAL_BYTES        28    /* that sealing adds: a nonce and a tag */
#define CAPABILITY_HOLDS_SECRETS 256   /* as in link.proto */

/* One version of a secret or a config. */
#define SECRET_RECORD(X)                                                                                               \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, version, U64) /* 1, 2, 3 for each name */                                                                     \
    X(5, kind, TEXT)                                                                                                   \
    X(6, key_id, BYTES16)                                                                                              \
    X(7, sealed, SEALED)                                                                                               \
    X(8, of_file, FLAG) /* it goes with the last version of a service that mounts it */                                \
    X(9, created_wall_ms, U64)                                                                                         \
    X(920, ticket, U64)   /* of the deployment that can still withdraw it, or 0 */                                     \
    X(1400, author, TEXT) /* authors.h */                                                                              \
    X(1401, privileged, FLAG)

struct secret {
    SECRET_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    uint32_t uses; /* by versions of services */
    /* private */
    struct queue siblings; /* a ring of the name's versions, in their order */
    bool left;             /* the command that is being applied has taken a use of it away */
    struct record_tally tally;
};

/* Each returns NULL when there is none. Version 0 is the newest. */
const struct secret *state_secret(const struct state *state, const char *role, const char *name, uint64_t version);
const struct secret *state_secret_next(const struct state *state, uint64_t number); /* 0 begins */
const struct secret *secret_older(const struct secret *secret);
uint64_t state_secret_count(const struct state *state);

bool secret_is_newest(const struct secret *secret);
static inline size_t secret_bytes(const struct secret *secret) {
    return secret->sealed.len - SECRET_SEAL_BYTES;
}
/* A config never takes the name of a secret, nor the other way round. */
static inline bool secret_kind_differs(const struct secret *secret, const char *kind) {
    return !strcmp(secret->kind, SECRET_KIND_SECRET) != !strcmp(kind, SECRET_KIND_SECRET);
}
#define SECRET_OTHER_KIND "%s is a %s: choose another name, or remove it first with conclave secret rm"
/* Returns what is wrong with these fields of a secret, as a sentence; or NULL. */
const char *secret_fields_fault(const struct state *state, const char *role, const char *name, const char *kind,
                                size_t sealed_len);

/* Returns the first use in the specification that names no version which exists, or NULL. */
const Conclave__Services__SecretUse *spec_secret_missing(const struct state *state, const char *role,
                                                         const Conclave__Services__Spec *spec);
/* Whether the service's wanted version mounts the secret, and would be updated to a new version of it. A job that has
 * had its one run is left alone, and so is a volume's first content. */
bool service_follows_secret(const struct state *state, const struct service *service, const char *role,
                            const char *name);
/* Whether such a service will not get this version by itself: it wants an earlier one, or its update or run with this
 * one has failed. */
bool service_lacks_secret(const struct state *state, const struct service *service, const char *name, uint64_t version);

#endif
