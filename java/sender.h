/* SPDX-License-Identifier: Apache-2.0
 * Sends a framework's calls to the leader, in order and one at a time. A call stays first in the queue until it is
 * answered, so a call that was under way during a failover goes to the next leader. */
#ifndef CONCLAVE_JAVA_SENDER_H
#define CONCLAVE_JAVA_SENDER_H

#include "call_queue.h"
#include "exchange.h"

struct sender {
    struct exchange exchange;
    struct call_queue queue;
    /* These describe the first call. */
    bool in_flight;
    bool maybe_applied; /* an earlier attempt has an unknown outcome */
    unsigned attempts;
    uint64_t sent_ms, due_ms; /* due: the next attempt, or the end of the wait for an answer */
};

enum send_result {
    SEND_PENDING,
    SEND_ACCEPTED,     /* the caller pops the call */
    SEND_REFUSED,      /* the caller pops the call; *err says why */
    SEND_UNAUTHORIZED, /* the credential is not valid any more */
    SEND_NOT_LEADER,
};

/* Sends the first call if it is due, or looks for its answer. `stream` is the subscription that the calls belong to. */
enum send_result sender_step(struct sender *s, const struct exchange *stream, struct err *err);
/* Removes the first call. The caller frees it. */
struct buf sender_pop(struct sender *s);
/* Closes the connection and keeps the queue. */
void sender_disconnect(struct sender *s);

#endif
