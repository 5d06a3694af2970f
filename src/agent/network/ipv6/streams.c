/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/ipv6/streams.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <unistd.h>

#include "wire/networks.h"
#include "wire/overlay/visitors.h"

#define CHUNK_BYTES     65536
#define CHUNKS_PER_TURN 8
#define TURNS_MAX       64
#define KEEPALIVE_S     15
#define KEEPALIVES_MAX  8

enum side { CLIENT, BACKEND };

struct stream {
    int fds[2];
    bool ended[2]; /* The end of this side's data has been passed on. */
    bool connected;
    uint16_t port;
};

static void socket_close(int fd, bool reset) {
    if (fd < 0) return;
    if (reset) (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    (void)close(fd);
}

static void stream_close(struct streams *s, struct stream *stream, bool reset) {
    socket_close(stream->fds[CLIENT], reset);
    socket_close(stream->fds[BACKEND], reset);
    s->port_counts[stream->port]--;
    s->count--;
    free(stream);
}

static bool side_watch(const struct streams *s, struct stream *stream, enum side side, int operation) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = stream};
    return epoll_ctl(s->epoll_fd, operation, stream->fds[side], &event) == 0;
}

/* Keepalives end the connections of a client or a machine that has disappeared. */
static bool side_begin(const struct streams *s, struct stream *stream, enum side side) {
    int fd = stream->fds[side];
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_S}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_S}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){KEEPALIVES_MAX}, sizeof(int));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    return side_watch(s, stream, side, EPOLL_CTL_ADD);
}

static bool backend_connect(int fd, const Conclave__Networks__ProxyRoutes__Port *port) {
    uint32_t choice = 0;
    (void)!getrandom(&choice, sizeof choice, GRND_NONBLOCK);
    uint64_t backend = port->backends[choice % port->n_backends];
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)backend),
                                   .sin_addr.s_addr = htonl((uint32_t)(backend >> 16))};
    return fd >= 0 && (connect(fd, (const struct sockaddr *)&to, sizeof to) == 0 || errno == EINPROGRESS);
}

/* A program on this machine that connects to one of the machine's addresses has that address as its source. */
static bool client_is_private(int fd) {
    struct sockaddr_in6 client = {0}, own = {0};
    char text[INET6_ADDRSTRLEN];
    if (getpeername(fd, (struct sockaddr *)&client, &(socklen_t){sizeof client}) != 0 ||
        getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) != 0)
        return false;
    if (!memcmp(client.sin6_addr.s6_addr, own.sin6_addr.s6_addr, sizeof own.sin6_addr.s6_addr)) return true;
    return inet_ntop(AF_INET6, &client.sin6_addr, text, sizeof text) && networks_contain(PRIVATE_IPV6_RANGES, text);
}

/* Marks the packets of a public client (wire/overlay/visitors.h). The lowest two bits of the field are for ECN. */
static bool backend_mark(int backend_fd, int client_fd) {
    if (client_is_private(client_fd)) return true;
    return setsockopt(backend_fd, IPPROTO_IP, IP_TOS, &(int){VISITOR_DSCP << 2}, sizeof(int)) == 0;
}

void streams_add(struct streams *s, int client_fd, const Conclave__Networks__ProxyRoutes__Port *port) {
    uint16_t number = (uint16_t)port->port;
    bool admitted = port->n_backends && s->port_counts[number] < s->limit - s->count;
    struct stream *stream = admitted ? malloc(sizeof *stream) : NULL;
    if (!stream) {
        socket_close(client_fd, true);
        return;
    }
    int backend_fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    *stream = (struct stream){.fds = {client_fd, backend_fd}, .port = number};
    s->port_counts[number]++;
    s->count++;
    if (!backend_mark(backend_fd, client_fd) || !backend_connect(backend_fd, port) || !side_begin(s, stream, BACKEND))
        stream_close(s, stream, true);
}

/* Returns false if the connection has failed. */
static bool side_forward(const struct streams *s, struct stream *stream, enum side from) {
    static char chunk[CHUNK_BYTES];
    int source = stream->fds[from], destination = stream->fds[from == CLIENT ? BACKEND : CLIENT];
    if (stream->ended[from]) return true;
    for (unsigned i = 0; i < CHUNKS_PER_TURN; i++) {
        ssize_t len = recv(source, chunk, sizeof chunk, MSG_PEEK);
        if (len == 0) {
            stream->ended[from] = true;
            return shutdown(destination, SHUT_WR) == 0;
        }
        if (len > 0) len = send(destination, chunk, (size_t)len, MSG_NOSIGNAL);
        if (len < 0) return errno == EAGAIN;
        if (recv(source, chunk, (size_t)len, MSG_TRUNC) != len) return false;
    }
    return side_watch(s, stream, from, EPOLL_CTL_MOD); /* This queues another event behind those of other streams. */
}

/* The first event is the result of the connect call. The client is not watched before it, because passing on a
 * half-close would cancel that call. */
static void stream_serve(struct streams *s, struct stream *stream, uint32_t events) {
    bool healthy = stream->connected || side_begin(s, stream, CLIENT);
    stream->connected = true;
    healthy = healthy && side_forward(s, stream, BACKEND) && side_forward(s, stream, CLIENT) && !(events & EPOLLERR);
    if (!healthy || (stream->ended[CLIENT] && stream->ended[BACKEND])) stream_close(s, stream, !healthy);
}

/* Events are read one at a time, so that none refers to a stream that an earlier event has freed. */
void streams_serve(struct streams *s) {
    struct epoll_event event;
    for (unsigned i = 0; i < TURNS_MAX && epoll_wait(s->epoll_fd, &event, 1, 0) == 1; i++)
        stream_serve(s, event.data.ptr, event.events);
}
