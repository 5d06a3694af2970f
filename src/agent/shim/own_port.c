/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/own_port.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define CONNECT_S 5 /* for a server whose backlog is full */

static int connect_to(const void *address, socklen_t len) {
    int fd = socket(((const struct sockaddr *)address)->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){.tv_sec = CONNECT_S}, sizeof(struct timeval));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (connect(fd, address, len) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0) return fd;
    int sys = errno == EINPROGRESS ? ETIMEDOUT : errno;
    (void)close(fd);
    errno = sys;
    return -1;
}

static int interfaces_try(uint16_t port) {
    struct ifaddrs *all;
    int fd = -1;
    if (getifaddrs(&all) != 0) return -1;
    for (const struct ifaddrs *at = all; at && fd < 0; at = at->ifa_next) {
        struct sockaddr_in address;
        if (!at->ifa_addr || at->ifa_addr->sa_family != AF_INET) continue;
        memcpy(&address, at->ifa_addr, sizeof address);
        address.sin_port = htons(port);
        fd = connect_to(&address, sizeof address);
    }
    freeifaddrs(all);
    return fd;
}

int own_port_connect(uint16_t port) {
    const struct sockaddr_in v4 = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const struct sockaddr_in6 v6 = {
        .sin6_family = AF_INET6, .sin6_port = htons(port), .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = connect_to(&v4, sizeof v4), sys = errno;
    if (fd < 0 && sys == ECONNREFUSED) fd = connect_to(&v6, sizeof v6);
    if (fd < 0 && sys == ECONNREFUSED) fd = interfaces_try(port);
    errno = sys;
    return fd;
}
