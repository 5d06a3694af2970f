/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "backup/operation.h"
#include "backup/worker_protocol.h"
#include "base/check.h"
#include "base/clock.h"

#define WORKER_MAGIC 0x62776b72u
#define READ_BYTES   (256u << 10)
#define REAP_MS      5

struct backup_worker {
    uint32_t magic;
    pid_t pid;
    int fd;
    uv_poll_t poll;
    uv_timer_t reaper; /* runs from the end of the stream until the process has exited */
    unsigned open_handles;
    bool ended, canceled;
    uint64_t deadline_ms;
    struct buf outgoing, incoming;
    size_t sent;
    struct arena arena;
    const Conclave__Backup__Result *result; /* in the arena */
    void (*on_progress)(void *ctx, uint64_t bytes);
    void (*on_slowness)(void *ctx, const char *reason);
    void (*on_result)(void *ctx, const Conclave__Backup__Result *result);
    void *ctx;
};

static void outgoing_discard(struct backup_worker *w) {
    if (w->outgoing.len > 0) explicit_bzero(w->outgoing.data, w->outgoing.len);
    buf_done(&w->outgoing);
    w->sent = 0;
}

static void worker_free(struct backup_worker *w) {
    if (w->fd >= 0) (void)close(w->fd);
    outgoing_discard(w);
    buf_done(&w->incoming);
    arena_done(&w->arena);
    w->magic = 0;
    free(w);
}

static void on_closed(uv_handle_t *handle) {
    struct backup_worker *w = handle->data;
    if (--w->open_handles == 0) worker_free(w);
}

static void handles_close(struct backup_worker *w) {
    uv_close((uv_handle_t *)&w->poll, on_closed);
    uv_close((uv_handle_t *)&w->reaper, on_closed);
}

static void death_report(struct backup_worker *w, int status) {
    Conclave__Backup__Result result = CONCLAVE__BACKUP__RESULT__INIT;
    bool expired = w->canceled || clock_boot_ms() >= w->deadline_ms;
    struct err err;
    if (expired)
        (void)err_set(&err, ERR_TIMEOUT, "the operation was canceled, or its lease expired");
    else if (WIFSIGNALED(status))
        (void)err_set(&err, ERR_IO, "the backup worker was terminated by signal %d", WTERMSIG(status));
    else
        (void)err_set(&err, ERR_IO, "the backup worker exited with status %d and no result", WEXITSTATUS(status));
    backup_result_fail(&result, expired ? CONCLAVE__BACKUP__FAILURE__EXPIRED : CONCLAVE__BACKUP__FAILURE__OTHER,
                       err.text);
    w->on_result(w->ctx, &result);
}

static void on_reap(uv_timer_t *timer) {
    struct backup_worker *w = timer->data;
    int status = 0;
    CHECK_MAGIC(w, WORKER_MAGIC);
    if (waitpid(w->pid, &status, WNOHANG) == 0) return;
    handles_close(w);
    if (!w->on_result) return;
    if (w->result)
        w->on_result(w->ctx, w->result);
    else
        death_report(w, status);
}

/* Returns false after the result, or after a malformed frame. */
static bool reports_dispatch(struct backup_worker *w) {
    while (w->incoming.len >= sizeof(uint32_t)) {
        size_t len = load_u32(w->incoming.data);
        if (w->incoming.len - sizeof(uint32_t) < len) break;
        const Conclave__Backup__Report *report =
            protobuf_load(&conclave__backup__report__descriptor, w->incoming.data + sizeof(uint32_t), len, &w->arena);
        if (!report) return false;
        w->result = report->result;
        if (w->result) return false;
        if (w->on_slowness && report->slowness) w->on_slowness(w->ctx, report->slowness);
        if (w->on_progress && report->has_progress_bytes) w->on_progress(w->ctx, report->progress_bytes);
        arena_done(&w->arena);
        buf_consume(&w->incoming, sizeof(uint32_t) + len);
    }
    return true;
}

/* Returns false when no more reports can follow. */
static bool reports_receive(struct backup_worker *w) {
    for (;;) {
        uint8_t *room = buf_reserve(&w->incoming, READ_BYTES);
        if (!room) return false;
        ssize_t got = recv(w->fd, room, READ_BYTES, MSG_DONTWAIT);
        if (got <= 0) return got < 0 && errno == EAGAIN;
        w->incoming.len += (size_t)got;
        if (!reports_dispatch(w)) return false;
    }
}

/* Returns the events to wait for. A failed send needs no handling, because the stream then ends too. */
static int outgoing_send(struct backup_worker *w) {
    while (w->sent < w->outgoing.len) {
        ssize_t sent = send(w->fd, w->outgoing.data + w->sent, w->outgoing.len - w->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno == EAGAIN) return UV_READABLE | UV_WRITABLE;
        if (sent < 0) break;
        w->sent += (size_t)sent;
    }
    outgoing_discard(w);
    return UV_READABLE;
}

/* The socket reports an error if the worker exits with a deadline unread. Its result is still there to be read. */
static void on_ready(uv_poll_t *poll, int status, int events) {
    struct backup_worker *w = poll->data;
    (void)events;
    CHECK_MAGIC(w, WORKER_MAGIC);
    if (reports_receive(w) && status == 0) {
        (void)uv_poll_start(poll, outgoing_send(w), on_ready);
        return;
    }
    w->ended = true;
    (void)shutdown(w->fd, SHUT_RDWR);
    (void)uv_poll_stop(poll);
    (void)uv_timer_start(&w->reaper, on_reap, REAP_MS, REAP_MS);
}

/* uv_spawn would fork, and copying the page tables of a large master blocks its event loop. Returns 0 or an errno. */
static int process_spawn(const struct backup_worker_options *options, int socket_fd, pid_t *ret) {
    char *argv[] = {"conclave", (char *)(options->command ? options->command : BACKUP_WORKER_COMMAND), NULL};
    int copies[BACKUP_WORKER_FDS_MAX];
    size_t copied = 0;
    posix_spawn_file_actions_t actions;
    CHECK(options->fd_count <= BACKUP_WORKER_FDS_MAX && posix_spawn_file_actions_init(&actions) == 0);
    int sys = posix_spawn_file_actions_adddup2(&actions, socket_fd, STDIN_FILENO);
    while (!sys && copied < options->fd_count) {
        /* The copy is above all destinations, so that no dup2 overwrites the source of a later one. */
        int fd = fcntl(options->fds[copied], F_DUPFD_CLOEXEC, BACKUP_WORKER_FD + BACKUP_WORKER_FDS_MAX);
        sys = fd < 0 ? errno : posix_spawn_file_actions_adddup2(&actions, fd, BACKUP_WORKER_FD + (int)copied);
        if (fd >= 0) copies[copied++] = fd;
    }
    if (!sys) sys = posix_spawn(ret, "/proc/self/exe", &actions, NULL, argv, environ);
    while (copied > 0)
        (void)close(copies[--copied]);
    (void)posix_spawn_file_actions_destroy(&actions);
    return sys;
}

static struct backup_worker *worker_new(const struct backup_worker_options *options) {
    struct backup_worker *w = malloc(sizeof *w);
    if (!w) return NULL;
    *w = (struct backup_worker){.magic = WORKER_MAGIC,
                                .fd = -1,
                                .deadline_ms = options->deadline_ms,
                                .on_progress = options->on_progress,
                                .on_slowness = options->on_slowness,
                                .on_result = options->on_result,
                                .ctx = options->ctx};
    buf_init(&w->outgoing, WORKER_FRAME_MAX);
    buf_init(&w->incoming, WORKER_FRAME_MAX + READ_BYTES);
    arena_init(&w->arena, BACKUP_ARENA_BYTES);
    (void)buf_append_u64(&w->outgoing, options->deadline_ms);
    if (worker_frame_append(&w->outgoing, &options->request->base) == 0) return w;
    worker_free(w);
    return NULL;
}

int backup_worker_start(struct uv_loop_s *loop, const struct backup_worker_options *options, struct backup_worker **ret,
                        struct err *err) {
    int ends[2];
    struct backup_worker *w = worker_new(options);
    if (!w) return err_set(err, ERR_NOMEM, "cannot start the backup worker: out of memory");
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        int rc = err_sys(err, errno, "cannot start the backup worker");
        worker_free(w);
        return rc;
    }
    w->fd = ends[0];
    int sys = -uv_poll_init(loop, &w->poll, w->fd);
    if (sys) {
        (void)close(ends[1]);
        worker_free(w);
        return err_sys(err, sys, "cannot start the backup worker");
    }
    (void)uv_timer_init(loop, &w->reaper);
    w->poll.data = w->reaper.data = w;
    w->open_handles = 2;
    sys = process_spawn(options, ends[1], &w->pid);
    (void)close(ends[1]);
    if (sys) {
        handles_close(w);
        return err_sys(err, sys, "cannot start the backup worker");
    }
    (void)uv_poll_start(&w->poll, outgoing_send(w), on_ready);
    *ret = w;
    return 0;
}

void backup_worker_extend(struct backup_worker *worker, uint64_t deadline_ms) {
    CHECK_MAGIC(worker, WORKER_MAGIC);
    if (worker->ended || worker->canceled) return;
    if (deadline_ms <= worker->deadline_ms || clock_boot_ms() >= worker->deadline_ms) return;
    if (buf_append_u64(&worker->outgoing, deadline_ms) != 0) return;
    worker->deadline_ms = deadline_ms;
    (void)uv_poll_start(&worker->poll, outgoing_send(worker), on_ready);
}

void backup_worker_cancel(struct backup_worker *worker) {
    CHECK_MAGIC(worker, WORKER_MAGIC);
    worker->canceled = true;
    if (worker->ended) return;
    (void)shutdown(worker->fd, SHUT_WR);
    (void)kill(worker->pid, SIGCONT); /* A stopped worker would not notice. */
}

void backup_worker_stop(struct backup_worker *worker) {
    if (!worker) return;
    backup_worker_cancel(worker);
    worker->on_progress = NULL;
    worker->on_slowness = NULL;
    worker->on_result = NULL;
}
