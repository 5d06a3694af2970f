/* SPDX-License-Identifier: Apache-2.0 */
#include "call_queue.h"

#include <stdlib.h>

void call_queue_push(struct call_queue *q, struct buf call) {
    size_t size = sizeof(struct queued_call) + call.cap;
    bool fits = !q->overflowed && !call.failed && size <= CALL_QUEUE_BYTES_MAX - q->bytes;
    struct queued_call *item = fits ? malloc(sizeof *item) : NULL;
    if (!item) {
        q->overflowed = true;
        buf_done(&call);
        return;
    }
    *item = (struct queued_call){.bytes = call, .counted = size};
    *(q->first ? &q->last->next : &q->first) = item;
    q->last = item;
    q->bytes += size;
}

struct buf call_queue_pop(struct call_queue *q) {
    struct queued_call *item = q->first;
    struct buf call = item->bytes;
    q->first = item->next;
    q->bytes -= item->counted;
    free(item);
    return call;
}

void call_queue_clear(struct call_queue *q) {
    while (q->first) {
        struct buf call = call_queue_pop(q);
        buf_done(&call);
    }
    q->overflowed = false;
}
