/* SPDX-License-Identifier: Apache-2.0 */
#include "base/notify.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ALIVE_MS 900

void notify_init(struct notify *ret) {
    const char *path = getenv("NOTIFY_SOCKET");
    *ret = (struct notify){.fd = -1, .address.sun_family = AF_UNIX};
    if (!path || (*path != '/' && *path != '@') || strlen(path) >= sizeof ret->address.sun_path) return;
    memcpy(ret->address.sun_path, path, strlen(path) + 1);
    if (*path == '@') ret->address.sun_path[0] = '\0'; /* an abstract address */
    ret->address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    ret->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    (void)unsetenv("NOTIFY_SOCKET");
}

void notify_done(struct notify *n) {
    if (n->fd >= 0) (void)close(n->fd);
    n->fd = -1;
}

static void say(const struct notify *n, const char *text, int flags) {
    if (n->fd >= 0)
        (void)sendto(n->fd, text, strlen(text), flags, (const struct sockaddr *)&n->address, n->address_len);
}

void notify_ready(const struct notify *n) {
    say(n, "READY=1", 0);
}

void notify_status(const struct notify *n, const char *text) {
    char line[512];
    (void)snprintf(line, sizeof line, "STATUS=%s", text);
    say(n, line, MSG_DONTWAIT);
}

void notify_needs_time(const struct notify *n) {
    say(n, "EXTEND_TIMEOUT_USEC=60000000", MSG_DONTWAIT);
}

void notify_alive(struct notify *n, uint64_t now_ms) {
    if (now_ms < n->sent_ms + ALIVE_MS) return;
    n->sent_ms = now_ms;
    say(n, "WATCHDOG=1", MSG_DONTWAIT);
}
