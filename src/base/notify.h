/* SPDX-License-Identifier: Apache-2.0
 * Tells systemd that this process is ready, and that its loop still turns (Type=notify). Without NOTIFY_SOCKET in the
 * environment nothing is sent. */
#ifndef CONCLAVE_BASE_NOTIFY_H
#define CONCLAVE_BASE_NOTIFY_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

struct notify {
    int fd; /* -1: nobody listens */
    struct sockaddr_un address;
    socklen_t address_len;
    uint64_t sent_ms;
};

/* Takes the variable out of the environment, so that no child inherits it. Call it before any thread starts. */
void notify_init(struct notify *ret);
void notify_done(struct notify *n);
void notify_ready(const struct notify *n);
/* Sets the line that `systemctl status` shows; "" removes it. */
void notify_status(const struct notify *n, const char *text);
/* A stop goes on for another minute, whatever the unit's timeout is. */
void notify_needs_time(const struct notify *n);
/* Feeds the watchdog. The main loop calls it at least once a second. */
void notify_alive(struct notify *n, uint64_t now_ms);

#endif
