/* SPDX-License-Identifier: Apache-2.0
 * A bounded queue of encoded calls. A zeroed queue is empty. */
#ifndef CONCLAVE_JAVA_CALL_QUEUE_H
#define CONCLAVE_JAVA_CALL_QUEUE_H

#include "base/buf.h"

#define CALL_QUEUE_BYTES_MAX (128u << 20)

struct queued_call {
    struct queued_call *next;
    struct buf bytes;
    size_t counted; /* its share of the queue's bytes */
};

struct call_queue {
    struct queued_call *first, *last;
    size_t bytes;
    bool overflowed; /* a call was dropped for lack of room */
};

/* Takes over the memory of `call`. */
void call_queue_push(struct call_queue *q, struct buf call);
/* Removes the first call, which must exist. The caller frees it. */
struct buf call_queue_pop(struct call_queue *q);
void call_queue_clear(struct call_queue *q);

#endif
