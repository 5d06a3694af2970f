/* SPDX-License-Identifier: Apache-2.0
 * Random calls of Mesos' three APIs. A call is drawn from its schema, or begins as a plausible example. Most of its ids
 * are then replaced by real ones, random fields are set or cleared, and now and then its bytes are damaged. */
#ifndef CONCLAVE_TESTS_CALLS_CALL_RANDOM_H
#define CONCLAVE_TESTS_CALLS_CALL_RANDOM_H

#include "base/buf.h"
#include "base/rng.h"

#define KNOWN_ID_MAX 256

struct known { /* what a client has last heard */
    char framework[KNOWN_ID_MAX], offer[KNOWN_ID_MAX], agent[KNOWN_ID_MAX], task[KNOWN_ID_MAX];
    uint8_t uuid[16];
};

enum call_kind { CALL_SUBSCRIBE, CALL_SCHEDULER, CALL_MASTER, CALL_AGENT, CALL_KINDS };

/* Replaces the content of `ret` by a call, and returns its Content-Type. */
const char *call_random(struct rng *rng, enum call_kind kind, struct known *known, struct buf *ret);

#endif
