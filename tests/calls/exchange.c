/* SPDX-License-Identifier: Apache-2.0 */
#include "exchange.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/check.h"
#include "net/address.h"

#define BYTES_MAX (64u << 20)
#define SHOWN_MAX 4000

void exchange_init(struct exchange *x, const char *address) {
    *x = (struct exchange){.address = address, .fd = -1};
    buf_init(&x->request, BYTES_MAX);
    buf_init(&x->fields, BYTES_MAX);
    buf_init(&x->body, BYTES_MAX);
}

void exchange_close(struct exchange *x) {
    if (x->fd >= 0) close(x->fd);
    x->fd = -1;
}

void exchange_done(struct exchange *x) {
    exchange_close(x);
    buf_done(&x->request);
    buf_done(&x->fields);
    buf_done(&x->body);
}

static void show(const struct buf *bytes) {
    for (size_t i = 0; i < bytes->len && i < SHOWN_MAX; i++)
        fprintf(stderr, isprint(bytes->data[i]) ? "%c" : "\\x%02x", bytes->data[i]);
    fputc('\n', stderr);
}

void exchange_fail(const struct exchange *x, const char *why) {
    fprintf(stderr, "%s: %s. The request, and its answer with status %d:\n", x->address, why, x->response.status);
    show(&x->request);
    show(&x->body);
    _exit(1);
}

static void exchange_connect(struct exchange *x) {
    const struct timeval patience = {.tv_sec = 60};
    struct address address;
    struct sockaddr_storage at;
    CHECK(address_parse(x->address, 0, 0, &address, NULL) == 0 && address_to_sockaddr(&address, &at, NULL) == 0);
    x->fd = socket(at.ss_family, SOCK_STREAM, 0);
    CHECK(x->fd >= 0 && setsockopt(x->fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0);
    if (connect(x->fd, (struct sockaddr *)&at, sizeof at) != 0) exchange_fail(x, strerror(errno));
}

void exchange_send(struct exchange *x, const char *path, const char *headers, const struct buf *body) {
    if (!x->response.whole || exchange_header(x, "Connection")) exchange_close(x);
    if (x->fd < 0) exchange_connect(x);
    buf_clear(&x->request);
    buf_clear(&x->fields);
    buf_clear(&x->body);
    http_response_init(&x->response);
    x->response.fields = &x->fields;
    x->response.body = &x->body;
    buf_printf(&x->request, "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %zu\r\n\r\n", body ? "POST" : "GET", path,
               x->address, headers, body ? body->len : 0);
    if (body) buf_append(&x->request, body->data, body->len);
    if (send(x->fd, x->request.data, x->request.len, MSG_NOSIGNAL) != (ssize_t)x->request.len)
        exchange_fail(x, "the request was not taken");
}

bool exchange_read(struct exchange *x, bool wait) {
    static uint8_t bytes[65536];
    struct err err;
    ssize_t len = recv(x->fd, bytes, sizeof bytes, wait ? 0 : MSG_DONTWAIT);
    if (len < 0 && errno == EAGAIN && !wait) return false;
    if (len <= 0) exchange_fail(x, len ? strerror(errno) : "the connection was closed");
    if (http_response_feed(&x->response, bytes, (size_t)len, &err)) exchange_fail(x, err.text);
    return true;
}

int exchange_wait(struct exchange *x) {
    while (!x->response.done && !(x->body.len && exchange_header(x, "Transfer-Encoding")))
        exchange_read(x, true);
    return x->response.status;
}

const char *exchange_header(const struct exchange *x, const char *name) {
    for (size_t at = 0; at < x->fields.len;) {
        const char *key = (const char *)x->fields.data + at, *value = key + strlen(key) + 1;
        if (strcasecmp(key, name) == 0) return value;
        at += strlen(key) + strlen(value) + 2;
    }
    return NULL;
}
