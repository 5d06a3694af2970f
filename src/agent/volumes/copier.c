/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "agent/common/crash_point.h"
#include "agent/common/embedded.h"
#include "agent/common/last_line.h"
#include "agent/common/preparer.h"
#include "agent/host/spawn.h"
#include "wire/names.h"

#define READ_BYTES   (60u << 10)
#define SOCKET_BYTES (1 << 20)

EMBED(copier_program, COPIER_PATH);

struct copier {
    const struct copier_events *events; /* NULL: it was stopped */
    void *ctx;
    uv_process_t process;
    uv_pipe_t stream;
    uv_shutdown_t shutdown;
    unsigned handles; /* not closed yet */
    int errors_fd, signal;
    int64_t status;
    char role_variable[sizeof COPIER_ROLE_VARIABLE + ID_BYTES_MAX + 1];
    char purpose_variable[sizeof COPIER_PURPOSE_VARIABLE "=0"];
    bool exited, drained, finished;
    char buffer[]; /* of a packer */
};

static void on_closed(uv_handle_t *handle) {
    struct copier *c = handle->data;
    if (--c->handles > 0) return;
    if (c->errors_fd >= 0) (void)close(c->errors_fd);
    free(c);
}

static void handles_close(struct copier *c) {
    c->events = NULL;
    if (!uv_is_closing((uv_handle_t *)&c->stream)) uv_close((uv_handle_t *)&c->stream, on_closed);
    if (c->exited && !uv_is_closing((uv_handle_t *)&c->process)) uv_close((uv_handle_t *)&c->process, on_closed);
}

static void end_report(struct copier *c) {
    const struct copier_events *events = c->events;
    char why[256] = "";
    if (events && (!c->exited || (events->data && !c->drained))) return;
    handles_close(c);
    if (!events) return;
    if (c->signal)
        (void)snprintf(why, sizeof why, "the volume copier was terminated by signal %s", strsignal(c->signal));
    else if (c->status)
        last_line_read(c->errors_fd, why, sizeof why);
    bool cut = c->signal == SIGKILL || c->signal == SIGTERM || c->status == COPIER_CUT;
    enum copier_status status =
        c->signal || c->status > COPIER_NO_SPACE ? COPIER_FAILED : (enum copier_status)c->status;
    events->ended(c->ctx, cut ? COPIER_CUT : status, why);
}

static void on_exited(uv_process_t *process, int64_t status, int signal) {
    struct copier *c = process->data;
    c->exited = true;
    c->status = status;
    c->signal = signal;
    end_report(c);
}

void copier_stop(struct copier *c) {
    if (!c->exited) (void)uv_process_kill(&c->process, SIGKILL);
    handles_close(c);
}

/* ---- from a packer ---- */

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret) {
    (void)suggested;
    *ret = uv_buf_init(((struct copier *)handle->data)->buffer, READ_BYTES);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer) {
    struct copier *c = stream->data;
    if (n > 0) c->events->data(c->ctx, (const uint8_t *)buffer->base, (size_t)n);
    if (n >= 0) return;
    c->drained = true;
    end_report(c);
}

void copier_pause(struct copier *c, bool paused) {
    if (paused || c->drained)
        (void)uv_read_stop((uv_stream_t *)&c->stream);
    else
        (void)uv_read_start((uv_stream_t *)&c->stream, on_alloc, on_read);
}

/* ---- to an unpacker ---- */

static void on_written(uv_write_t *write, int status) {
    const struct copier *c = write->handle->data;
    free(write);
    if (status == 0 && c->events) c->events->written(c->ctx);
}

void copier_write(struct copier *c, const uint8_t *data, size_t len) {
    uv_buf_t bytes = uv_buf_init((char *)(uintptr_t)data, (unsigned)len);
    if (c->finished || len == 0) return;
    int taken = uv_try_write((uv_stream_t *)&c->stream, &bytes, 1);
    if (taken > 0) data += taken, len -= (size_t)taken;
    if (len == 0) return;
    uv_write_t *write = malloc(sizeof *write + len);
    if (write) bytes = uv_buf_init(memcpy(write + 1, data, len), (unsigned)len);
    if (write && uv_write(write, (uv_stream_t *)&c->stream, &bytes, 1, on_written) == 0) return;
    free(write);
    copier_finish(c);
}

size_t copier_backlog(const struct copier *c) {
    return uv_stream_get_write_queue_size((const uv_stream_t *)&c->stream);
}

void copier_finish(struct copier *c) {
    if (!c->finished) (void)uv_shutdown(&c->shutdown, (uv_stream_t *)&c->stream, NULL);
    c->finished = true;
}

/* ---- starting ---- */

/* The program's descriptor lies above those that the child gets. */
int copier_program_open(void) {
    int fd = embedded_program_open("conclave-copy", copier_program, copier_program_end);
    int high = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN);
    if (fd >= 0) (void)close(fd);
    return high;
}

static int child_spawn(uv_loop_t *loop, struct copier *c, const char *mode, int directory_fd, int cache_fd,
                       int program_fd) {
    char program[32];
    char *argv[] = {(char[]){"conclave-copy"}, (char *)(uintptr_t)mode, NULL};
    char *env[] = {c->role_variable, c->purpose_variable, crash_point_variable(), NULL};
    bool packs = c->events->data != NULL;
    uv_stdio_container_t stdio[] = {
        [STDERR_FILENO] = {.flags = UV_INHERIT_FD, .data.fd = c->errors_fd},
        [COPIER_FD_DIRECTORY] = {.flags = UV_INHERIT_FD, .data.fd = directory_fd},
        [COPIER_FD_CACHE] = {.flags = cache_fd < 0 ? UV_IGNORE : UV_INHERIT_FD, .data.fd = cache_fd}};
    stdio[packs ? STDOUT_FILENO : STDIN_FILENO] =
        (uv_stdio_container_t){.flags = UV_CREATE_PIPE | (packs ? UV_WRITABLE_PIPE : UV_READABLE_PIPE),
                               .data.stream = (uv_stream_t *)&c->stream};
    if (packs && c->events->written) stdio[STDOUT_FILENO].flags |= UV_READABLE_PIPE;
    (void)snprintf(program, sizeof program, "/proc/self/fd/%d", program_fd);
    const uv_process_options_t options = {.exit_cb = on_exited,
                                          .file = program,
                                          .args = argv,
                                          .env = env,
                                          .stdio_count = sizeof stdio / sizeof *stdio,
                                          .stdio = stdio};
    return CRASH_POINT(packs ? "volume send" : "volume receive", uv_spawn(loop, &c->process, &options));
}

int copier_start(uv_loop_t *loop, int work_fd, struct disk_requester requester, const char *mode, int directory_fd,
                 const struct copier_events *events, void *ctx, struct copier **ret, struct err *err) {
    struct copier *c = malloc(sizeof *c + (events->data ? READ_BYTES : 0));
    int errors_fd = memfd_create("stderr", MFD_CLOEXEC), program_fd = c && errors_fd >= 0 ? copier_program_open() : -1;
    if (program_fd < 0) {
        int sys = errno;
        if (errors_fd >= 0) (void)close(errors_fd);
        free(c);
        return err_sys(err, sys, "loading the volume copier");
    }
    *c = (struct copier){.events = events, .ctx = ctx, .errors_fd = errors_fd, .handles = 2};
    (void)snprintf(c->role_variable, sizeof c->role_variable, COPIER_ROLE_VARIABLE "=%s",
                   requester.role ? requester.role : "");
    (void)snprintf(c->purpose_variable, sizeof c->purpose_variable, COPIER_PURPOSE_VARIABLE "=%c",
                   '0' + (int)requester.purpose);
    (void)uv_pipe_init(loop, &c->stream, 0);
    if (!events->data || events->written) (void)mkdirat(work_fd, CACHE_DIRECTORY, 0700);
    int cache_fd = openat(work_fd, CACHE_DIRECTORY, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int rc = child_spawn(loop, c, mode, directory_fd, cache_fd, program_fd), bytes = SOCKET_BYTES;
    if (cache_fd >= 0) (void)close(cache_fd);
    c->stream.data = c->process.data = c;
    (void)close(program_fd);
    if (rc) {
        c->exited = true;
        handles_close(c);
        return err_set(err, ERR_IO, "starting the volume copier: %s", uv_strerror(rc));
    }
    (void)uv_send_buffer_size((uv_handle_t *)&c->stream, &bytes);
    if (events->data) copier_pause(c, false);
    *ret = c;
    return 0;
}
