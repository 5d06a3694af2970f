/* SPDX-License-Identifier: Apache-2.0 */
#include "net/http_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "net/http_response.h"
#include "net/net_stream.h"
#include "net/tls_conn.h"

#define CLIENT_MAGIC   0x48434c49u
#define HEAD_BYTES_MAX (128u << 10)

struct http_client {
    uint32_t magic;
    unsigned holds; /* by uv: the timer, the stream and the resolver */
    struct net *net;
    struct address address;
    uv_getaddrinfo_t resolve;
    struct addrinfo *addresses, *next; /* of a name; they are tried in turn */
    struct net_stream stream;
    bool resolving, stream_open, sent;
    uv_connect_t connect;
    uv_timer_t timer;
    unsigned timeout_ms, connect_ms;
    int window_bytes;
    size_t bytes_per_s;
    uint64_t resume_us;   /* loop time before which no further piece is read */
    struct tls_conn *tls; /* NULL: plain HTTP */
    struct buf request, fields, body, tls_out;
    struct http_response response;
    struct err err;
    void (*piece)(void *ctx, const uint8_t *data, size_t len);
    http_client_done done; /* NULL: closing */
    void *ctx;
};

/* ---- the end ---- */

static void release(struct http_client *c) {
    if (--c->holds > 0) return;
    struct net *net = c->net;
    uv_freeaddrinfo(c->addresses);
    tls_conn_free(c->tls);
    buf_done(&c->tls_out);
    buf_done(&c->request);
    buf_done(&c->fields);
    buf_done(&c->body);
    c->magic = 0;
    free(c);
    net_release(net);
}

static void on_timer_closed(uv_handle_t *handle) {
    release(handle->data);
}

static void stream_close(struct http_client *c) {
    if (c->stream_open) net_stream_close(&c->stream);
    c->stream_open = false;
}

void http_client_stop(struct http_client *c) {
    CHECK_MAGIC(c, CLIENT_MAGIC);
    CHECK(c->done);
    c->done = NULL;
    if (c->resolving) (void)uv_cancel((uv_req_t *)&c->resolve);
    stream_close(c);
    uv_close((uv_handle_t *)&c->timer, on_timer_closed);
}

static void finish(struct http_client *c) {
    const struct http_client_answer answer = {.err = c->err,
                                              .sent = c->sent,
                                              .status = c->err.code ? 0 : c->response.status,
                                              .body = c->body.data ? c->body.data : (const uint8_t *)"",
                                              .body_len = c->err.code ? 0 : c->body.len};
    http_client_done done = c->done;
    http_client_stop(c);
    done(c->ctx, &answer);
}

static void on_timer(uv_timer_t *timer) {
    struct http_client *c = timer->data;
    if (!c->err.code)
        (void)err_set(&c->err, ERR_TIMEOUT, "no response within %u ms",
                      c->connect_ms && !c->sent ? c->connect_ms : c->timeout_ms);
    finish(c);
}

/* Ends the request from the loop, so that `done` is never called inside a call of its owner. */
static void fail(struct http_client *c, int code, const char *why) {
    (void)err_set(&c->err, code, "%s", why);
    stream_close(c);
    (void)uv_timer_start(&c->timer, on_timer, 0, 0);
}

/* ---- the answer ---- */

const char *http_client_header(const struct http_client *c, const char *name) {
    return http_fields_find(&c->fields, name);
}

static void piece_deliver(struct http_client *c) {
    uint64_t now_us = uv_now(net_loop(c->net)) * 1000;
    if (c->resume_us < now_us) c->resume_us = now_us;
    if (c->bytes_per_s) c->resume_us += (uint64_t)c->body.len * 1000000 / c->bytes_per_s;
    (void)net_stream_read(&c->stream, false);
    (void)uv_timer_stop(&c->timer);
    c->piece(c->ctx, c->body.data, c->body.len);
    buf_clear(&c->body);
}

static void on_pause_over(uv_timer_t *timer) {
    http_client_resume(timer->data);
}

void http_client_resume(struct http_client *c) {
    CHECK_MAGIC(c, CLIENT_MAGIC);
    if (!c->stream_open) return;
    uint64_t now_ms = uv_now(net_loop(c->net));
    if (c->resume_us / 1000 > now_ms) {
        (void)uv_timer_start(&c->timer, on_pause_over, c->resume_us / 1000 - now_ms, 0);
        return;
    }
    (void)uv_timer_start(&c->timer, on_timer, c->timeout_ms, 0);
    (void)net_stream_read(&c->stream, true);
}

static bool on_plain(void *ctx, const uint8_t *data, size_t len) {
    struct http_client *c = ctx;
    return http_response_feed(&c->response, data, len, &c->err) == 0 && !c->response.done;
}

static void sending_begin(struct http_client *c) {
    c->sent = true;
    if (c->connect_ms) (void)uv_timer_start(&c->timer, on_timer, c->timeout_ms, 0);
}

/* Sends what the handshake has to say, and the request once the server has proved who it is. */
static void tls_send(struct http_client *c) {
    if (tls_conn_ready(c->tls) && !c->sent) {
        sending_begin(c);
        if (tls_conn_out(c->tls, c->request.data, c->request.len, &c->tls_out, NULL))
            fail(c, ERR_NOMEM, "out of memory");
        buf_done(&c->request); /* The response may be a stream that lasts for days. */
    }
    if (!net_stream_sending(&c->stream)) net_stream_send(&c->stream, &c->tls_out);
}

static void on_received(struct net_stream *s, const uint8_t *data, size_t len) {
    struct http_client *c = QUEUE_ENTRY(s, struct http_client, stream);
    if (!c->tls)
        (void)on_plain(c, data, len);
    else if (tls_conn_in(c->tls, data, len, &c->tls_out, on_plain, c, &c->err) == 0)
        tls_send(c);
    int rc = c->err.code;
    if (rc == 0 && c->body.failed) rc = err_set(&c->err, ERR_LIMIT, "the response exceeds %zu bytes", c->body.max);
    if (rc == 0 && c->response.done && !c->response.whole) rc = err_set(&c->err, ERR_PARSE, "malformed response");
    if (rc == 0 && c->piece && c->response.status == 200 && c->body.len) piece_deliver(c);
    if (c->done && (rc || c->response.done)) finish(c);
}

static void on_ended(struct net_stream *s, int status) {
    fail(QUEUE_ENTRY(s, struct http_client, stream), ERR_CLOSED,
         status == UV_EOF ? "the server closed the connection" : uv_strerror(status));
}

static void on_sent(struct net_stream *s) {
    struct http_client *c = QUEUE_ENTRY(s, struct http_client, stream);
    if (c->tls) tls_send(c);
}

/* ---- connecting ---- */

static void not_connected(struct http_client *c, int uv_code) {
    if (c->next)
        stream_close(c); /* on_stream_closed tries the next address */
    else
        fail(c, ERR_CLOSED, uv_strerror(uv_code));
}

static void on_connected(uv_connect_t *connect, int status) {
    struct http_client *c = connect->data;
    if (!c->done) return;
    if (status == 0) status = net_stream_read(&c->stream, true);
    if (status) {
        not_connected(c, status);
        return;
    }
    (void)uv_tcp_nodelay(&c->stream.tcp, 1);
    if (!c->tls) sending_begin(c);
    net_stream_send(&c->stream, c->tls ? &c->tls_out : &c->request);
}

static void on_stream_closed(struct net_stream *s);

static void connect_to(struct http_client *c, const struct sockaddr *to) {
    static const struct net_stream_events events = {on_received, on_ended, on_sent, on_stream_closed};
    CHECK(net_stream_init(&c->stream, c->net, &events) == 0);
    c->stream_open = true;
    c->holds++;
    int rc = uv_tcp_connect(&c->connect, &c->stream.tcp, to, on_connected);
    if (rc) not_connected(c, rc);
    if (rc == 0 && c->window_bytes) (void)uv_recv_buffer_size((uv_handle_t *)&c->stream.tcp, &c->window_bytes);
}

static void connect_next(struct http_client *c) {
    const struct addrinfo *one = c->next;
    if (!c->done || c->err.code || !one) return;
    c->next = one->ai_next;
    connect_to(c, one->ai_addr);
}

static void on_stream_closed(struct net_stream *s) {
    struct http_client *c = QUEUE_ENTRY(s, struct http_client, stream);
    connect_next(c);
    release(c);
}

static void on_resolved(uv_getaddrinfo_t *resolve, int status, struct addrinfo *addresses) {
    struct http_client *c = resolve->data;
    c->resolving = false;
    c->addresses = c->next = addresses;
    if (c->done && status) fail(c, ERR_NOT_FOUND, uv_strerror(status));
    connect_next(c);
    release(c);
}

static void resolve(struct http_client *c) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    char port[8];
    (void)snprintf(port, sizeof port, "%u", c->address.port);
    int rc = uv_getaddrinfo(net_loop(c->net), &c->resolve, on_resolved, c->address.host, port, &hints);
    c->resolving = rc == 0;
    c->holds += c->resolving;
    if (rc) fail(c, ERR_NOT_FOUND, uv_strerror(rc));
}

static void request_write(const struct http_client_request *r, struct buf *ret) {
    (void)buf_printf(ret, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: conclave\r\nConnection: close\r\n",
                     r->method ? r->method : "GET", r->target, r->address);
    for (size_t i = 0; i < r->field_n; i++)
        (void)buf_printf(ret, "%s: %s\r\n", r->fields[i].name, r->fields[i].value);
    if (r->body_len) (void)buf_printf(ret, "Content-Length: %zu\r\n", r->body_len);
    (void)buf_append_str(ret, "\r\n");
    if (r->body_len) (void)buf_append(ret, r->body, r->body_len);
}

struct http_client *http_client_start(struct net *net, const struct http_client_request *r, http_client_done done,
                                      void *ctx) {
    struct sockaddr_storage numeric;
    struct http_client *c = malloc(sizeof *c);
    if (!c) return NULL;
    *c = (struct http_client){.magic = CLIENT_MAGIC,
                              .holds = 1,
                              .net = net,
                              .timeout_ms = r->timeout_ms,
                              .connect_ms = r->connect_ms,
                              .window_bytes = r->window_bytes,
                              .piece = r->piece,
                              .bytes_per_s = r->bytes_per_s,
                              .done = done,
                              .ctx = ctx};
    CHECK(uv_timer_init(net_loop(net), &c->timer) == 0);
    net_hold(net);
    c->timer.data = c->connect.data = c->resolve.data = c;
    buf_init(&c->request, HEAD_BYTES_MAX + r->body_len);
    buf_init(&c->body, r->answer_bytes_max + (r->piece ? 2 * NET_RECEIVE_BYTES : 0));
    buf_init(&c->fields, HTTP_RESPONSE_HEAD_MAX);
    buf_init(&c->tls_out, 2 * c->request.max);
    if (r->tls)
        c->tls = tls_conn_new(r->tls, false, r->expect.role ? &r->expect : &(struct tls_expect){.role = TLS_MASTER});
    http_response_init(&c->response);
    c->response.fields = &c->fields;
    c->response.body = &c->body;
    request_write(r, &c->request);
    (void)uv_timer_start(&c->timer, on_timer, c->connect_ms ? c->connect_ms : c->timeout_ms, 0);
    if (c->request.failed)
        fail(c, ERR_LIMIT, "the request is too large");
    else if (r->tls && (!c->tls || tls_conn_start(c->tls, &c->tls_out, NULL)))
        fail(c, ERR_NOMEM, "out of memory");
    else if (address_parse(r->address, 0, 0, &c->address, NULL))
        fail(c, ERR_INVALID, "invalid address; expected HOST:PORT");
    else if (net_filter_ask(net, c->address.host))
        fail(c, ERR_CLOSED, "the network is partitioned");
    else if (address_to_sockaddr(&c->address, &numeric, NULL) == 0)
        connect_to(c, (const struct sockaddr *)&numeric);
    else
        resolve(c);
    return c;
}
