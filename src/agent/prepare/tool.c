/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/tool.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/last_line.h"

static bool dies_with_parent;

void tools_die_with_parent(void) {
    dies_with_parent = true;
}

static _Noreturn void child_run(const struct tool *tool, int errors) {
    struct err err = {0};
    const char *name = tool->argv[0];
    (void)setpgid(0, 0);
    if (dies_with_parent) (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)dup2(errors, STDERR_FILENO);
    if (tool->input) (void)dup2(tool->input, STDIN_FILENO);
    if (tool->output) (void)dup2(tool->output, STDOUT_FILENO);
    for (char *const *variable = tool->env; variable && *variable; variable++)
        if (putenv(*variable) != 0) _exit(1);
    if (!tool->run) {
        (void)CRASH_POINT(basename(name), execvp(name, (char **)(uintptr_t)tool->argv));
        (void)err_sys(&err, errno, "cannot run %s (install it on this agent)", name);
    } else if (tool->run(tool->ctx, &err) == 0) {
        _exit(0);
    }
    (void)dprintf(STDERR_FILENO, "%s\n", err.text);
    _exit(tool->run ? 1 : TOOL_MISSING);
}

static int child_watch(const struct tool *tool, pid_t pid, int errors, struct err *err) {
    struct pollfd child = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
    if (child.fd < 0) return err_sys(err, errno, "watching %s", tool->argv[0]);
    int rc = 0;
    for (unsigned seconds = 1; rc == 0 && poll(&child, 1, 1000) <= 0; seconds++) {
        if (tool->ret_line) last_line_read(errors, tool->ret_line, TOOL_LINE_BYTES);
        if (seconds >= (tool->seconds ? tool->seconds : TOOL_SECONDS))
            rc = err_set(err, ERR_TIMEOUT, "%s timed out after %u s", tool->argv[0], seconds);
        else if (tool->tick)
            rc = tool->tick(tool->tick_ctx, err);
    }
    (void)close(child.fd);
    return rc;
}

static int child_wait(const struct tool *tool, pid_t pid, int errors, struct err *err) {
    char line[sizeof err->text];
    int status = 0, rc = child_watch(tool, pid, errors, err);
    if (rc && kill(-pid, SIGKILL) != 0) (void)kill(pid, SIGKILL);
    if (waitpid(pid, &status, 0) != pid) return err_sys(err, errno, "waiting for %s", tool->argv[0]);
    if (tool->ret_status && WIFEXITED(status)) *tool->ret_status = WEXITSTATUS(status);
    if (rc || status == 0) return rc;
    if (WIFSIGNALED(status))
        return err_set(err, ERR_CLOSED, "%s was terminated by signal %s", tool->argv[0], strsignal(WTERMSIG(status)));
    last_line_read(errors, line, sizeof line);
    if (*line) return err_set(err, ERR_IO, "%s", line);
    return err_set(err, ERR_IO, "%s exited with status %d", tool->argv[0], WEXITSTATUS(status));
}

int tool_run(const struct tool *tool, struct err *err) {
    int errors = memfd_create("stderr", MFD_CLOEXEC);
    pid_t pid = errors < 0 ? -1 : fork();
    if (pid == 0) child_run(tool, errors);
    int rc = pid < 0 ? err_sys(err, errno, "starting %s", tool->argv[0]) : child_wait(tool, pid, errors, err);
    if (errors >= 0) (void)close(errors);
    return rc;
}
