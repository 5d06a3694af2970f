/* SPDX-License-Identifier: Apache-2.0
 * Derives what the log and the state store of a request's Idempotency-Key header. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_REQUEST_KEY_H
#define CONCLAVE_SCHEDULER_API_CHANGES_REQUEST_KEY_H

#include "scheduler/api/call.h"

struct request_key { /* must not be moved */
    uint8_t id[16], fingerprint[16];
    Conclave__Log__Idempotency message; /* for the envelope of a command */
};

/* Returns the header, or NULL if it is absent or ignored: below its feature level, in a dry run, and for an operation
 * that is not KEYED. */
const char *request_key_header(const struct call *call);
/* Returns false if request_key_header returns NULL. */
bool request_key_of(const struct call *call, struct request_key *ret);

#endif
