/* SPDX-License-Identifier: Apache-2.0 */
#include "net/net_stream.h"

#include <errno.h>
#include <grp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/rng.h"
#include "net/net_pace.h"
#include "net/read_set.h"

#define LISTEN_BACKLOG      4096
#define KEEPALIVE_MIN_S     20
#define KEEPALIVE_MAX_S     50
#define UNACKED_MS          (60 * 1000) /* a host without power is noticed by then, also when little is sent to it */
#define NOTSENT_LOWAT_BYTES (128 << 10) /* more than this unsent in the kernel only delays what is urgent */

int net_stream_init(struct net_stream *s, struct net *net, const struct net_stream_events *events) {
    *s = (struct net_stream){.net = net, .events = events};
    int rc = uv_tcp_init(net_loop(net), &s->tcp);
    s->tcp.data = s;
    return rc;
}

/* Links are made together after a restart. With equal idle times the kernel would probe thousands in one interrupt. */
static unsigned keepalive_s(void) {
    uint16_t draw;
    random_bytes(&draw, sizeof draw);
    return KEEPALIVE_MIN_S + draw % (KEEPALIVE_MAX_S - KEEPALIVE_MIN_S + 1u);
}

void net_stream_tune(struct net_stream *s) {
    uv_os_fd_t fd;
    int lowat = NOTSENT_LOWAT_BYTES;
    unsigned unacked = UNACKED_MS;
    (void)uv_tcp_nodelay(&s->tcp, 1);
    (void)uv_tcp_keepalive(&s->tcp, 1, keepalive_s());
    if (uv_fileno((uv_handle_t *)&s->tcp, &fd)) return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &lowat, sizeof lowat);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacked, sizeof unacked);
}

static void stream_ended(struct net_stream *s, int status) {
    (void)net_stream_read(s, false);
    if (s->ended) return;
    s->ended = status != UV_EOF; /* a write may still fail after the peer has stopped sending */
    s->events->ended(s, status);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf) {
    struct net_stream *s = handle->data;
    (void)suggested;
    *buf = uv_buf_init((char *)net_receive_buffer(s->net), NET_RECEIVE_BYTES);
}

static void on_read(uv_stream_t *tcp, ssize_t n, const uv_buf_t *buf) {
    struct net_stream *s = tcp->data;
    if (n > 0)
        s->events->received(s, (const uint8_t *)buf->base, (size_t)n);
    else if (n < 0)
        stream_ended(s, (int)n);
}

void net_stream_pace(struct net_stream *s, struct net_task *task) {
    CHECK(!s->reading);
    s->paced = task->paced = net_read_set(s->net) != NULL;
}

void net_stream_ready(void *stream) {
    struct net_stream *s = stream;
    uint8_t *data = net_receive_buffer(s->net);
    uv_os_fd_t fd;
    CHECK(uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0);
    ssize_t n = recv(fd, data, NET_PACE_READ_BYTES, MSG_DONTWAIT);
    if (n > 0)
        s->events->received(s, data, (size_t)n);
    else if (n == 0 || (errno != EAGAIN && errno != EINTR))
        stream_ended(s, n == 0 ? UV_EOF : uv_translate_sys_error(errno));
}

static int paced_read(struct net_stream *s, bool on) {
    uv_os_fd_t fd;
    int rc = uv_fileno((uv_handle_t *)&s->tcp, &fd);
    if (rc == 0 && on) rc = read_set_add(net_read_set(s->net), fd, s);
    if (rc == 0 && !on) read_set_remove(net_read_set(s->net), fd, s);
    return rc;
}

int net_stream_read(struct net_stream *s, bool on) {
    if (s->reading == on) return 0;
    s->reading = on;
    if (s->paced) return paced_read(s, on);
    return on ? uv_read_start((uv_stream_t *)&s->tcp, on_alloc, on_read) : uv_read_stop((uv_stream_t *)&s->tcp);
}

static void on_written(uv_write_t *write, int status) {
    struct net_stream *s = write->handle->data;
    free(s->flight);
    s->flight = NULL;
    s->writing = false;
    if (uv_is_closing((uv_handle_t *)&s->tcp)) return;
    if (status == 0)
        s->events->sent(s);
    else
        stream_ended(s, status);
}

/* Drops the first `done` bytes. Returns how many buffers are left of `*bufs`. */
static unsigned bufs_consume(uv_buf_t **bufs, unsigned n, size_t done) {
    while (n > 0 && done >= (*bufs)->len) {
        done -= (*bufs)->len;
        (*bufs)++;
        n--;
    }
    if (n > 0) {
        (*bufs)->base += done;
        (*bufs)->len -= done;
    }
    return n;
}

bool net_stream_write(struct net_stream *s, uv_buf_t *bufs, unsigned n) {
    CHECK(!s->writing);
    if (uv_is_closing((uv_handle_t *)&s->tcp)) return true;
    for (unsigned i = 0; i < n; i++)
        s->bytes_out += bufs[i].len;
    int rc = 0;
    while ((n = bufs_consume(&bufs, n, (size_t)rc)) > 0) {
        rc = uv_try_write((uv_stream_t *)&s->tcp, bufs, n);
        if (rc < 0) break;
    }
    if (n == 0) return true;
    if (rc == UV_EAGAIN) rc = uv_write(&s->write, (uv_stream_t *)&s->tcp, bufs, n, on_written);
    s->writing = rc == 0;
    if (rc < 0) stream_ended(s, rc);
    return !s->writing;
}

void net_stream_send(struct net_stream *s, struct buf *out) {
    size_t len;
    if (out->len == 0 || uv_is_closing((uv_handle_t *)&s->tcp)) return;
    s->flight = buf_take(out, &len);
    uv_buf_t b = {.base = (char *)s->flight, .len = len};
    if (!net_stream_write(s, &b, 1)) return;
    free(s->flight);
    s->flight = NULL;
}

bool net_stream_sending(const struct net_stream *s) {
    return s->writing;
}

size_t net_stream_in_flight(const struct net_stream *s) {
    return uv_stream_get_write_queue_size((const uv_stream_t *)&s->tcp);
}

static void on_closed(uv_handle_t *handle) {
    struct net_stream *s = handle->data;
    s->events->closed(s);
}

void net_stream_close(struct net_stream *s) {
    s->ended = true;
    if (s->paced) (void)net_stream_read(s, false);
    uv_close((uv_handle_t *)&s->tcp, on_closed);
}

bool net_stream_peer(const struct net_stream *s, struct address *ret) {
    struct sockaddr_storage sa;
    int len = sizeof sa;
    if (uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&sa, &len)) return false;
    address_from_sockaddr((const struct sockaddr *)&sa, ret);
    return true;
}

bool net_accepts_allow(struct net *net, struct net_accepts *accepts) {
    if (!net_read_set(net)) return true;
    net_defer(net, &accepts->task);
    if (accepts->count++ < NET_PACE_ACCEPTS) return true;
    accepts->left = true;
    return false;
}

bool net_accepts_due(struct net_accepts *accepts) {
    bool left = accepts->left;
    accepts->count = 0;
    accepts->left = false;
    return left;
}

int net_listen(uv_tcp_t *tcp, const struct address *address, uv_connection_cb accepted, struct address *ret_bound,
               struct err *err) {
    struct sockaddr_storage sa;
    int len = sizeof sa;
    char text[ADDRESS_TEXT_MAX];
    int rc = address_to_sockaddr(address, &sa, err);
    if (rc) return rc;
    rc = uv_tcp_bind(tcp, (const struct sockaddr *)&sa, 0);
    if (rc == 0) rc = uv_listen((uv_stream_t *)tcp, LISTEN_BACKLOG, accepted);
    if (rc == 0) rc = uv_tcp_getsockname(tcp, (struct sockaddr *)&sa, &len);
    if (rc) return err_set(err, ERR_IO, "listening on %s: %s", address_format(address, text), uv_strerror(rc));
    address_from_sockaddr((const struct sockaddr *)&sa, ret_bound);
    return 0;
}

int net_listen_local(uv_pipe_t *pipe, const char *path, const char *group, uv_connection_cb accepted, struct err *err) {
    const struct group *entry = getgrnam(group);
    int rc = strlen(path) < sizeof((struct sockaddr_un){0}).sun_path ? uv_pipe_bind(pipe, path) : UV_ENAMETOOLONG;
    bool shared = rc == 0 && entry && lchown(path, (uid_t)-1, entry->gr_gid) == 0;
    if (rc == 0 && chmod(path, shared ? 0660 : 0600)) rc = uv_translate_sys_error(errno);
    if (rc == 0) rc = uv_listen((uv_stream_t *)pipe, LISTEN_BACKLOG, accepted); /* nobody can connect before */
    return rc ? err_set(err, ERR_IO, "listening on %.160s: %s", path, uv_strerror(rc)) : 0;
}

uint32_t net_stream_user(const struct net_stream *s) {
    struct ucred peer;
    socklen_t len = sizeof peer;
    uv_os_fd_t fd;
    if (uv_fileno((const uv_handle_t *)&s->tcp, &fd) || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len))
        return UINT32_MAX;
    return peer.uid;
}

bool net_stream_input_waits(const struct net_stream *s) {
    uv_os_fd_t fd;
    int bytes = 0;
    return s->reading && !uv_fileno((const uv_handle_t *)&s->tcp, &fd) && ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;
}
