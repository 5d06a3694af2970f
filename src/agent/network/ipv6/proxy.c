/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/ipv6/proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/network/ipv6/streams.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/exit_status.h"
#include "base/log.h"
#include "wire/networks.h"

#define TICK_MS       1000
#define LISTENERS_MAX 4096
#define STREAMS_MAX   30000
#define ACCEPTS_MAX   64
#define FDS_RESERVED  16

struct port_listener {
    struct in6_addr address;
    uint16_t port;
    int fd;
    bool wanted;
    struct port_listener *next; /* on the same port */
};

struct proxy {
    int socket_file_fd, listeners_epoll_fd;
    Conclave__Networks__ProxyRoutes *routes;
    Conclave__Networks__ProxyStatus status;
    uint32_t listener_limit;
    struct streams streams;
    struct {
        const Conclave__Networks__ProxyRoutes__Port *route;
        struct port_listener *listeners;
    } by_port[UINT16_MAX + 1];
};

/* ---- listeners ---- */

/* IP_FREEBIND covers an address that is still in duplicate address detection. Returns 0 or an errno. */
static int listener_open(const struct proxy *p, struct port_listener *l) {
    const struct sockaddr_in6 at = {.sin6_family = AF_INET6, .sin6_port = htons(l->port), .sin6_addr = l->address};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = l};
    l->fd = socket(AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (l->fd < 0) return errno;
    (void)setsockopt(l->fd, IPPROTO_IP, IP_FREEBIND, &(int){1}, sizeof(int));
    (void)setsockopt(l->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (p->routes->shared_host) (void)setsockopt(l->fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int));
    if (bind(l->fd, (const struct sockaddr *)&at, sizeof at) == 0 && listen(l->fd, SOMAXCONN) == 0 &&
        epoll_ctl(p->listeners_epoll_fd, EPOLL_CTL_ADD, l->fd, &event) == 0)
        return 0;
    int sys = errno;
    (void)close(l->fd);
    return sys;
}

/* Returns 0 or an errno. */
static int listener_ensure(struct proxy *p, const struct in6_addr *address, uint16_t port) {
    struct port_listener *l = p->by_port[port].listeners;
    while (l && memcmp(l->address.s6_addr, address->s6_addr, sizeof address->s6_addr) != 0)
        l = l->next;
    if (l) {
        l->wanted = true;
        return 0;
    }
    if (p->status.listeners == p->listener_limit) return EMFILE;
    l = malloc(sizeof *l);
    if (!l) return ENOMEM;
    *l = (struct port_listener){.address = *address, .port = port, .wanted = true, .next = p->by_port[port].listeners};
    int sys = listener_open(p, l);
    if (sys) {
        free(l);
        return sys;
    }
    p->by_port[port].listeners = l;
    p->status.listeners++;
    return 0;
}

/* Closes the listeners that listener_ensure has not asked for since the last call. */
static void listeners_prune(struct proxy *p, struct port_listener **at) {
    while (*at) {
        struct port_listener *l = *at;
        if (l->wanted) {
            l->wanted = false;
            at = &l->next;
            continue;
        }
        *at = l->next;
        (void)close(l->fd);
        free(l);
        p->status.listeners--;
    }
}

static void address_listen(struct proxy *p, const struct sockaddr *address) {
    struct sockaddr_in6 at;
    char text[INET6_ADDRSTRLEN];
    memcpy(&at, address, sizeof at);
    if (IN6_IS_ADDR_LINKLOCAL(&at.sin6_addr) || !inet_ntop(AF_INET6, &at.sin6_addr, text, sizeof text)) return;
    if (!networks_contain(p->routes->addresses, text)) return;
    for (size_t i = 0; i < p->routes->n_port_list; i++) {
        int sys = listener_ensure(p, &at.sin6_addr, (uint16_t)p->routes->port_list[i]->port);
        if (!sys || p->status.error) continue;
        p->status.failed_port = p->routes->port_list[i]->port;
        p->status.error = sys;
    }
}

/* Each address has its own sockets, so a port is closed on the other addresses, and is free for the host to use. */
static void listeners_update(struct proxy *p) {
    struct ifaddrs *all;
    if (!p->routes || getifaddrs(&all) != 0) return;
    p->status.failed_port = 0;
    p->status.error = 0;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next)
        if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET6) address_listen(p, i->ifa_addr);
    freeifaddrs(all);
    for (size_t i = 0; i < p->routes->n_port_list; i++)
        listeners_prune(p, &p->by_port[(uint16_t)p->routes->port_list[i]->port].listeners);
}

static void clients_accept(struct proxy *p) {
    struct epoll_event event;
    for (unsigned i = 0; i < ACCEPTS_MAX && epoll_wait(p->listeners_epoll_fd, &event, 1, 0) == 1; i++) {
        const struct port_listener *l = event.data.ptr;
        int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) streams_add(&p->streams, fd, p->by_port[l->port].route);
    }
}

/* ---- the agent ---- */

static void routes_replace(struct proxy *p, Conclave__Networks__ProxyRoutes *routes) {
    Conclave__Networks__ProxyRoutes *old = p->routes;
    bool listeners_differ = !old || strcmp(old->addresses, routes->addresses) != 0;
    for (size_t i = 0; i < routes->n_port_list; i++) {
        uint16_t port = (uint16_t)routes->port_list[i]->port;
        listeners_differ |= !p->by_port[port].route;
        p->by_port[port].route = routes->port_list[i];
    }
    for (size_t i = 0; old && i < old->n_port_list; i++) {
        uint16_t port = (uint16_t)old->port_list[i]->port;
        if (p->by_port[port].route != old->port_list[i]) continue;
        p->by_port[port].route = NULL;
        listeners_prune(p, &p->by_port[port].listeners);
    }
    conclave__networks__proxy_routes__free_unpacked(old, NULL);
    p->routes = routes;
    if (listeners_differ) listeners_update(p);
}

static void routes_receive(struct proxy *p) {
    static uint8_t message[IPV6_ROUTES_BYTES_MAX];
    struct sockaddr_un agent;
    socklen_t size = sizeof agent;
    ssize_t len = recvfrom(STDIN_FILENO, message, sizeof message, MSG_DONTWAIT, (struct sockaddr *)&agent, &size);
    if (len < 0 && errno == EAGAIN) return;
    Conclave__Networks__ProxyRoutes *routes =
        len < 0 ? NULL : conclave__networks__proxy_routes__unpack(NULL, (size_t)len, message);
    if (!routes) _exit(1); /* The agent starts another proxy. */
    if (!routes->addresses || !routes->n_port_list) _exit(0);
    routes_replace(p, routes);
    p->status.connections = p->streams.count;
    size_t packed = conclave__networks__proxy_status__pack(&p->status, message);
    (void)sendto(STDIN_FILENO, message, packed, MSG_DONTWAIT | MSG_NOSIGNAL, (struct sockaddr *)&agent, size);
}

/* ---- the process ---- */

static bool capabilities_drop(void) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct kept[2] = {
        {.effective = 1u << CAP_NET_BIND_SERVICE, .permitted = 1u << CAP_NET_BIND_SERVICE}};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && syscall(SYS_capset, &header, kept) == 0;
}

/* The limits ensure that accept never runs out of descriptors. */
static bool limits_choose(struct proxy *p) {
    struct rlimit files;
    (void)descriptors_raise();
    if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur < FDS_RESERVED) return false;
    rlim_t available = files.rlim_cur - FDS_RESERVED;
    p->listener_limit = (uint32_t)(available / 2 < LISTENERS_MAX ? available / 2 : LISTENERS_MAX);
    available -= p->listener_limit;
    p->streams.limit = (uint32_t)(available / 2 < STREAMS_MAX ? available / 2 : STREAMS_MAX);
    return true;
}

static bool proxy_open(struct proxy *p, const char *work) {
    conclave__networks__proxy_status__init(&p->status);
    p->status.has_marks_visitors = p->status.marks_visitors = true;
    if (chdir(work) != 0) return false;
    p->socket_file_fd = open("meta/" IPV6_PROXY_SOCKET, O_PATH | O_CLOEXEC);
    p->listeners_epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    p->streams.epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    return p->socket_file_fd >= 0 && p->listeners_epoll_fd >= 0 && p->streams.epoll_fd >= 0 && limits_choose(p) &&
           capabilities_drop();
}

static _Noreturn void proxy_run(struct proxy *p) {
    struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                             {.fd = p->listeners_epoll_fd, .events = POLLIN},
                             {.fd = p->streams.epoll_fd, .events = POLLIN}};
    for (uint64_t tick_ms = 0;;) {
        struct stat file;
        if (poll(ready, ARRAY_SIZE(ready), TICK_MS) < 0) continue;
        if (ready[0].revents) routes_receive(p);
        if (ready[1].revents) clients_accept(p);
        if (ready[2].revents) streams_serve(&p->streams);
        if (clock_mono_ms() < tick_ms) continue;
        tick_ms = clock_mono_ms() + TICK_MS;
        if (fstat(p->socket_file_fd, &file) == 0 && file.st_nlink == 0) _exit(0);
        listeners_update(p);
    }
}

int ipv6_proxy_main(int argc, char **argv) {
    static struct proxy proxy;
    if (argc != 3 || strcmp(argv[1], "--dir") != 0) {
        (void)fputs("usage: conclave " IPV6_PROXY_COMMAND " --dir DIR (started by an agent)\n", stderr);
        return EXIT_USAGE;
    }
    (void)close_range(STDERR_FILENO + 1, ~0U, 0);
    (void)prctl(PR_SET_NAME, "conclave-ipv6");
    if (!proxy_open(&proxy, argv[2])) {
        log_event(LOG_WARN, "ipv6_proxy_failed", "%s", strerror(errno));
        return 1;
    }
    (void)dup2(STDOUT_FILENO, STDERR_FILENO); /* A pipe with the agent's log must close when the agent exits. */
    proxy_run(&proxy);
}
