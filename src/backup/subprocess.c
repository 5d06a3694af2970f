/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/monitor.h"
#include "base/clock.h"
#include "base/text_file.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND  127
#define NOSYMFOLLOW     256 /* a mount flag that older C libraries do not define */

enum { OUTPUT, ERRORS, STREAMS };

/* A forged snapshot can contain a symbolic link and a directory with the same name, and restic would then write through
 * the link. The kernel prevents that on this mount, which only the child sees. */
static bool symlinks_disable(const char *directory) {
    if (unshare(CLONE_NEWNS) != 0) return errno == EPERM;
    return mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
           mount(directory, directory, NULL, MS_BIND, NULL) == 0 &&
           mount(NULL, directory, NULL, MS_REMOUNT | MS_BIND | MS_NODEV | MS_NOSUID | MS_NOEXEC | NOSYMFOLLOW, NULL) ==
               0;
}

/* The parent may have threads, so the child makes only system calls. */
static _Noreturn void child_fail(const char *line) {
    ssize_t written = write(STDERR_FILENO, line, strlen(line));
    (void)written;
    _exit(EXIT_CANNOT_RUN);
}

static _Noreturn void child_exec(const struct subprocess *p, pid_t parent, int output_fd, int errors_fd) {
    if (setsid() < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) _exit(EXIT_CANNOT_RUN);
    if (dup2(output_fd, STDOUT_FILENO) < 0 || dup2(errors_fd, STDERR_FILENO) < 0) _exit(EXIT_CANNOT_RUN);
    (void)close(STDIN_FILENO);
    if (open("/dev/null", O_RDONLY) != STDIN_FILENO) child_fail("cannot open /dev/null\n");
    if (p->no_symlinks && !symlinks_disable(p->directory)) child_fail("cannot mount the destination directory\n");
    if (chdir(p->directory) != 0) child_fail("cannot enter the working directory\n");
    (void)execvpe(p->argv[0], p->argv, p->env);
    if (errno == ENOENT || errno == EACCES) _exit(EXIT_NOT_FOUND);
    child_fail("cannot execute the program\n");
}

static uint64_t bytes_read(pid_t pid) {
    char path[32], text[64];
    (void)snprintf(path, sizeof path, "/proc/%d/io", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    if (strncmp(text, "rchar: ", strlen("rchar: ")) != 0) return SUBPROCESS_BYTES_UNKNOWN;
    return strtoull(text + strlen("rchar: "), NULL, 10);
}

/* Leaves the child unreaped, so that its process group ID cannot be reused before the group is killed. */
static bool has_exited(pid_t pid) {
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

/* Returns false if there was nothing to read. */
static bool streams_read(const struct subprocess *p, struct pollfd streams[STREAMS], int timeout_ms) {
    char data[16384];
    if (TEMP_FAILURE_RETRY(poll(streams, STREAMS, timeout_ms)) <= 0) return false;
    for (size_t i = 0; i < STREAMS; i++) {
        if (!streams[i].revents) continue;
        ssize_t len = read(streams[i].fd, data, sizeof data);
        if (len <= 0)
            streams[i].fd = -1;
        else if (i == ERRORS && p->on_stderr)
            p->on_stderr(p->ctx, data, (size_t)len);
        else if (i == OUTPUT && p->output)
            (void)buf_append(p->output, data, (size_t)len);
    }
    return true;
}

static int child_supervise(const struct subprocess *p, pid_t pid, struct pollfd streams[STREAMS], int *ret_status,
                           struct err *err) {
    uint64_t ticked_ms = clock_mono_ms();
    while (!has_exited(pid) && !(p->output && p->output->failed)) {
        bool is_exiting = streams[OUTPUT].fd < 0;
        (void)streams_read(p, streams, is_exiting ? 1 : BACKUP_TICK_MS);
        if (clock_mono_ms() - ticked_ms < BACKUP_TICK_MS) continue;
        ticked_ms = clock_mono_ms();
        if (!p->on_tick(p->ctx, bytes_read(pid))) break;
    }
    (void)kill(pid, SIGKILL); /* It may not have created its group yet. */
    (void)kill(-pid, SIGKILL);
    if (TEMP_FAILURE_RETRY(waitpid(pid, ret_status, 0)) < 0)
        return err_sys(err, errno, "cannot wait for %s", p->argv[0]);
    while (streams_read(p, streams, 0))
        continue;
    if (p->output && p->output->failed) return err_set(err, ERR_LIMIT, "the output of %s is too large", p->argv[0]);
    if (WIFEXITED(*ret_status) && WEXITSTATUS(*ret_status) == EXIT_NOT_FOUND)
        return err_set(err, ERR_NOT_FOUND, "%s is not installed", p->argv[0]);
    return 0;
}

int subprocess_run(const struct subprocess *p, int *ret_status, struct err *err) {
    int output[2], errors[2];
    if (pipe2(output, O_CLOEXEC) != 0) return err_sys(err, errno, "cannot start %s", p->argv[0]);
    if (pipe2(errors, O_CLOEXEC) != 0) {
        int sys = errno;
        (void)close(output[0]);
        (void)close(output[1]);
        return err_sys(err, sys, "cannot start %s", p->argv[0]);
    }
    pid_t parent = getpid(), pid = fork();
    if (pid == 0) child_exec(p, parent, output[1], errors[1]);
    int rc = pid < 0 ? err_sys(err, errno, "cannot start %s", p->argv[0]) : 0;
    (void)close(output[1]);
    (void)close(errors[1]);
    struct pollfd streams[STREAMS] = {{.fd = output[0], .events = POLLIN}, {.fd = errors[0], .events = POLLIN}};
    if (pid > 0) rc = child_supervise(p, pid, streams, ret_status, err);
    (void)close(output[0]);
    (void)close(errors[0]);
    return rc;
}
