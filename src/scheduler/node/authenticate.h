/* SPDX-License-Identifier: Apache-2.0
 * Decides whose a request is. It serves a master's own requests, and those that agents ask the leader about. */
#ifndef CONCLAVE_SCHEDULER_NODE_AUTHENTICATE_H
#define CONCLAVE_SCHEDULER_NODE_AUTHENTICATE_H

#include "net/credential.h"
#include "scheduler/node/leader.h"
#include "scheduler/state/principals.h"
#include "wire/rights.h"

/* What a request shows of its sender. */
struct evidence {
    struct credential credential;
    bool secure, loopback;
    bool mesos_api;   /* it asks for something that clients of Mesos know, many of which have no TLS */
    const char *peer; /* HOST:PORT, or HOST */
};

#define REFUSAL_BYTES 320
struct refusal {
    int status; /* of HTTP */
    int cause;  /* an enum err_cause, or 0 */
    char why[REFUSAL_BYTES];
};

/* Whether requests need credentials. */
bool access_checked(const struct leader *lead);
/* Returns the principal whose secret this is, unless it has expired; or NULL. */
const struct principal *principal_of(const struct state *state, const struct credential *credential);
/* The part of authenticate() that precedes the check of the secret, in a cluster that checks access. */
bool evidence_is_admissible(const struct leader *lead, const struct evidence *evidence, struct refusal *ret_refusal);
/* Finds the caller, who is nobody after a refusal. Status 401: the credentials are missing or wrong. 403: use HTTPS. */
bool authenticate(const struct leader *lead, const struct evidence *evidence, struct caller *ret,
                  struct refusal *ret_refusal);
/* Tests a right, and says what is missing. */
bool caller_require(const struct caller *caller, enum right right, struct refusal *ret_refusal);
/* Fills in the refusal, and returns false. */
bool refusal_set(struct refusal *ret, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
