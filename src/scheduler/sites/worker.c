/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/worker.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "scheduler/sites/acme_client.h"
#include "scheduler/sites/probes.h"
#include "wire/protobuf.h"

static bool all_write(int fd, const uint8_t *data, size_t len) {
    for (ssize_t written; len > 0; data += written, len -= (size_t)written)
        if ((written = TEMP_FAILURE_RETRY(write(fd, data, len))) <= 0) return false;
    return true;
}

int memory_file_make(const void *data, size_t len, unsigned flags) {
    int fd = memfd_create("conclave-site", flags);
    if (fd < 0 || all_write(fd, data, len)) return fd;
    (void)close(fd);
    return -1;
}

static bool message_write(int fd, const ProtobufCMessage *message) {
    struct buf packed;
    buf_init(&packed, SITE_WORK_BYTES_MAX);
    bool ok = protobuf_print(message, &packed) == 0 && all_write(fd, packed.data, packed.len);
    if (packed.len) explicit_bzero(packed.data, packed.len);
    buf_done(&packed);
    return ok;
}

static void *message_read(int fd, const ProtobufCMessageDescriptor *type, struct arena *arena) {
    struct stat st;
    if (fstat(fd, &st) != 0 || st.st_size <= 0 || st.st_size > SITE_WORK_BYTES_MAX) return NULL;
    void *data = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (data == MAP_FAILED) return NULL;
    void *message = protobuf_load(type, data, (size_t)st.st_size, arena);
    (void)munmap(data, (size_t)st.st_size);
    return message;
}

/* Copying the page tables of a large master would block its event loop, so it does not fork. Returns an errno. */
static int process_spawn(int request_fd, int result_fd, pid_t *ret) {
    char *argv[] = {"conclave", SITE_WORKER_COMMAND, NULL};
    posix_spawn_file_actions_t actions;
    CHECK(posix_spawn_file_actions_init(&actions) == 0);
    int sys = posix_spawn_file_actions_adddup2(&actions, request_fd, STDIN_FILENO);
    if (!sys) sys = posix_spawn_file_actions_adddup2(&actions, result_fd, STDOUT_FILENO);
    if (!sys) sys = posix_spawn(ret, "/proc/self/exe", &actions, NULL, argv, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    return sys;
}

int site_worker_start(struct site_worker *w, const Conclave__SiteWork__Request *request, uint64_t deadline_ms,
                      struct err *err) {
    int request_fd = memory_file_make(NULL, 0, MFD_CLOEXEC), result_fd = memory_file_make(NULL, 0, MFD_CLOEXEC);
    pid_t pid = 0;
    CHECK(!w->pid);
    errno = ENOMEM;
    bool ready = request_fd >= 0 && result_fd >= 0 && message_write(request_fd, &request->base);
    int sys = ready ? process_spawn(request_fd, result_fd, &pid) : errno;
    if (request_fd >= 0) (void)close(request_fd);
    if (sys && result_fd >= 0) (void)close(result_fd);
    if (sys) return err_sys(err, sys, "cannot start a worker process");
    *w = (struct site_worker){pid, result_fd, deadline_ms};
    return 0;
}

static void worker_release(struct site_worker *w) {
    (void)close(w->result_fd);
    *w = (struct site_worker){0};
}

bool site_worker_finish(struct site_worker *w, uint64_t now_ms, struct arena *arena,
                        const Conclave__SiteWork__Result **ret) {
    if (now_ms >= w->deadline_ms) (void)kill(w->pid, SIGKILL);
    if (waitpid(w->pid, NULL, WNOHANG) == 0) return false;
    *ret = message_read(w->result_fd, &conclave__site_work__result__descriptor, arena);
    worker_release(w);
    return true;
}

void site_worker_kill(struct site_worker *w) {
    if (!w->pid) return;
    (void)kill(w->pid, SIGKILL);
    (void)TEMP_FAILURE_RETRY(waitpid(w->pid, NULL, 0));
    worker_release(w);
}

int site_worker_main(int argc, char **argv) {
    Conclave__SiteWork__Result result = CONCLAVE__SITE_WORK__RESULT__INIT;
    struct arena arena;
    (void)argc, (void)argv;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGPIPE, SIG_IGN);
    arena_init(&arena, 4 * SITE_WORK_BYTES_MAX);
    const Conclave__SiteWork__Request *request =
        message_read(STDIN_FILENO, &conclave__site_work__request__descriptor, &arena);
    if (!request) {
        (void)fputs("conclave: " SITE_WORKER_COMMAND " is an internal command of the master\n", stderr);
        arena_done(&arena);
        return 1;
    }
    if (request->order)
        result.issue = acme_client_order(request->order, &arena);
    else
        probes_run(request, &arena, &result);
    /* Threads may still be waiting for a name server. */
    _exit(message_write(STDOUT_FILENO, &result.base) ? 0 : 1);
}
