/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/channel.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/buf.h"
#include "agent/dns/message.h"

#define LENGTH_BYTES 2
#define DATAGRAM_MAX 4096 /* some servers send more than they were asked to */

struct dns_channel {
    uv_poll_t poll;
    uv_timer_t timer;
    unsigned handles; /* not closed yet */
    int fd;
    bool stream;
    struct buf in, out;
    dns_channel_cb cb;
    void *ctx;
};

enum progress { WAITING, DONE, FAILED };

static enum progress stopped(ssize_t result) {
    return result < 0 && (errno == EAGAIN || errno == EINTR) ? WAITING : FAILED;
}

static enum progress out_send(struct dns_channel *c) {
    while (c->out.len > 0 && !c->out.failed) {
        ssize_t n = send(c->fd, c->out.data, c->out.len, MSG_NOSIGNAL);
        if (n <= 0) return stopped(n);
        buf_consume(&c->out, (size_t)n);
    }
    return c->out.failed ? FAILED : DONE;
}

static size_t in_missing(const struct dns_channel *c) {
    if (!c->stream) return c->in.len ? 0 : DATAGRAM_MAX;
    return LENGTH_BYTES + (c->in.len < LENGTH_BYTES ? 0u : dns_load16(c->in.data)) - c->in.len;
}

/* Reads at most one message, so pipelined messages stay in the kernel's buffer. */
static enum progress in_receive(struct dns_channel *c) {
    for (size_t missing = in_missing(c); missing > 0; missing = in_missing(c)) {
        uint8_t *room = buf_reserve(&c->in, missing);
        ssize_t n = room ? recv(c->fd, room, missing, 0) : 0;
        if (n <= 0) return stopped(n);
        c->in.len += (size_t)n;
    }
    return DONE;
}

static void exchange_end(struct dns_channel *c, bool done) {
    size_t skip = c->stream ? LENGTH_BYTES : 0;
    (void)uv_poll_stop(&c->poll);
    (void)uv_timer_stop(&c->timer);
    c->cb(c->ctx, done ? c->in.data + skip : NULL, done ? c->in.len - skip : 0);
}

static void on_poll(uv_poll_t *poll, int status, int events) {
    struct dns_channel *c = poll->data;
    (void)events;
    enum progress progress = status < 0 ? FAILED : out_send(c);
    if (progress == DONE) progress = in_receive(c);
    if (progress != WAITING)
        exchange_end(c, progress == DONE);
    else if (c->out.len == 0)
        (void)uv_poll_start(poll, UV_READABLE, on_poll);
}

static void on_timeout(uv_timer_t *timer) {
    exchange_end(timer->data, false);
}

struct dns_channel *dns_channel_open(uv_loop_t *loop, int fd, bool stream, dns_channel_cb cb, void *ctx) {
    struct dns_channel *c = malloc(sizeof *c);
    if (c) *c = (struct dns_channel){.handles = 2, .fd = fd, .stream = stream, .cb = cb, .ctx = ctx};
    if (!c || uv_poll_init(loop, &c->poll, fd) != 0) {
        free(c);
        (void)close(fd);
        return NULL;
    }
    (void)uv_timer_init(loop, &c->timer);
    c->poll.data = c->timer.data = c;
    buf_init(&c->in, LENGTH_BYTES + DNS_MESSAGE_MAX);
    buf_init(&c->out, LENGTH_BYTES + DNS_MESSAGE_MAX);
    return c;
}

void dns_channel_exchange(struct dns_channel *c, const uint8_t *data, size_t len, uint64_t timeout_ms) {
    uint8_t length[LENGTH_BYTES];
    dns_store16(length, len);
    if (len && c->stream) (void)buf_append(&c->out, length, sizeof length);
    if (len) (void)buf_append(&c->out, data, len);
    buf_clear(&c->in);
    (void)uv_poll_start(&c->poll, len ? UV_WRITABLE : UV_READABLE, on_poll);
    (void)uv_timer_start(&c->timer, on_timeout, timeout_ms, 0);
}

static void on_closed(uv_handle_t *handle) {
    struct dns_channel *c = handle->data;
    if (--c->handles) return;
    buf_done(&c->in);
    buf_done(&c->out);
    free(c);
}

void dns_channel_close(struct dns_channel *c) {
    if (!c) return;
    uv_close((uv_handle_t *)&c->poll, on_closed);
    uv_close((uv_handle_t *)&c->timer, on_closed);
    (void)close(c->fd);
}
