/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/ipv6/control.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/host/companion.h"
#include "agent/network/ipv6/proxy.h"
#include "base/clock.h"
#include "wire/protobuf.h"

#define START_INTERVAL_MS 1000
#define SILENCE_MS        15000
#define SOCKET_TYPE       (SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC)

void ipv6_control_init(struct ipv6_control *c, const struct store *store, const struct spawn_groups *groups) {
    *c = (struct ipv6_control){.store = store, .groups = groups, .fd = -1};
}

void ipv6_control_disconnect(struct ipv6_control *c) {
    if (c->fd >= 0) (void)close(c->fd);
    c->fd = -1;
    c->listeners = c->connections = c->port_taken = 0;
}

/* The path of the work directory may be too long for a socket address. */
static struct sockaddr_un proxy_address(const struct ipv6_control *c) {
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    (void)snprintf(at.sun_path, sizeof at.sun_path, "/proc/self/fd/%d/" IPV6_PROXY_SOCKET, c->store->meta_fd);
    return at;
}

/* The socket gets an automatic address for the responses once it is connected, so only the proxy can send to it.
 * Returns 0 or an errno, as do the next two functions. */
static int proxy_connect(struct ipv6_control *c) {
    const struct sockaddr_un at = proxy_address(c);
    if (c->fd >= 0) return 0;
    c->fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (c->fd < 0) return errno;
    (void)setsockopt(c->fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){IPV6_ROUTES_BYTES_MAX}, sizeof(int));
    if (connect(c->fd, (const struct sockaddr *)&at, sizeof at) == 0 &&
        bind(c->fd, (const struct sockaddr *)&at, sizeof at.sun_family) == 0)
        return 0;
    int sys = errno;
    ipv6_control_disconnect(c);
    return sys;
}

static int proxy_send(struct ipv6_control *c, const void *data, size_t len) {
    int sys = proxy_connect(c);
    if (sys || send(c->fd, data, len, MSG_NOSIGNAL) >= 0) return sys;
    sys = errno;
    if (sys != EAGAIN) ipv6_control_disconnect(c);
    return sys;
}

/* The agent creates the proxy's socket, so it can queue the routes before the proxy has started. */
static int proxy_start(struct ipv6_control *c) {
    char *const argv[] = {(char[]){"conclave"}, (char[]){IPV6_PROXY_COMMAND}, (char[]){"--dir"}, c->store->work, NULL};
    const struct sockaddr_un at = proxy_address(c);
    if (c->child || clock_mono_ms() < c->next_start_ms) return EAGAIN;
    c->next_start_ms = clock_mono_ms() + START_INTERVAL_MS;
    c->placed = false;
    (void)unlinkat(c->store->meta_fd, IPV6_PROXY_SOCKET, 0);
    int fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (fd < 0) return errno;
    bool bound = fchmod(fd, 0600) == 0 && bind(fd, (const struct sockaddr *)&at, sizeof at) == 0;
    int sys = bound ? companion_spawn(argv, fd, &c->child) : errno;
    (void)close(fd);
    return sys;
}

static void proxy_stop(struct ipv6_control *c) {
    (void)proxy_send(c, "", 0);
    (void)unlinkat(c->store->meta_fd, IPV6_PROXY_SOCKET, 0);
    ipv6_control_disconnect(c);
    c->failure = (struct err){0};
    c->waiting_since_ms = 0;
}

static void statuses_read(struct ipv6_control *c) {
    uint8_t message[IPV6_STATUS_BYTES_MAX];
    for (ssize_t len; c->fd >= 0 && (len = recv(c->fd, message, sizeof message, 0)) > 0;) {
        Conclave__Networks__ProxyStatus *status = conclave__networks__proxy_status__unpack(NULL, (size_t)len, message);
        if (!status) continue;
        c->waiting_since_ms = 0;
        c->listeners = status->listeners;
        c->connections = status->connections;
        c->port_taken = status->error == EADDRINUSE ? status->failed_port : 0;
        c->failure = (struct err){0};
        if (status->error && !c->port_taken)
            (void)err_sys(&c->failure, status->error, "listening on IPv6 port %u", (unsigned)status->failed_port);
        /* A proxy that has outlived an older agent lets public clients appear private. The next update replaces it. */
        if (!status->marks_visitors) proxy_stop(c);
        conclave__networks__proxy_status__free_unpacked(status, NULL);
    }
}

static void routes_send(struct ipv6_control *c, const Conclave__Networks__ProxyRoutes *routes) {
    struct buf message;
    buf_init(&message, IPV6_ROUTES_BYTES_MAX);
    int sys = protobuf_print(&routes->base, &message) ? EMSGSIZE : proxy_send(c, message.data, message.len);
    if (sys == ENOENT || sys == ECONNREFUSED) {
        sys = proxy_start(c);
        if (!sys) sys = proxy_send(c, message.data, message.len);
    }
    buf_done(&message);
    if (sys == EMSGSIZE) proxy_stop(c); /* Outdated routes could lead to the copies of another service. */
    if (!c->waiting_since_ms) c->waiting_since_ms = clock_mono_ms();
    if (sys && sys != EAGAIN)
        (void)err_sys(&c->failure, sys, "configuring the IPv6 proxy");
    else if (!c->failure.code && clock_mono_ms() - c->waiting_since_ms > SILENCE_MS)
        (void)err_set(&c->failure, ERR_TIMEOUT,
                      "the IPv6 proxy is not responding; check the agent log, or kill the conclave-ipv6 process");
}

void ipv6_control_update(struct ipv6_control *c, const Conclave__Networks__ProxyRoutes *routes) {
    if (c->child && waitpid(c->child, NULL, WNOHANG) != 0) c->child = 0;
    statuses_read(c);
    if (routes->n_port_list)
        routes_send(c, routes);
    else if (!c->stopped)
        proxy_stop(c);
    c->stopped = !routes->n_port_list;
    if (c->child && !c->placed && c->groups) c->placed = companion_place(c->groups, c->child);
}
