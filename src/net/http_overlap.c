/* SPDX-License-Identifier: Apache-2.0
 * An exchange that lets the next request begin moves to the connection's list `earlier`. Whatever is written while that
 * list is not empty goes into `behind` of the exchange before it, and is sent after that one's answer. */
#include "net/http_overlap.h"

#include <stdlib.h>

#include "base/check.h"
#include "net/http_conn.h"

void http_overlap(struct http_exchange *x) {
    CHECK_MAGIC(x, HTTP_EXCHANGE_MAGIC);
    x->overlapped = x->keep_alive;
    if (x->conn) x->conn->hooks->wake(x->conn->ctx); /* input may be waiting */
}

bool http_request_overlaps(const struct http_request *request) {
    const struct http_conn *c = request->exchange->conn;
    return c && http_conn_owes(c);
}

void http_postpone(struct http_exchange *x) {
    CHECK(http_request_overlaps(&x->request) && x->conn->exchange == x && !x->closed);
    free(x->request.note);
    x->request.note = NULL;
    x->request.exchange = NULL; /* so that it is freed with its connection */
    x->conn->postponed = true;
}

void http_conn_resume(struct http_conn *c) {
    if (!c->postponed || http_conn_owes(c) || c->phase != PHASE_ANSWER) return;
    c->postponed = false;
    c->exchange->request.exchange = c->exchange;
    c->hooks->request(c->ctx, &c->exchange->request);
}

bool http_conn_may_overlap(const struct http_conn *c) {
    return c->exchange && c->exchange->overlapped && c->owed < HTTP_OVERLAP_MAX &&
           c->shared->owed < HTTP_OVERLAP_TOTAL_MAX;
}

static void owed_change(struct http_conn *c, int by) {
    c->owed += (unsigned)by;
    c->shared->owed += (unsigned)by;
}

void http_conn_overlap(struct http_conn *c) {
    struct http_exchange *x = c->exchange;
    http_exchange_drop_body(x);
    buf_init(&x->behind, SIZE_MAX / 2); /* bounded by HTTP_OVERLAP_MAX short answers */
    queue_push(&c->earlier, &x->on_earlier);
    x->owed = 1;
    owed_change(c, 1);
    c->exchange = NULL;
    http_conn_set_phase(c, PHASE_IDLE);
}

/* Returns the exchange in `earlier` whose answer comes right before that of `x`, or NULL. */
static struct http_exchange *before(const struct http_conn *c, const struct http_exchange *x) {
    struct queue *q = x && x->owed ? x->on_earlier.prev : c->earlier.prev;
    return q == &c->earlier ? NULL : QUEUE_ENTRY(q, struct http_exchange, on_earlier);
}

struct buf *http_conn_output(struct http_conn *c, const struct http_exchange *x) {
    struct http_exchange *earlier = before(c, x);
    return earlier ? &earlier->behind : &c->out;
}

bool http_conn_answered(struct http_conn *c, struct http_exchange *x) {
    struct http_exchange *earlier = before(c, x);
    struct buf *out = http_conn_output(c, x);
    if (!x->owed) {
        if (earlier) earlier->owed++, owed_change(c, 1);
        return true;
    }
    if (x->behind.len) (void)buf_append(out, x->behind.data, x->behind.len);
    if (earlier)
        earlier->owed += x->owed;
    else
        owed_change(c, -(int)x->owed);
    queue_remove(&x->on_earlier);
    return !out->failed && !x->behind.failed;
}

void http_conn_overlap_done(struct http_conn *c) {
    owed_change(c, -(int)c->owed);
    while (!queue_empty(&c->earlier)) {
        struct http_exchange *x = QUEUE_ENTRY(c->earlier.next, struct http_exchange, on_earlier);
        queue_remove(&x->on_earlier);
        http_exchange_detach(x);
    }
}
