/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/systemd_scope.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/crash_point.h"

bool systemd_runs(void) {
    struct stat st;
    return stat("/run/systemd/system", &st) == 0 && S_ISDIR(st.st_mode);
}

/* The innermost unit in the path decides: a terminal's scope lies below the service of its user's manager. */
bool systemd_service_is(const char *group) {
    bool service = false;
    for (const char *at = group; *at; at += strcspn(at, "/")) {
        at += strspn(at, "/");
        size_t len = strcspn(at, "/");
        if (len > 8 && memcmp(at + len - 8, ".service", 8) == 0) service = strncmp(at, "user@", 5) != 0;
        if (len > 6 && memcmp(at + len - 6, ".scope", 6) == 0) service = false;
    }
    return service;
}

/* A child with its output in `out_fd` and the signals as a program expects them. */
static int child_start(const char *const argv[], int out_fd, pid_t *ret_pid) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t none, all;
    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attr);
    (void)posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDWR, 0);
    (void)posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO);
    (void)posix_spawn_file_actions_adddup2(&actions, out_fd, STDERR_FILENO);
    (void)posix_spawnattr_setsigmask(&attr, &none);
    (void)posix_spawnattr_setsigdefault(&attr, &all);
    (void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int sys = CRASH_POINT("systemd-run",
                          posix_spawnp(ret_pid, argv[0], &actions, &attr, (char *const *)(uintptr_t)argv, environ));
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)posix_spawnattr_destroy(&attr);
    return sys;
}

/* Its wait status, or -1 if it took too long and was killed. */
static int child_wait(pid_t pid) {
    struct pollfd gone = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
    int n, status = -1;
    do
        n = poll(&gone, 1, SCOPE_WAIT_MS);
    while (n < 0 && errno == EINTR);
    if (n <= 0) (void)kill(pid, SIGKILL);
    if (waitpid(pid, &status, 0) != pid || n <= 0) status = -1;
    if (gone.fd >= 0) (void)close(gone.fd);
    return status;
}

/* Runs it to its end; *ret: the first line that it wrote. */
static int command_run(const char *const argv[], char *ret, size_t size, struct err *err) {
    int fd = memfd_create("output", MFD_CLOEXEC); /* a pipe would stay open in what the command leaves behind */
    if (fd < 0) return err_sys(err, errno, "running %s", argv[0]);
    pid_t pid;
    int sys = child_start(argv, fd, &pid);
    int status = sys ? 0 : child_wait(pid);
    ssize_t n = pread(fd, ret, size - 1, 0);
    (void)close(fd);
    ret[n > 0 ? n : 0] = '\0';
    ret[strcspn(ret, "\n")] = '\0';
    if (sys) return err_sys(err, sys, "running %s", argv[0]);
    if (status == -1) return err_set(err, ERR_TIMEOUT, "%s did not end within %d s", argv[0], SCOPE_WAIT_MS / 1000);
    return status ? err_set(err, ERR_IO, "%s says: %.180s", argv[0], ret) : 0;
}

static int group_find(const char *unit, char *ret_group, size_t size, struct err *err) {
    const char *const argv[] = {"systemctl",
                                geteuid() == 0 ? "--system" : "--user",
                                "--no-ask-password",
                                "show",
                                "--value",
                                "--property=ControlGroup",
                                unit,
                                NULL};
    return command_run(argv, ret_group, size, err);
}

int systemd_scope_open(const char *unit, const char *directory, char *ret_group, size_t size, struct err *err) {
    char name[128], mounts[4200], text[512];
    int rc = group_find(unit, ret_group, size, err);
    if (rc || ret_group[0] == '/') return rc;
    (void)snprintf(name, sizeof name, "--unit=%s", unit);
    /* Such a name would have to be quoted in systemd's way; nearly always its mount is that of the root directory. */
    (void)snprintf(mounts, sizeof mounts, "--property=RequiresMountsFor=\"%s\"",
                   strpbrk(directory, "\"\\") ? "/" : directory);
    const char *const argv[] = {
        "systemd-run",
        geteuid() == 0 ? "--system" : "--user",
        "--scope",
        "--quiet",
        "--no-ask-password",
        "--collect", /* one that failed must not keep the name */
        name,
        "--description=Tasks of the Conclave agent",
        "--property=Delegate=yes",
        "--property=TasksMax=infinity", /* the default is for one service, not for a host's tasks */
        mounts,
        "setsid",
        "--fork",
        "sleep",
        "infinity",
        NULL};
    rc = command_run(argv, text, sizeof text, err);
    if (rc == 0) rc = group_find(unit, ret_group, size, err);
    if (rc == 0 && ret_group[0] != '/') rc = err_set(err, ERR_NOT_FOUND, "%s has no control group", unit);
    return rc;
}
