/* SPDX-License-Identifier: Apache-2.0
 * Stable error codes. Pure.
 *
 * Every HTTP error response names its cause in the Conclave-Error header, and `struct err` carries the cause to the
 * code that handles the error. Branch on the cause, never on the message. The names are public
 * (docs/reference/ERROR-CODES.md): add new ones, and never rename one. */
#ifndef CONCLAVE_BASE_ERR_CAUSE_H
#define CONCLAVE_BASE_ERR_CAUSE_H

#include "base/err.h"

#define ERR_CAUSE_HEADER "Conclave-Error"

/* X(name, the HTTP status for which it is the default, or 0) */
#define ERR_CAUSES(X)                                                                                                  \
    X(BAD_REQUEST, 400)                                                                                                \
    X(UNAUTHENTICATED, 401)                                                                                            \
    X(FORBIDDEN, 403)                                                                                                  \
    X(NOT_FOUND, 404)                                                                                                  \
    X(METHOD_NOT_ALLOWED, 405)                                                                                         \
    X(CONFLICT, 409)                                                                                                   \
    X(PRECONDITION_FAILED, 412)                                                                                        \
    X(TOO_LARGE, 413)                                                                                                  \
    X(RATE_LIMITED, 429)                                                                                               \
    X(INTERNAL, 500)                                                                                                   \
    X(NOT_IMPLEMENTED, 501)                                                                                            \
    X(PEER_UNREACHABLE, 502)                                                                                           \
    X(UNAVAILABLE, 503)                                                                                                \
    X(TIMEOUT, 504)                                                                                                    \
    X(HTTPS_REQUIRED, 0)                                                                                               \
    X(UNKNOWN_ROUTE, 0)                                                                                                \
    X(LEVEL_TOO_LOW, 0)                                                                                                \
    X(TLS_NOT_CONFIGURED, 0)                                                                                           \
    X(NO_LEADER, 0)                                                                                                    \
    X(NO_QUORUM, 0)                                                                                                    \
    X(OUTCOME_UNKNOWN, 0)                                                                                              \
    X(MEMBER_CHANGE_INTERRUPTED, 0)                                                                                    \
    X(QUORUM_AT_RISK, 0)                                                                                               \
    X(TOO_MANY_CONNECTIONS, 0)                                                                                         \
    X(OVERLOADED, 0)                                                                                                   \
    X(SHARE_EXCEEDED, 0)                                                                                               \
    X(IDEMPOTENCY_KEY_REUSED, 0)                                                                                       \
    X(IDEMPOTENCY_KEY_EXPIRED, 0)                                                                                      \
    X(ALREADY_APPLIED, 0)                                                                                              \
    X(DISK_FULL, 0)                                                                                                    \
    X(OUT_OF_MEMORY, 0)

enum err_cause {
    ERR_CAUSE_NONE,
#define ERR_CAUSE_ENUM(name, status) ERR_CAUSE_##name,
    ERR_CAUSES(ERR_CAUSE_ENUM)
#undef ERR_CAUSE_ENUM

    /* These are never sent. */
    ERR_CAUSE_BAD_MANIFEST
};

/* Returns the public name, such as "NO_LEADER", or NULL if the cause has none. */
const char *err_cause_name(int cause);
/* Returns ERR_CAUSE_NONE for an unknown name, such as one from a later release. */
int err_cause_parse(const char *name);
/* Returns the general cause for an HTTP status, or ERR_CAUSE_NONE if the status is not an error. */
int err_cause_of_status(int status);

/* Attaches a cause to the error that was just set, and returns `code`. err_wrap keeps the cause; err_set clears it.
 *
 *     return err_with_cause(err, ERR_CAUSE_DISK_FULL, err_set(err, ERR_LIMIT, "...")); */
static inline int err_with_cause(struct err *err, int cause, int code) {
    if (err) err->cause = cause;
    return code;
}

#endif
