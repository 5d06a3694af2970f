/* SPDX-License-Identifier: Apache-2.0 */
#include "channel.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"

#define POLL_MS_MAX 60000u

bool poll_until(struct pollfd *fds, size_t count, uint64_t deadline_ms) {
    for (uint64_t now; (now = clock_mono_ms()) < deadline_ms;) {
        uint64_t left = deadline_ms - now;
        if (poll(fds, count, (int)(left < POLL_MS_MAX ? left : POLL_MS_MAX)) > 0) return true;
    }
    return false;
}

static int channel_wait(struct channel *c, uint64_t deadline_ms, struct err *err) {
    return poll_until(&c->poll, 1, deadline_ms) ? 0 : err_set(err, ERR_TIMEOUT, "it did not answer in time");
}

static int socket_connect(struct channel *c, const struct addrinfo *to, uint64_t deadline_ms, struct err *err) {
    int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), failure = 0;
    if (fd < 0) return err_sys(err, errno, "cannot create a socket");
    c->poll = (struct pollfd){.fd = fd, .events = POLLOUT};
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (connect(fd, to->ai_addr, to->ai_addrlen) && errno != EINPROGRESS) return err_sys(err, errno, "cannot connect");
    int rc = channel_wait(c, deadline_ms, err);
    if (rc) return rc;
    (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &(socklen_t){sizeof failure});
    return failure ? err_sys(err, failure, "cannot connect") : 0;
}

static int host_connect(struct channel *c, const struct address *to, uint64_t deadline_ms, struct err *err) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *found;
    char port[8];
    (void)snprintf(port, sizeof port, "%u", to->port);
    int rc = getaddrinfo(to->host, port, &hints, &found);
    if (rc) return err_set(err, ERR_IO, "cannot resolve its name: %s", gai_strerror(rc));
    for (const struct addrinfo *one = found; one; one = one->ai_next) {
        channel_close(c);
        /* A silent address must leave time for the next one. */
        rc = socket_connect(c, one, one->ai_next ? (clock_mono_ms() + deadline_ms) / 2 : deadline_ms, err);
        if (rc == 0) break;
    }
    freeaddrinfo(found);
    return rc;
}

static int handshake(struct channel *c, SSL_CTX *tls, const char *host, uint64_t deadline_ms, struct err *err) {
    c->ssl = libssl_new(tls, c->poll.fd, host);
    if (!c->ssl) return err_set(err, ERR_NOMEM, "OpenSSL cannot create a connection");
    for (;;) {
        ssize_t rc = libssl_handshake(c->ssl, host, &c->poll.events, err);
        if (rc == 0) rc = channel_wait(c, deadline_ms, err);
        if (rc) return rc > 0 ? 0 : (int)rc;
    }
}

int channel_open(struct channel *c, const struct address *to, SSL_CTX *tls, uint64_t deadline_ms, struct err *err) {
    int rc = host_connect(c, to, deadline_ms, err);
    if (rc == 0 && tls) rc = handshake(c, tls, to->host, deadline_ms, err);
    if (rc) channel_close(c);
    return rc;
}

void channel_close(struct channel *c) {
    libssl_free(c->ssl);
    if (c->poll.fd >= 0) close(c->poll.fd);
    *c = CHANNEL_CLOSED;
}

/* Gives the result of send or recv the meaning that libssl_read has. */
static ssize_t plain_outcome(ssize_t result, struct err *err) {
    if (result > 0) return result;
    if (result == 0) return err_set(err, ERR_CLOSED, "it closed the connection");
    return errno == EAGAIN || errno == EINTR ? 0 : err_sys(err, errno, "the connection failed");
}

int channel_write(struct channel *c, struct span bytes, uint64_t deadline_ms, struct err *err) {
    while (bytes.len > 0) {
        c->poll.events = POLLOUT;
        ssize_t n = c->ssl ? libssl_write(c->ssl, bytes.data, bytes.len, &c->poll.events, err)
                           : plain_outcome(send(c->poll.fd, bytes.data, bytes.len, MSG_NOSIGNAL), err);
        if (n == 0) n = channel_wait(c, deadline_ms, err);
        if (n < 0) return (int)n;
        bytes = (struct span){bytes.data + n, bytes.len - (size_t)n};
    }
    c->poll.events = POLLIN;
    return 0;
}

ssize_t channel_read(struct channel *c, void *data, size_t size, uint64_t deadline_ms, struct err *err) {
    for (;;) {
        c->poll.events = POLLIN;
        ssize_t n = c->ssl ? libssl_read(c->ssl, data, size, &c->poll.events, err)
                           : plain_outcome(recv(c->poll.fd, data, size, 0), err);
        if (n == 0) n = channel_wait(c, deadline_ms, err);
        if (n) return n;
    }
}
