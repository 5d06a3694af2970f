/* SPDX-License-Identifier: Apache-2.0
 * Principals and their changes of the cluster, as records of the state. Pure.
 *
 * A principal has a name, rights and the hash of a secret. An audit record says which principal gave a command. The
 * calls of frameworks get none, because they would soon displace everything else; the log names their principals. */
#ifndef CONCLAVE_SCHEDULER_STATE_PRINCIPALS_H
#define CONCLAVE_SCHEDULER_STATE_PRINCIPALS_H

#include "scheduler/state/services/services.h"
#include "wire/rights.h"

#define STATE_PRINCIPALS_MAX   2000
#define STATE_AUDITS_MAX       1000 /* the newest are kept */
#define SECRET_LIFETIME_MS_MAX (UINT64_C(36500) * 86400000)

#define PRINCIPAL_RECORD(X)                                                                                            \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT)                                                                                                   \
    X(3, kind, TEXT)                                                                                                   \
    X(4, rights, TEXT)                                                                                                 \
    X(5, created_wall_ms, U64)                                                                                         \
    X(6, secret_hash, BYTES16)                                                                                         \
    X(7, expires_wall_ms, U64) /* of the secret; 0: never */                                                           \
    X(8, old_secret_hash, BYTES16)                                                                                     \
    X(9, old_expires_wall_ms, U64) /* 0: there is no old secret */                                                     \
    X(1900, batches_revoked, U64)  /* batches up to this number cannot act for the user (batches/identity.h) */

struct principal {
    PRINCIPAL_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define AUDIT_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, position, TEXT) /* of the command: INDEX.N */                                                                 \
    X(3, wall_ms, U64)                                                                                                 \
    X(4, principal, TEXT)                                                                                              \
    X(5, action, TEXT) /* the command's name */                                                                        \
    X(6, detail, TEXT)

struct audit {
    AUDIT_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Whether a principal was ever added. Removing the last one does not open the cluster again. */
bool state_access_on(const struct state *state);
bool state_principals_unconfirmed(const struct state *state);
/* Returns when a user last stopped being a tenant of the default role, or 0 if that is not recorded (authors.h). */
uint64_t state_tenant_left_wall_ms(const struct state *state);
const struct principal *state_principal(const struct state *state, const char *name);
/* These walk from the oldest to the newest. NULL begins, and NULL is the end. */
const struct principal *state_principal_after(const struct state *state, const struct principal *principal);
const struct audit *state_audit_after(const struct state *state, const struct audit *audit);

#endif
