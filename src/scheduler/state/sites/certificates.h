/* SPDX-License-Identifier: Apache-2.0
 * The certificates of sites, and the ACME account. Pure. Private keys are sealed like secrets.
 *
 * A record belongs to one host name. It also keeps the history of that name's orders, so that the certificate
 * authority's rate limits are respected across elections. It therefore outlives its certificate and its site. */
#ifndef CONCLAVE_SCHEDULER_STATE_SITES_CERTIFICATES_H
#define CONCLAVE_SCHEDULER_STATE_SITES_CERTIFICATES_H

#include "scheduler/state/state.h"

#define CERTIFICATES_LEVEL          6
#define CERTIFICATES_MAX            20000
#define CERTIFICATES_SUPPLIED_MAX   1000 /* by the unprivileged users of one role */
#define CERTIFICATE_NAME_MAX        253
#define CERTIFICATE_NAMES_BYTES_MAX 32768
#define CERTIFICATE_VALUE_BYTES_MAX 65536 /* of a chain, a key, a hook or a CA */
#define CERTIFICATE_TEXT_MAX        300   /* bytes of an issuer, an error or an ACME setting */

enum certificate_source {
    CERTIFICATE_ACME = 1, /* the cluster orders it with HTTP-01 */
    CERTIFICATE_SUPPLIED, /* a user has uploaded it, and replaces it */
    CERTIFICATE_WILDCARD, /* the cluster orders it with DNS-01, through the hook */
};

#define CERTIFICATE_RECORD(X)                                                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, name, TEXT)       /* in lowercase; it may begin with "*." */                                                  \
    X(3, role, TEXT)       /* that has supplied it, or whose site was last ordered; "": an administrator's */          \
    X(4, source, U32)      /* enum certificate_source */                                                               \
    X(5, revision, U64)    /* changes with the record, and is never reused */                                          \
    X(6, privileged, FLAG) /* an administrator has supplied it, so it serves the sites of every role */                \
    X(7, chain, BLOB)      /* PEM; empty: there is no certificate */                                                   \
    X(8, key_id, BYTES16)                                                                                              \
    X(9, sealed, SEALED)                                                                                               \
    X(10, names, TEXT) /* that the chain is valid for, separated by spaces */                                          \
    X(11, issuer, TEXT)                                                                                                \
    X(12, begins_wall_ms, U64)                                                                                         \
    X(13, expires_wall_ms, U64)                                                                                        \
    X(14, stored_wall_ms, U64) /* of the chain */                                                                      \
    X(15, hook_key_id, BYTES16)                                                                                        \
    X(16, sealed_hook, SEALED)                                                                                         \
    X(17, orders, U32)          /* recent orders that were not renewals */                                             \
    X(18, ordered_wall_ms, U64) /* of the last of those */                                                             \
    X(19, first_wall_ms, U64)   /* when the last of those succeeded */                                                 \
    X(20, failures, U32)        /* consecutive rejected orders */                                                      \
    X(21, failed_wall_ms, U64)                                                                                         \
    X(22, debt_wall_ms, U64) /* when all failures will have stopped counting against the hourly limit */               \
    X(23, blind, FLAG)       /* at the last order, the name was not known to reach the cluster */                      \
    X(24, error, TEXT)       /* of the last order, if it failed */                                                     \
    X(25, requested, FLAG)   /* a user wants the next order now */                                                     \
    X(26, retired, FLAG)     /* a user has removed the chain, which serves only sites that have no other yet */

struct certificate {
    CERTIFICATE_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define ACME_ACCOUNT_RECORD(X)                                                                                         \
    X(1, number, U64)                                                                                                  \
    X(2, server, TEXT) /* these four are as in conclave.sites.Acme */                                                  \
    X(3, email, TEXT)                                                                                                  \
    X(4, ca, TEXT)                                                                                                     \
    X(5, order_limit, U32)                                                                                             \
    X(6, key_id, BYTES16)                                                                                              \
    X(7, sealed, SEALED) /* empty until the leader needs it */                                                         \
    X(8, thumbprint, TEXT)

struct acme_account {
    ACME_ACCOUNT_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Each returns NULL if there is none. */
const struct certificate *state_certificate(const struct state *state, const char *name);
const struct certificate *state_certificate_numbered(const struct state *state, uint64_t number);
const struct certificate *certificate_after(const struct state *state, const struct certificate *c); /* NULL begins */
const struct acme_account *state_acme_account(const struct state *state);
/* Whether the state may have private keys of sites or of the ACME account. */
bool state_has_certificates(const struct state *state);
/* Changes whenever a certificate record does. */
uint64_t state_certificate_revision(const struct state *state);

/* Returns a hash of a role's first part. Limits apply to that team, because a user can create roles below its own. */
uint64_t role_team(const char *role);

/* Whether this is a lowercase DNS name, optionally with the prefix "*.". */
bool certificate_name_valid(const char *name);
static inline bool name_is_wildcard(const char *name) {
    return *name == '*';
}

/* These read a list of names that are separated by spaces. names_next advances the list, and writes "" at its end. */
bool names_next(const char **names, char ret[CERTIFICATE_NAME_MAX + 1]);
bool names_have(const char *names, const char *name);
bool names_cover(const char *names, const char *name); /* also through a wildcard */

/* ---- for apply and tables.h ---- */

/* Returns the record of that name for a change, and creates it if necessary. */
struct certificate *certificate_change(struct state *state, const char *name);
void certificate_drop(struct state *state, const struct certificate *c);
const char *certificates_link(struct state *state);
const char *certificates_fault(const struct state *state);

#endif
