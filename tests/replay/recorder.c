/* SPDX-License-Identifier: Apache-2.0 */
/* An LD_PRELOAD library that records the HTTP traffic of a test's masters, with or without TLS.
 *
 * Each `conclave master` appends frames to its own file in the directory $REPLAY_RECORDING. Other programs are not
 * affected. recording.py reads the files. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* Declares `next`, the function that this library replaces. */
#define NEXT(name)                                                                                                     \
    static _Thread_local __typeof__(name) *next;                                                                       \
    if (!next) next = (__typeof__(name) *)function_find(#name)

/* Descriptors and bytes beyond these limits are not recorded. Responses only serve to translate IDs. */
enum { MAX_DESCRIPTORS = 4096, MAX_REQUEST_BYTES = 8 << 20, MAX_RESPONSE_BYTES = 32 << 10 };

enum frame_kind { FRAME_ARGUMENT, FRAME_TCP, FRAME_TLS, FRAME_UNIX, FRAME_RESPONSE };

struct frame {
    uint64_t time_ns, connection;
    uint32_t kind, len;
};

struct connection {
    enum { IGNORED, ACCEPTED, HANDSHAKE, RECORDED } state;
    enum frame_kind transport;
    uint64_t id;
    const void *ssl;
    size_t request_room, response_room;
};

static char path[PATH_MAX];
static struct connection connections[MAX_DESCRIPTORS];
/* The master decrypts what it has just read, which is how an SSL object is matched with its socket. */
static _Thread_local struct connection *last_read;

/* Python loads libssl privately, where RTLD_NEXT does not search. */
static void *function_find(const char *name) {
    void *found = dlsym(RTLD_NEXT, name);
    return found ? found : dlsym(dlopen("libssl.so.3", RTLD_LAZY), name);
}

static uint64_t now_ns(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* The file is opened for each frame, because some tests count the master's descriptors. */
static void frame_append(enum frame_kind kind, uint64_t connection, const void *data, size_t len) {
    int saved = errno;
    struct frame frame = {now_ns(), connection, kind, (uint32_t)len};
    struct iovec parts[] = {{&frame, sizeof frame}, {(void *)data, len}};
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        syscall(SYS_writev, fd, parts, 2);
        syscall(SYS_close, fd);
    }
    errno = saved;
}

__attribute__((constructor)) static void start(int argc, char **argv) {
    const char *directory = getenv("REPLAY_RECORDING");
    if (!directory || argc < 2 || strcmp(argv[1], "master") != 0) return;
    snprintf(path, sizeof path, "%s/%llu.frames", directory, (unsigned long long)now_ns());
    for (int i = 2; i < argc; i++)
        frame_append(FRAME_ARGUMENT, 0, argv[i], strlen(argv[i]));
}

static struct connection *connection_of(int fd) {
    return fd >= 0 && fd < MAX_DESCRIPTORS && connections[fd].state != IGNORED ? &connections[fd] : NULL;
}

static bool starts_request(const char *data, size_t len) {
    size_t n = 0;
    while (n < len && data[n] >= 'A' && data[n] <= 'Z')
        n++;
    return n >= 3 && n + 1 < len && data[n] == ' ' && data[n + 1] == '/';
}

static size_t room_take(size_t *room, size_t len) {
    size_t taken = len < *room ? len : *room;
    *room -= taken;
    return taken;
}

static void record_request(struct connection *c, const char *data, size_t len) {
    if (c->state != RECORDED) c->state = starts_request(data, len) ? RECORDED : IGNORED;
    if (c->state != RECORDED || c->request_room == 0) return;
    c->response_room = MAX_RESPONSE_BYTES;
    frame_append(c->transport, c->id, data, room_take(&c->request_room, len));
}

static void record_response(struct connection *c, const void *data, size_t len) {
    if (c->state != RECORDED || c->response_room == 0) return;
    frame_append(FRAME_RESPONSE, c->id, data, room_take(&c->response_room, len));
}

static ssize_t after_read(int fd, const char *data, ssize_t len) {
    enum { TLS_HANDSHAKE_RECORD = 22 };
    struct connection *c = connection_of(fd);
    last_read = c;
    if (!c || len <= 0) return len;
    if (c->state == ACCEPTED && data[0] == TLS_HANDSHAKE_RECORD) {
        c->state = HANDSHAKE;
        c->transport = FRAME_TLS;
    }
    if (c->transport != FRAME_TLS) record_request(c, data, (size_t)len);
    return len;
}

static ssize_t after_write(int fd, const struct iovec *parts, ssize_t len) {
    struct connection *c = connection_of(fd);
    if (!c || c->transport == FRAME_TLS || len <= 0) return len;
    for (size_t left = (size_t)len; left > 0; parts++)
        record_response(c, parts->iov_base, room_take(&left, parts->iov_len));
    return len;
}

static struct connection *connection_of_ssl(const void *ssl) {
    for (int fd = 0; path[0] && fd < MAX_DESCRIPTORS; fd++)
        if (connections[fd].state == RECORDED && connections[fd].ssl == ssl) return &connections[fd];
    return NULL;
}

int accept4(int listener, __SOCKADDR_ARG address, socklen_t *len, int flags) {
    NEXT(accept4);
    int fd = next(listener, address, len, flags);
    if (!path[0] || fd < 0 || fd >= MAX_DESCRIPTORS) return fd;
    int domain = 0;
    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof domain});
    connections[fd] = (struct connection){.state = ACCEPTED,
                                          .transport = domain == AF_UNIX ? FRAME_UNIX : FRAME_TCP,
                                          .id = now_ns(),
                                          .request_room = MAX_REQUEST_BYTES};
    return fd;
}

ssize_t read(int fd, void *data, size_t len) {
    NEXT(read);
    return after_read(fd, data, next(fd, data, len));
}

ssize_t recv(int fd, void *data, size_t len, int flags) {
    NEXT(recv);
    return after_read(fd, data, next(fd, data, len, flags));
}

ssize_t write(int fd, const void *data, size_t len) {
    NEXT(write);
    return after_write(fd, &(struct iovec){(void *)data, len}, next(fd, data, len));
}

ssize_t writev(int fd, const struct iovec *parts, int n) {
    NEXT(writev);
    return after_write(fd, parts, next(fd, parts, n));
}

/* libuv closes sockets with syscall(2), so this is the only place to learn that a descriptor will be reused. */
long syscall(long number, ...) {
    NEXT(syscall);
    long words[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; i++)
        words[i] = va_arg(arguments, long);
    va_end(arguments);
    struct connection *c = number == SYS_close ? connection_of((int)words[0]) : NULL;
    if (c) c->state = IGNORED;
    return next(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

int SSL_read_ex(void *ssl, void *data, size_t len, size_t *done) {
    NEXT(SSL_read_ex);
    int rc = next(ssl, data, len, done);
    if (rc != 1) return rc;
    struct connection *c = last_read && last_read->state == HANDSHAKE ? last_read : connection_of_ssl(ssl);
    if (c) {
        c->ssl = ssl;
        record_request(c, data, *done);
    }
    return rc;
}

int SSL_write_ex(void *ssl, const void *data, size_t len, size_t *done) {
    NEXT(SSL_write_ex);
    int rc = next(ssl, data, len, done);
    struct connection *c = rc == 1 ? connection_of_ssl(ssl) : NULL;
    if (c) record_response(c, data, *done);
    return rc;
}
