/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/proxy_scrape.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

#define METRICS_PORT 19082
#define TIMEOUT_S    2
#define LINE_BYTES   16384

/* With HTTP/1.0, the body is not chunked, and ends with the connection. */
#define REQUEST "GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n"
#define SUCCESS "HTTP/1.0 200 "

/* A socket stays in the namespace in which it was created, so this thread leaves its own for one call only. */
static int socket_in_namespace(int shim_fd) {
    const int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    int fd = -1;
    if (own < 0) return -1;
    if (setns(shim_fd, CLONE_NEWNET) == 0) {
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const int returned = setns(own, CLONE_NEWNET);
        CHECK(returned == 0);
    }
    (void)close(own);
    return fd;
}

static bool request_send(int fd) {
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(METRICS_PORT), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    return setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
           setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
           connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
           send(fd, REQUEST, strlen(REQUEST), MSG_NOSIGNAL) == (ssize_t)strlen(REQUEST);
}

/* No header looks like a metric, so only the status line needs a check. */
static bool response_read(int fd, struct router_counters *ret) {
    const uint64_t deadline_ms = clock_mono_ms() + UINT64_C(1000) * TIMEOUT_S;
    char text[LINE_BYTES];
    size_t len = 0;
    bool has_status = false;
    while (clock_mono_ms() < deadline_ms) {
        const ssize_t n = recv(fd, text + len, sizeof text - len, 0);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) return n == 0 && has_status && len == 0;
        char *line = text, *end = text + len + n;
        for (char *newline; (newline = memchr(line, '\n', (size_t)(end - line))); line = newline + 1) {
            *newline = '\0';
            if (!has_status && strncmp(line, SUCCESS, strlen(SUCCESS)) != 0) return false;
            has_status = true;
            router_counters_add_line(ret, line);
        }
        len = (size_t)(end - line);
        if (len == sizeof text) len = 0; /* One overlong name must not hide the other routers. */
        memmove(text, line, len);
    }
    return false;
}

bool proxy_scrape(int shim_fd, struct router_counters *ret) {
    const int fd = socket_in_namespace(shim_fd);
    *ret = (struct router_counters){0};
    if (fd < 0) return false;
    const bool is_complete = request_send(fd) && response_read(fd, ret);
    (void)close(fd);
    if (!is_complete) router_counters_done(ret);
    return is_complete;
}
