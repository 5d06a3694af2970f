/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/pull_process.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/last_line.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/host/container_order.h"
#include "agent/host/shim_image.h"
#include "agent/shim/shim.h"
#include "base/array.h"
#include "base/rng.h"
#include "base/text_file.h"
#include "base/files/tree.h"

#define PULLS_DIRECTORY CACHE_DIRECTORY "/pulls"

struct pull_process {
    uv_process_t process;
    pull_done_fn *done; /* NULL after pull_process_free */
    void *ctx;
    bool running, saves;
    int dir_fd, errors_fd;
    int locks_fd; /* shared with the preparer, so its read locks on the image outlive it */
    char directory[PATH_MAX];
};

static void descriptor_close(int *fd) {
    if (*fd >= 0) (void)close(*fd);
    *fd = -1;
}

static void files_remove(struct pull_process *p) {
    if (p->dir_fd >= 0) (void)tree_remove(AT_FDCWD, p->directory, NULL);
    descriptor_close(&p->dir_fd);
    descriptor_close(&p->errors_fd);
}

static void destroy(struct pull_process *p) {
    files_remove(p);
    descriptor_close(&p->locks_fd);
    free(p);
}

static void on_closed(uv_handle_t *handle) {
    destroy(handle->data);
}

void pull_process_free(struct pull_process *p) {
    if (!p) return;
    p->done = NULL;
    if (p->running)
        (void)uv_process_kill(&p->process, SIGKILL);
    else
        uv_close((uv_handle_t *)&p->process, on_closed);
}

static enum pull_result failure_of(int64_t status) {
    if (status == PREPARER_EXIT_INVALID) return PULL_INVALID;
    if (status == PREPARER_EXIT_UNFIT) return PULL_UNFIT;
    return status == PREPARER_EXIT_NO_SPACE ? PULL_NO_SPACE : PULL_FAILED;
}

static void on_exited(uv_process_t *process, int64_t status, int signal) {
    struct pull_process *p = process->data;
    char text[PULL_MESSAGE_BYTES] = "";
    enum pull_result result = PULL_DONE;
    p->running = false;
    if (signal) {
        result = PULL_INTERRUPTED;
        (void)snprintf(text, sizeof text, "The pull was terminated by signal %s", strsignal(signal));
    } else if (status) {
        result = failure_of(status);
        last_line_read(p->errors_fd, text, sizeof text);
    } else {
        (void)text_file_read(p->dir_fd, PREPARER_DIGEST, text, sizeof text);
    }
    if (result != PULL_DONE || !p->saves) files_remove(p);
    if (result != PULL_DONE) descriptor_close(&p->locks_fd); /* It may still hold write locks. */
    if (p->done)
        p->done(p->ctx, result, text);
    else
        pull_process_free(p);
}

void pull_process_progress(const struct pull_process *p, char ret[PULL_MESSAGE_BYTES]) {
    *ret = '\0';
    int fd = p->running ? openat(p->dir_fd, PREPARER_PROGRESS, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) last_line_read(fd, ret, PULL_MESSAGE_BYTES);
    descriptor_close(&fd);
}

const char *pull_process_directory(const struct pull_process *p) {
    return p->directory;
}

/* The name is random, because the preparer of a crashed agent may still be running. */
static int files_open(struct pull_process *p, const char *work, struct err *err) {
    uint64_t name;
    random_bytes(&name, sizeof name);
    (void)snprintf(p->directory, sizeof p->directory, "%s/" PULLS_DIRECTORY "/%016" PRIx64, work, name);
    int work_fd = open(work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (work_fd < 0) return err_sys(err, errno, "opening the work directory");
    (void)mkdirat(work_fd, CACHE_DIRECTORY, 0700);
    (void)mkdirat(work_fd, PULLS_DIRECTORY, 0700);
    if (mkdir(p->directory, 0700) == 0) p->dir_fd = open(p->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (p->dir_fd >= 0)
        p->locks_fd = openat(work_fd, CACHE_DIRECTORY "/" CACHE_LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (p->locks_fd >= 0) p->errors_fd = memfd_create("stderr", MFD_CLOEXEC);
    int rc = p->errors_fd < 0 ? err_sys(err, errno, "preparing the pull") : 0;
    (void)close(work_fd);
    return rc;
}

static int order_write(const struct pull_process *p, const struct pull_host *host,
                       const Conclave__Images__PullRequest *request, struct err *err) {
    static const Mesos__V1__CommandInfo no_command = MESOS__V1__COMMAND_INFO__INIT;
    static const struct containment no_containment;
    static struct spec no_spec = {.sandbox = ""};
    const struct container_order order = {.options = host->containers,
                                          .containment = &no_containment,
                                          .command = &no_command,
                                          .container_id = "pull",
                                          .work = host->work,
                                          .directory = p->directory,
                                          .role = request->role,
                                          .any_host_path = request->host_right,
                                          .confined = request->confined,
                                          .image_check = request->health_check ? "" : NULL,
                                          .image_scope = request->has_credentials ? request->role : NULL,
                                          .image_digest = request->digest,
                                          .saved_image = request->saved_image};
    struct arena arena;
    struct buf file;
    arena_init(&arena, ORDER_BYTES_MAX);
    buf_init(&file, ORDER_BYTES_MAX);
    int rc = request->check ? host->check_order(host->ctx, request, &file, err)
                            : container_order_make(&order, &no_spec, &arena, &file, err);
    if (rc == 0) rc = file_replace(p->dir_fd, PREPARER_ORDER, file.data, file.len, false, err);
    buf_done(&file);
    arena_done(&arena);
    return rc;
}

/* Returns an in-memory file in the format of SHIM_FD_SECRETS, or -1. It is empty if there are no credentials. */
static int credentials_open(const ProtobufCBinaryData *parcel) {
    int fd = memfd_create("secrets", MFD_CLOEXEC);
    if (fd >= 0 && parcel->len &&
        CRASH_POINT("pull", pwrite(fd, parcel->data, parcel->len, SHIM_SECRETS_HEAD)) != (ssize_t)parcel->len)
        descriptor_close(&fd);
    return fd;
}

static int preparer_spawn(struct pull_process *p, uv_loop_t *loop, const Conclave__Images__PullRequest *request,
                          int program_fd, int secrets_fd) {
    char program[32], check[] = "check", pull[] = "pull", save[] = "save";
    char *mode = request->saves ? save : pull;
    char *argv[] = {(char[]){"conclave-prepare"}, request->check ? check : mode, request->image, NULL};
    char *env[] = {crash_point_variable(), NULL};
    uv_stdio_container_t stdio[] = {[STDERR_FILENO] = {.flags = UV_INHERIT_FD, .data.fd = p->errors_fd},
                                    [PREPARER_FD_PROGRAM] = {.flags = UV_INHERIT_FD, .data.fd = program_fd},
                                    [PREPARER_FD_LOCKS] = {.flags = UV_INHERIT_FD, .data.fd = p->locks_fd},
                                    [SHIM_FD_SECRETS] = {.flags = UV_INHERIT_FD, .data.fd = secrets_fd}};
    const uv_process_options_t options = {.exit_cb = on_exited,
                                          .file = program,
                                          .args = argv,
                                          .env = env,
                                          .cwd = p->directory,
                                          .stdio_count = ARRAY_SIZE(stdio),
                                          .stdio = stdio};
    (void)snprintf(program, sizeof program, "/proc/self/fd/%d", PREPARER_FD_PROGRAM);
    int failure = CRASH_POINT("pull", uv_spawn(loop, &p->process, &options));
    p->process.data = p;
    p->running = failure == 0;
    return failure;
}

int pull_process_start(const struct pull_host *host, const Conclave__Images__PullRequest *request, pull_done_fn *done,
                       void *ctx, struct pull_process **ret, struct err *err) {
    struct pull_process *p = malloc(sizeof *p);
    if (!p) return err_set(err, ERR_NOMEM, "out of memory");
    *p = (struct pull_process){
        .done = done, .ctx = ctx, .saves = request->saves, .dir_fd = -1, .errors_fd = -1, .locks_fd = -1};
    int program_fd = preparer_image_open();
    int secrets_fd = program_fd < 0 ? -1 : credentials_open(&request->credentials);
    int rc = secrets_fd < 0 ? err_sys(err, errno, "loading the preparer") : files_open(p, host->work, err);
    if (rc == 0) rc = order_write(p, host, request, err);
    int failure = rc ? 0 : preparer_spawn(p, host->loop, request, program_fd, secrets_fd);
    descriptor_close(&program_fd);
    descriptor_close(&secrets_fd);
    if (rc) {
        destroy(p);
        return rc;
    }
    if (failure) {
        pull_process_free(p);
        return err_set(err, ERR_IO, "starting the preparer: %s", uv_strerror(failure));
    }
    *ret = p;
    return 0;
}

void pull_processes_clean(int work_fd) {
    (void)tree_remove(work_fd, PULLS_DIRECTORY, NULL);
}
