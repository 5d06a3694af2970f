/* SPDX-License-Identifier: Apache-2.0
 * http.h as the simulator has it, over pipe.h: the side of the server. */
#include "exchange.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/http.h"
#include "net/http_guard.h"
#include "net/http_overlap.h"
#include "net/http_share.h"
#include "world.h"

struct http_server {
    struct address address;
    uint64_t stalled_us; /* a stream whose reader takes nothing for so long is cut */
    void (*handler)(void *ctx, const struct http_request *request);
    void *ctx;
};

struct http_exchange {
    struct pipe *pipe;
    const struct http_server *server;
    struct http_request request;
    struct http_field fields[5];
    char stream_id[STREAM_ID_BYTES];
    struct exchange_request head;
    char path[sizeof((struct exchange_request *)NULL)->path];
    uint8_t *body;
    uint64_t id;
    bool asked; /* the request was handed out */
    bool ended; /* by the application: its handle is dead */
    bool gone;  /* the connection has ended */
    bool late;  /* closed_late comes, and frees it */
    void (*closed)(void *ctx);
    void *closed_ctx;
    void (*drained)(void *ctx);
    void *drained_ctx;
};

static void exchange_free(struct http_exchange *x) {
    free(x->request.note);
    free(x->body);
    free(x);
}

/* The application is told once that its handle is dead. */
static void tell_closed(struct http_exchange *x) {
    void (*closed)(void *) = x->closed;
    if (closed == NULL || x->ended) return;
    x->ended = true;
    x->closed = NULL;
    closed(x->closed_ctx);
}

/* ---- what the pipe tells ---- */

static void on_message(void *ctx, uint16_t type, const uint8_t *data, size_t len) {
    struct http_exchange *x = ctx;
    bool call = type == EXCHANGE_CALL;
    size_t head_len = call ? STREAM_ID_BYTES : sizeof x->head;
    const char *media_type = call ? "application/x-protobuf" : "application/json";
    CHECK((call || type == EXCHANGE_REQUEST) && len >= head_len && !x->asked);
    x->asked = true;
    x->head = (struct exchange_request){"POST", "/api/v1/scheduler"};
    memcpy(call ? (void *)x->stream_id : (void *)&x->head, data, head_len);
    x->body = malloc(len);
    CHECK(x->body != NULL);
    memcpy(x->body, data + head_len, len - head_len);
    /* In a cluster without users, only the admin socket controls operations. */
    const bool is_local = shim_host->c->upkeep != NULL && pipe_peer(x->pipe)->runs == RUNS_FRAMEWORK;
    x->fields[0] = (struct http_field){"Host", is_local ? "localhost" : "10.0.0.1:5050"};
    x->fields[1] = (struct http_field){"Content-Type", media_type};
    x->fields[2] = (struct http_field){"Accept", media_type};
    x->fields[3] = (struct http_field){"Mesos-Stream-Id", x->stream_id};
    const size_t path_len = strcspn(x->head.path, "?");
    snprintf(x->path, sizeof x->path, "%.*s", (int)path_len, x->head.path);
    x->request = (struct http_request){.exchange = x,
                                       .method = x->head.method,
                                       .target = x->head.path,
                                       .path = x->path,
                                       .query = x->head.path + path_len + (x->head.path[path_len] == '?'),
                                       .local = is_local,
                                       .fields = x->fields,
                                       .field_n = x->stream_id[0] != '\0' ? 4 : 3,
                                       .body = x->body,
                                       .body_len = len - head_len,
                                       .peer = pipe_peer(x->pipe)->name,
                                       .minor = 1};
    x->server->handler(x->server->ctx, &x->request);
}

static void on_drained(void *ctx) {
    struct http_exchange *x = ctx;
    void (*drained)(void *) = x->drained;
    x->drained = NULL;
    if (drained != NULL && !x->ended) drained(x->drained_ctx);
}

static void on_end(void *ctx, enum pipe_end why) {
    struct http_exchange *x = ctx;
    (void)why;
    x->gone = true;
    tell_closed(x);
    if (x->ended || !x->asked) exchange_free(x);
}

/* For whoever asked to be told when the connection had gone already. */
static void closed_late(void *ctx) {
    struct http_exchange *x = ctx;
    x->late = false;
    tell_closed(x);
    if (x->ended) exchange_free(x);
}

static const struct pipe_callbacks callbacks = {.on_message = on_message, .on_drained = on_drained, .on_end = on_end};

static void accept_call(void *ctx, struct pipe *pipe) {
    static uint64_t ids;
    struct http_exchange *x = calloc(1, sizeof *x);
    CHECK(x != NULL);
    x->pipe = pipe;
    x->server = ctx;
    x->id = ++ids;
    pipe_take(pipe, &callbacks, x);
}

/* ---- the server ---- */

int http_server_open(struct net *net, const struct address *address, const struct http_limits *limits,
                     void (*handler)(void *ctx, const struct http_request *request), void *ctx,
                     struct http_server **ret_server, struct err *err) {
    struct http_server *server = calloc(1, sizeof *server);
    (void)net;
    (void)err;
    CHECK(server != NULL);
    *server = (struct http_server){*address, (uint64_t)limits->stream_timeout_ms * MS, handler, ctx};
    pipe_listen(PORT_HTTP, accept_call, server);
    *ret_server = server;
    return 0;
}

/* Each request here has a connection of its own, so none overlaps another. */
void http_server_overlap(struct http_server *server, bool (*may)(const struct http_request *request)) {
    (void)server, (void)may;
}

void *http_request_note(const struct http_request *request, size_t size) {
    return request->exchange->request.note = malloc(size);
}

/* Only administrators are identified here, and they have no limits. */
void http_share_assign(struct http_exchange *x, uint64_t owner) {
    (void)x, (void)owner;
}

void http_overlap(struct http_exchange *x) {
    (void)x;
}

bool http_request_overlaps(const struct http_request *request) {
    (void)request;
    return false;
}

const struct address *http_server_address(const struct http_server *server) {
    return &server->address;
}

void http_server_stats(const struct http_server *server, struct http_stats *ret) {
    (void)server;
    *ret = (struct http_stats){0};
}

void http_server_close(struct http_server *server, void (*done)(void *ctx), void *ctx) {
    (void)server; /* processes are killed here, they do not close */
    (void)done;
    (void)ctx;
}

bool http_guard_admits(const struct http_request *request, http_guard_fill fill, void *ctx) {
    (void)request; /* no browser is simulated */
    (void)fill;
    (void)ctx;
    return true;
}

/* ---- answers ---- */

/* The application has done with it; the last that it has sent still arrives. */
static void end(struct http_exchange *x) {
    CHECK(!x->ended);
    x->ended = true;
    if (!x->gone)
        pipe_close(x->pipe);
    else if (!x->late)
        exchange_free(x);
}

static void head_send(struct http_exchange *x, enum exchange_message type, int status, const struct http_field *fields,
                      size_t n, const void *body, size_t len) {
    struct exchange_head head = {.sent_us = shim_host->c->now_us, .status = status};
    for (size_t i = 0; i < n; i++) {
        if (strcmp(fields[i].name, "Mesos-Stream-Id") == 0)
            snprintf(head.stream_id, sizeof head.stream_id, "%s", fields[i].value);
        if (strcmp(fields[i].name, "Location") == 0)
            snprintf(head.location, sizeof head.location, "%s", fields[i].value);
    }
    if (!x->gone) pipe_send(x->pipe, false, (uint16_t)type, &head, sizeof head, body, len);
}

void http_set_error_cause(struct http_exchange *x, int cause) {
    (void)x;
    (void)cause;
}

void http_reply(struct http_exchange *x, int status, const struct http_field *fields, size_t field_n, const void *body,
                size_t len) {
    head_send(x, EXCHANGE_ANSWER, status, fields, field_n, body, len);
    end(x);
}

void http_reply_text(struct http_exchange *x, int status, const char *text) {
    http_reply(x, status, NULL, 0, text, text == NULL ? 0 : strlen(text));
}

void http_stream_begin(struct http_exchange *x, int status, const struct http_field *fields, size_t field_n) {
    head_send(x, EXCHANGE_STREAM, status, fields, field_n, NULL, 0);
    pipe_patience(x->pipe, x->server->stalled_us);
}

int http_stream_chunk(struct http_exchange *x, const void *data, size_t len) {
    if (x->gone) return ERR_CLOSED;
    pipe_send(x->pipe, false, EXCHANGE_CHUNK, &shim_host->c->now_us, sizeof(uint64_t), data, len);
    return 0;
}

size_t http_stream_backlog(const struct http_exchange *x) {
    return x->gone ? 0 : pipe_backlog(x->pipe);
}

bool http_stream_has_room(struct http_exchange *x, size_t len, size_t max) {
    size_t backlog = http_stream_backlog(x);
    return backlog == 0 || backlog + len <= world_stream_bytes(shim_host->c, max);
}

void http_stream_cut(struct http_exchange *x) {
    if (!x->gone) pipe_close(x->pipe); /* its end comes from the loop, and tells the application */
}

void http_stream_on_drained(struct http_exchange *x, void (*drained)(void *ctx), void *ctx) {
    x->drained = drained;
    x->drained_ctx = ctx;
    if (!x->gone) pipe_want_drained(x->pipe);
}

void http_stream_end(struct http_exchange *x) {
    end(x);
}

void http_abort(struct http_exchange *x) {
    end(x);
}

void http_exchange_on_closed(struct http_exchange *x, void (*closed)(void *ctx), void *ctx) {
    x->closed = closed;
    x->closed_ctx = ctx;
    if (!x->gone || closed == NULL || x->late) return;
    x->late = true;
    world_soon(shim_host, 1, closed_late, x);
}

uint64_t http_exchange_id(const struct http_exchange *x) {
    return x->id;
}
