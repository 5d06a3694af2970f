/* SPDX-License-Identifier: Apache-2.0 */
#include "net/probe.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "net/http_response.h"
#include "net/net_stream.h"
#include "net/tls_conn.h"

#define PROBE_MAGIC       0x50524f42u
#define REQUEST_BYTES_MAX 4096

struct probe {
    uint32_t magic;
    unsigned handles; /* not closed yet */
    struct net *net;
    struct net_stream stream;
    uv_connect_t connect;
    uv_timer_t timer;
    struct probe_target target; /* without its path */
    char where[64];             /* ":31002/health" */
    bool http;
    struct buf request; /* until it is sent */
    struct buf out;
    struct tls_conn *tls; /* NULL: plain */
    struct http_response response;
    size_t body_bytes;
    struct err fault;                                           /* of the answer; code 0: none */
    int refused;                                                /* by uv, before anything was asked; 0: it was not */
    void (*done)(void *ctx, const struct probe_answer *answer); /* NULL: closing */
    void *ctx;
};

/* ---- the end ---- */

static void handle_closed(struct probe *p) {
    CHECK_MAGIC(p, PROBE_MAGIC);
    if (--p->handles > 0) return;
    struct net *net = p->net;
    tls_conn_free(p->tls);
    buf_done(&p->request);
    buf_done(&p->out);
    p->magic = 0;
    free(p);
    net_release(net);
}

static void on_timer_closed(uv_handle_t *handle) {
    handle_closed(handle->data);
}

static void on_stream_closed(struct net_stream *s) {
    handle_closed(QUEUE_ENTRY(s, struct probe, stream));
}

void probe_stop(struct probe *p) {
    CHECK_MAGIC(p, PROBE_MAGIC);
    CHECK(p->done);
    p->done = NULL;
    net_stream_close(&p->stream);
    uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}

static void probe_end(struct probe *p, int code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void probe_end(struct probe *p, int code, const char *fmt, ...) {
    struct probe_answer answer = {.code = code, .status = p->response.status, .refused = p->refused == UV_ECONNREFUSED};
    void (*done)(void *, const struct probe_answer *) = p->done;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(answer.text, sizeof answer.text, fmt, ap);
    va_end(ap);
    probe_stop(p);
    done(p->ctx, &answer);
}

static void answered(struct probe *p) {
    probe_end(p, 0, "HTTP status %d from %s", p->response.status, p->where);
}

/* What this process or host lacks says nothing about the server. */
static bool is_ours(int uv_code) {
    return uv_code == UV_EMFILE || uv_code == UV_ENFILE || uv_code == UV_ENOMEM || uv_code == UV_ENOBUFS ||
           uv_code == UV_EADDRNOTAVAIL || uv_code == UV_EAGAIN;
}

static void not_connected(struct probe *p, int uv_code) {
    p->refused = uv_code;
    probe_end(p, is_ours(uv_code) ? ERR_BUSY : ERR_CLOSED, "cannot connect to %s: %s", p->where, uv_strerror(uv_code));
}

static void on_timer(uv_timer_t *timer) {
    struct probe *p = timer->data;
    CHECK_MAGIC(p, PROBE_MAGIC);
    if (p->refused)
        not_connected(p, p->refused);
    else if (p->response.status)
        answered(p);
    else
        probe_end(p, ERR_TIMEOUT, "no response from %s within %g s", p->where, (double)p->target.timeout_ms / 1000);
}

/* ---- the answer ---- */

static bool plain_take(void *ctx, const uint8_t *data, size_t len) {
    struct probe *p = ctx;
    if (p->response.status) p->body_bytes += len;
    return http_response_feed(&p->response, data, len, &p->fault) == 0 && !p->response.done;
}

static void out_send(struct probe *p) {
    if (!net_stream_sending(&p->stream)) net_stream_send(&p->stream, &p->out);
}

/* Behind the handshake it is time to ask. */
static int tls_take(struct probe *p, const uint8_t *data, size_t len, struct err *err) {
    int rc = tls_conn_in(p->tls, data, len, &p->out, plain_take, p, err);
    if (rc == 0 && tls_conn_ready(p->tls) && p->request.len > 0) {
        rc = tls_conn_out(p->tls, p->request.data, p->request.len, &p->out, err);
        buf_clear(&p->request);
    }
    return rc;
}

static void on_received(struct net_stream *s, const uint8_t *data, size_t len) {
    struct probe *p = QUEUE_ENTRY(s, struct probe, stream);
    struct err err = {0};
    int rc = 0;
    if (p->tls)
        rc = tls_take(p, data, len, &err);
    else
        (void)plain_take(p, data, len);
    if (p->response.status) {
        if (rc || p->response.done || p->body_bytes > PROBE_BODY_BYTES)
            answered(p);
        else if (p->body_bytes == 0)
            (void)uv_timer_start(&p->timer, on_timer, PROBE_BODY_MS, 0);
    } else if (p->fault.code) {
        probe_end(p, p->fault.code, "%s: %s", p->where, p->fault.text);
    } else if (rc) {
        probe_end(p, rc, "%s: %s", p->where, err.text);
    } else {
        out_send(p);
    }
}

static void on_ended(struct net_stream *s, int status) {
    struct probe *p = QUEUE_ENTRY(s, struct probe, stream);
    if (p->response.status)
        answered(p);
    else
        probe_end(p, ERR_CLOSED, "no response from %s: %s", p->where,
                  status == UV_EOF ? "the server closed the connection" : uv_strerror(status));
}

static void on_sent(struct net_stream *s) {
    out_send(QUEUE_ENTRY(s, struct probe, stream));
}

/* ---- the question ---- */

/* Where nobody listens, the kernel may choose the same port for our side, and connects us with ourselves. */
static bool is_ourselves(const struct probe *p) {
    struct sockaddr_storage sa;
    struct address own;
    int len = sizeof sa;
    if (uv_tcp_getsockname(&p->stream.tcp, (struct sockaddr *)&sa, &len) != 0) return false;
    address_from_sockaddr((const struct sockaddr *)&sa, &own);
    return own.port == p->target.port;
}

static struct tls *tls_for_all(void) {
    static struct tls *tls; /* until the process ends */
    if (!tls) tls = tls_open_blind();
    return tls;
}

static int question_begin(struct probe *p, struct err *err) {
    if (!p->target.https) return buf_append(&p->out, p->request.data, p->request.len);
    const struct tls_expect anybody = {.role = TLS_NOBODY};
    struct tls *tls = tls_for_all();
    p->tls = tls ? tls_conn_new(tls, false, &anybody) : NULL;
    return p->tls ? tls_conn_start(p->tls, &p->out, err) : err_set(err, ERR_NOMEM, "out of memory");
}

static void on_connected(uv_connect_t *connect, int status) {
    struct probe *p = connect->data;
    struct err err = {0};
    CHECK_MAGIC(p, PROBE_MAGIC);
    if (!p->done) return;
    if (status == 0 && is_ourselves(p)) status = UV_ECONNREFUSED;
    if (status) {
        not_connected(p, status);
    } else if (!p->http) {
        probe_end(p, 0, "connection to %s", p->where);
    } else if (question_begin(p, &err) != 0 || net_stream_read(&p->stream, true) != 0) {
        probe_end(p, ERR_BUSY, "%s: %s", p->where, err.text);
    } else {
        out_send(p);
    }
}

static bool ip_read(const char *ip, uint16_t port, struct sockaddr_storage *ret) {
    return uv_ip4_addr(ip, port, (struct sockaddr_in *)ret) == 0 ||
           uv_ip6_addr(ip, port, (struct sockaddr_in6 *)ret) == 0;
}

bool probe_is_local(const char *ip) {
    struct sockaddr_storage sa = {0};
    int fd = ip_read(ip, 0, &sa) ? socket(sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0) return false;
    bool local = bind(fd, (const struct sockaddr *)&sa, sizeof sa) == 0;
    (void)close(fd);
    return local;
}

static void request_write(struct probe *p, const char *host, const char *path) {
    (void)buf_printf(
        &p->request,
        "GET %s HTTP/1.1\r\nHost: %s:%u\r\nUser-Agent: conclave\r\nAccept: */*\r\nConnection: close\r\n\r\n", path,
        host, p->target.port);
}

/* A socket stays in the namespace where it was made, so this thread is away for one call only. */
static int socket_elsewhere(uv_tcp_t *tcp, int process_fd, int family) {
    int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC), fd = -1;
    if (own >= 0 && setns(process_fd, CLONE_NEWNET) == 0) {
        fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        int back = setns(own, CLONE_NEWNET);
        CHECK(back == 0);
    }
    if (own >= 0) (void)close(own);
    if (fd >= 0 && uv_tcp_open(tcp, fd) == 0) return 0;
    if (fd >= 0) (void)close(fd);
    return UV_EAGAIN;
}

struct probe *probe_start(struct net *net, const struct probe_target *target,
                          void (*done)(void *ctx, const struct probe_answer *answer), void *ctx) {
    static const struct net_stream_events events = {on_received, on_ended, on_sent, on_stream_closed};
    struct probe *p = calloc(1, sizeof *p);
    if (!p) return NULL;
    CHECK(net_stream_init(&p->stream, net, &events) == 0 && uv_timer_init(net_loop(net), &p->timer) == 0);
    net_hold(net);
    p->magic = PROBE_MAGIC;
    p->handles = 2;
    p->net = net;
    p->timer.data = p->connect.data = p;
    p->target = *target;
    p->target.path = p->target.ip = NULL;
    p->http = target->path != NULL;
    p->done = done;
    p->ctx = ctx;
    buf_init(&p->request, REQUEST_BYTES_MAX);
    buf_init(&p->out, 2 * TLS_OUTPUT_BYTES);
    http_response_init(&p->response);
    const char *ip = target->ip ? target->ip : target->ipv6 ? "::1" : "127.0.0.1";
    struct sockaddr_storage to;
    char host[64];
    CHECK(ip_read(ip, target->port, &to));
    (void)snprintf(host, sizeof host, to.ss_family == AF_INET6 ? "[%.60s]" : "%.60s", ip);
    (void)snprintf(p->where, sizeof p->where, "%.48s:%u%s", target->ip ? host : "", target->port,
                   target->path ? target->path : "");
    if (p->http) request_write(p, host, target->path);

    if (target->process_fd) p->refused = socket_elsewhere(&p->stream.tcp, target->process_fd, to.ss_family);
    if (!p->refused)
        p->refused = uv_tcp_connect(&p->connect, &p->stream.tcp, (const struct sockaddr *)&to, on_connected);
    if (p->refused || target->timeout_ms) /* a refusal is told from the loop, as all else */
        (void)uv_timer_start(&p->timer, on_timer, p->refused ? 0 : target->timeout_ms, 0);
    return p;
}
