/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/listener.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "agent/dns/channel.h"

#define TURN_MAX        32 /* datagrams in one turn of the loop */
#define IDLE_MS         10000
#define ACCEPT_PAUSE_MS 100
#define BACKLOG         128
#define RECEIVE_BYTES   (1 << 20) /* queries wait there while the agent starts tasks */

struct dns_client {
    struct dns_listener *listener;
    struct dns_channel *channel;
    struct sockaddr_storage from;
    struct queue on_idle;
};

/* ---- requests ---- */

static void client_wait(struct dns_client *c, const uint8_t *reply, size_t len) {
    queue_push(&c->listener->idle, &c->on_idle);
    dns_channel_exchange(c->channel, reply, len, IDLE_MS);
}

void dns_request_reply(struct dns_request *r, const uint8_t *data, size_t len) {
    if (r->client)
        client_wait(r->client, data, len);
    else
        (void)sendto(r->listener->udp_fd, data, len, 0, (struct sockaddr *)&r->from, sizeof r->from);
    queue_remove(&r->on_list);
    free(r);
}

void dns_request_fail(struct dns_request *r, enum dns_code code) {
    struct dns_reply reply;
    dns_reply_begin(&reply, &r->query, code);
    dns_reply_end(&reply);
    dns_request_reply(r, reply.data, reply.len);
}

static bool is_local(const struct dns_listener *l, const struct sockaddr_storage *from) {
    struct address sender;
    address_from_sockaddr((const struct sockaddr *)from, &sender);
    return !strncmp(sender.host, "127.", 4) || !strcmp(sender.host, l->address.host);
}

/* False: the message gets no reply. */
static bool request_take(struct dns_listener *l, struct dns_client *client, const struct sockaddr_storage *from,
                         const uint8_t *data, size_t len) {
    struct dns_query query;
    struct dns_request *r = dns_query_read(data, len, client != NULL, &query) ? malloc(sizeof *r) : NULL;
    if (!r) return false;
    *r = (struct dns_request){.query = query,
                              .local = is_local(l, from),
                              .begun_ms = clock_mono_ms(),
                              .listener = l,
                              .client = client,
                              .from = *from};
    queue_init(&r->on_list);
    if (query.fault)
        dns_request_fail(r, query.fault);
    else
        l->on_request(l->ctx, r);
    return true;
}

static void on_datagrams(uv_poll_t *poll, int status, int events) {
    struct dns_listener *l = poll->data;
    (void)events;
    if (status < 0) (void)uv_poll_start(poll, UV_READABLE, on_datagrams); /* reading clears the error */
    for (int i = 0; i < TURN_MAX; i++) {
        uint8_t data[DNS_UDP_MAX];
        struct sockaddr_storage from = {0};
        socklen_t size = sizeof from;
        ssize_t len = recvfrom(l->udp_fd, data, sizeof data, 0, (struct sockaddr *)&from, &size);
        if (len < 0) return;
        (void)request_take(l, NULL, &from, data, (size_t)len);
    }
}

/* ---- connections ---- */

static void client_close(struct dns_client *c) {
    c->listener->clients--;
    queue_remove(&c->on_idle);
    dns_channel_close(c->channel);
    free(c);
}

static void idle_close(struct dns_listener *l, unsigned clients_left) {
    for (struct queue *q = l->idle.next; q != &l->idle && l->clients > clients_left;) {
        struct dns_client *c = QUEUE_ENTRY(q, struct dns_client, on_idle);
        q = q->next;
        client_close(c);
    }
}

static void on_message(void *ctx, uint8_t *data, size_t len) {
    struct dns_client *c = ctx;
    queue_remove(&c->on_idle);
    if (!data || !request_take(c->listener, c, &c->from, data, len)) client_close(c);
}

static bool client_accept(struct dns_listener *l) {
    struct dns_client *c = l->clients < l->clients_max ? calloc(1, sizeof *c) : NULL;
    if (!c) return false;
    socklen_t size = sizeof c->from;
    int fd = accept4(l->tcp_fd, (struct sockaddr *)&c->from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) c->channel = dns_channel_open(l->tcp.loop, fd, true, on_message, c);
    if (!c->channel) {
        free(c);
        return false;
    }
    c->listener = l;
    l->clients++;
    client_wait(c, NULL, 0);
    return true;
}

static void accept_resume(uv_timer_t *timer);

/* A connection that finds no room waits in the kernel's queue. */
static void on_connection(uv_poll_t *poll, int status, int events) {
    struct dns_listener *l = poll->data;
    (void)events;
    idle_close(l, l->clients_max - 1);
    if (status == 0 && client_accept(l)) return;
    (void)uv_poll_stop(poll);
    (void)uv_timer_start(&l->pause, accept_resume, ACCEPT_PAUSE_MS, 0);
}

static void accept_resume(uv_timer_t *timer) {
    (void)uv_poll_start(&((struct dns_listener *)timer->data)->tcp, UV_READABLE, on_connection);
}

/* ---- life ---- */

/* UDP gets no SO_REUSEADDR, because that would let two agents share one address. */
static int socket_bind(const struct sockaddr_storage *at, int type, bool absent, int *ret, struct err *err) {
    const int on = 1, bytes = RECEIVE_BYTES;
    bool stream = type == SOCK_STREAM;
    int fd = socket(at->ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return err_sys(err, errno, "creating a socket");
    (void)setsockopt(fd, SOL_SOCKET, stream ? SO_REUSEADDR : SO_RCVBUF, stream ? &on : &bytes, sizeof(int));
    if (absent) (void)setsockopt(fd, SOL_IP, IP_FREEBIND, &on, sizeof on);
    if (bind(fd, (const struct sockaddr *)at, sizeof *at) != 0 || (stream && listen(fd, BACKLOG) != 0)) {
        int sys = errno;
        (void)close(fd);
        return err_sys(err, sys, "listening for %s", stream ? "TCP" : "UDP");
    }
    *ret = fd;
    return 0;
}

int dns_listener_open(struct dns_listener *l, uv_loop_t *loop, struct err *err) {
    struct sockaddr_storage at;
    int rc = address_to_sockaddr(&l->address, &at, err);
    if (rc == 0) rc = socket_bind(&at, SOCK_DGRAM, l->absent, &l->udp_fd, err);
    if (rc) return rc;
    rc = socket_bind(&at, SOCK_STREAM, l->absent, &l->tcp_fd, err);
    if (rc) {
        (void)close(l->udp_fd);
        return rc;
    }
    address_from_sockaddr((struct sockaddr *)&at, &l->address); /* the usual spelling, which can be compared */
    dns_listener_adopt(l, loop, l->udp_fd, l->tcp_fd);
    return 0;
}

void dns_listener_adopt(struct dns_listener *l, uv_loop_t *loop, int udp_fd, int tcp_fd) {
    l->udp_fd = udp_fd;
    l->tcp_fd = tcp_fd;
    CHECK(uv_poll_init(loop, &l->udp, l->udp_fd) == 0 && uv_poll_init(loop, &l->tcp, l->tcp_fd) == 0);
    (void)uv_timer_init(loop, &l->pause);
    l->udp.data = l->tcp.data = l->pause.data = l;
    queue_init(&l->idle);
    (void)uv_poll_start(&l->udp, UV_READABLE, on_datagrams);
    accept_resume(&l->pause);
}

void dns_listener_close(struct dns_listener *l) {
    idle_close(l, 0);
    CHECK(l->clients == 0);
    uv_close((uv_handle_t *)&l->udp, NULL);
    uv_close((uv_handle_t *)&l->tcp, NULL);
    uv_close((uv_handle_t *)&l->pause, NULL);
    (void)close(l->udp_fd);
    (void)close(l->tcp_fd);
}
