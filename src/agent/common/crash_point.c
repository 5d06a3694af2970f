/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/crash_point.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define VARIABLE "CONCLAVE_CRASH_POINTS"

static char *socket_path;

/* This runs before main, because a child replaces its environment before its last mark. */
__attribute__((constructor)) static void socket_find(void) {
    socket_path = getenv(VARIABLE);
}

char *crash_point_variable(void) {
    return socket_path ? socket_path - sizeof VARIABLE : NULL;
}

long crash_point_pass(const char *when, const char *name, long result) {
    if (!socket_path) return result;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int saved = errno, fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    char byte;
    memcpy(address.sun_path, socket_path, strnlen(socket_path, sizeof address.sun_path - 1));
    if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0) {
        (void)send(fd, when, strlen(when), MSG_NOSIGNAL);
        (void)send(fd, name, strlen(name), MSG_NOSIGNAL);
        (void)TEMP_FAILURE_RETRY(recv(fd, &byte, 1, 0));
    }
    if (fd >= 0) (void)close(fd);
    errno = saved;
    return result;
}
