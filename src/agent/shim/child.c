/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/child.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/mount_calls.h"
#include "agent/common/affinity.h"
#include "agent/shim/output_pipes.h"
#include "agent/shim/sandbox_path.h"
#include "agent/shim/path_exec.h"
#include "agent/shim/syscall_filter.h"
#include "agent/shim/time_slice.h"
#include "base/oom_score.h"

static _Noreturn void fail(int status_fd, const char *what, const char *name, int sys) {
    char text[EXIT_TEXT_MAX];
    int n = snprintf(text, sizeof text, "%s %.300s: %s", what, name, strerror(sys));
    ssize_t told = write(status_fd, text, n < (int)sizeof text ? (size_t)n : sizeof text - 1);
    (void)told;
    _exit(127);
}

static void output_open(const struct spec *spec, const char *name, int as, int status_fd) {
    int fd = open(name, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC, 0644);
    if (fd < 0) fail(status_fd, "cannot open", name, errno);
    if (spec->switch_user && fchown(fd, spec->uid, spec->gid) != 0) fail(status_fd, "cannot chown", name, errno);
    if (dup2(fd, as) < 0) fail(status_fd, "cannot redirect", name, errno);
    (void)close(fd);
}

/* In an image a process may have changed its user by the time that it opens /dev/stdout. */
static void pipe_share(const struct spec *spec, int fd) {
    if (spec->runtime) (void)fchmod(fd, 0666);
}

/* The user must own its pipes or its terminal, or it could not open /dev/stdout. */
static void stdio_give(const struct spec *spec, const int stdio[3], int status_fd) {
    pipe_share(spec, stdio[STDOUT_FILENO]);
    pipe_share(spec, stdio[STDERR_FILENO]);
    for (int i = 0; i < 3 && spec->switch_user; i++)
        if (fchown(stdio[i], spec->uid, (gid_t)-1) != 0) fail(status_fd, "cannot chown", "input and output", errno);
}

static void stdio_take(const int stdio[3], int status_fd) {
    for (int i = 0; i < 3; i++)
        if (dup2(stdio[i], i) < 0) fail(status_fd, "cannot redirect", "input and output", errno);
    if (isatty(STDIN_FILENO) && ioctl(STDIN_FILENO, TIOCSCTTY, 0) != 0)
        fail(status_fd, "cannot acquire", "the terminal", errno);
}

static void user_switch(const struct spec *spec, int status_fd) {
    if (!spec->switch_user) return;
    gid_t groups[sizeof spec->groups / sizeof spec->groups[0]];
    for (size_t i = 0; i < spec->group_n; i++)
        groups[i] = spec->groups[i];
    if (setgroups(spec->group_n, groups) != 0) fail(status_fd, "cannot set", "the user's groups", errno);
    /* With capabilities the user may pass where the probe cannot, and must go on seeing what is there. */
    if (!spec->caps_granted && sandbox_path_open(spec) != 0)
        fail(status_fd, "cannot grant access to", "the sandbox", errno);
    if (setresgid(spec->gid, spec->gid, spec->gid) != 0) fail(status_fd, "cannot set", "the user's group", errno);
    if (setresuid(spec->uid, spec->uid, spec->uid) != 0) fail(status_fd, "cannot switch to", "the user", errno);
}

/* A task may lower the agent's hard limits, but not raise them. A runtime sets finite limits itself. */
static void rlimits_set(const struct spec *spec, int status_fd) {
    for (unsigned i = 0; i < SPEC_RLIMITS; i++) {
        const struct spec_rlimit *l = &spec->rlimits[i];
        struct rlimit now;
        if (!l->name) continue;
        if (getrlimit(i, &now) != 0 || l->hard > now.rlim_max)
            fail(status_fd, "cannot exceed the agent's hard limit for", l->name, EPERM);
        if (spec->runtime && l->soft != UINT64_MAX) continue;
        if (setrlimit(i, &(struct rlimit){l->soft, l->hard}) != 0)
            fail(status_fd, "cannot set the limit", l->name, errno);
    }
}

static void capabilities_bound(const struct spec *spec, int status_fd) {
    for (unsigned i = 0; i < 64; i++)
        if (spec->caps_dropped >> i & 1 && prctl(PR_CAPBSET_DROP, i) != 0 && errno != EINVAL)
            fail(status_fd, "cannot drop", "a capability", errno);
    if (spec->caps_granted) (void)prctl(PR_SET_KEEPCAPS, 1);
}

static void capabilities_grant(const struct spec *spec, int status_fd) {
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    uint32_t low = (uint32_t)spec->caps_granted, high = (uint32_t)(spec->caps_granted >> 32);
    const struct __user_cap_data_struct sets[] = {{low, low, low}, {high, high, high}};
    if (!spec->caps_granted || !spec->switch_user) return;
    long rc = syscall(SYS_capset, &head, sets);
    for (unsigned i = 0; rc == 0 && i < 64; i++)
        if (spec->caps_granted >> i & 1) rc = prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, i, 0, 0);
    if (rc) fail(status_fd, "cannot grant", "the effective capabilities", errno);
}

/* A runtime gives its stdin to the container's user, so that must not be the host's /dev/null. runc has no switch for
 * its control groups, but it leaves them alone when it cannot write to them. */
static void runtime_surround(const struct spec *spec, int status_fd) {
    struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
    int empty[2];
    if (chdir("/") != 0 || pipe2(empty, O_CLOEXEC) != 0 || dup2(empty[0], STDIN_FILENO) < 0)
        fail(status_fd, "cannot open", "stdin", errno);
    if (spec->runtime == RUNTIME_RUNC &&
        (unshare(CLONE_NEWNS) != 0 || sys_mount_setattr(AT_FDCWD, "/sys/fs/cgroup", AT_RECURSIVE, &read_only) != 0))
        fail(status_fd, "cannot protect", "the cgroups", errno);
    if (spec->syscall_limits && syscall_filter_install(spec->syscall_limits) != 0)
        fail(status_fd, "cannot install", "the seccomp filter", errno);
}

/* A pipe that is open for both reading and writing never reaches end of file. */
static void stdin_hold_open(int status_fd) {
    int fd = open("/proc/self/fd/0", O_RDWR | O_CLOEXEC);
    if (fd < 0 || dup2(fd, STDIN_FILENO) < 0) fail(status_fd, "cannot reopen", "stdin", errno);
}

static void sandbox_enter(const struct spec *spec, int status_fd) {
    (void)setsid();
    /* The path is absolute, because the inherited working directory still leads to what the mounts hide. */
    if (chdir(spec->sandbox) != 0) fail(status_fd, "cannot enter", "the sandbox", errno);
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null_fd < 0 || dup2(null_fd, STDIN_FILENO) < 0) fail(status_fd, "cannot open", "/dev/null", errno);
}

static void rights_drop(const struct spec *spec, int status_fd) {
    if (spec->no_new_privs && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        fail(status_fd, "cannot set", "no_new_privs", errno);
    capabilities_bound(spec, status_fd);
    user_switch(spec, status_fd);
    (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); /* the shim's own (spawn.c) */
    capabilities_grant(spec, status_fd);
    /* The command dies with its parent even if the shim is not an init, because nobody else would see it end. This
     * comes after the change of user, which would clear the setting. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

/* It comes after rights_drop, so a task never begins in a directory that its user cannot reach. */
static void working_dir_enter(const struct spec *spec, int status_fd) {
    if (spec->working_dir && chdir(spec->working_dir) != 0)
        fail(status_fd, "cannot enter the working directory", spec->working_dir, errno);
}

static void confine(const struct spec *spec, int status_fd) {
    oom_score_raise(spec->oom_adjustment);
    rlimits_set(spec, status_fd);
    time_slice_set(spec->cpu_shares);
    if (affinity_set(0, &spec->cpu_mask) != 0) fail(status_fd, "cannot set", "the CPU affinity", errno);
    if (spec->runtime) {
        runtime_surround(spec, status_fd);
        return;
    }
    rights_drop(spec, status_fd);
    working_dir_enter(spec, status_fd);
}

/* `environ` is the command's. */
static _Noreturn void command_run(const struct spec_command *command, int status_fd) {
    (void)signal(SIGPIPE, SIG_DFL); /* The shim ignores no other, and has inherited none (spawn.c). */
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)CRASH_POINT("command", path_exec(command));
    fail(status_fd, "cannot run", command->file, errno);
}

_Noreturn void shim_child_run(const struct spec *spec, const struct shim_files *files) {
    char go;
    int status_fd = files->status_fd;
    if (read(files->go_fd, &go, 1) != 1) _exit(127);
    sandbox_enter(spec, status_fd);
    output_open(spec, "stdout", STDOUT_FILENO, status_fd);
    output_open(spec, "stderr", STDERR_FILENO, status_fd);
    /* The output is open before the preparer puts any file of the task into the sandbox. */
    if (spec->prepare && (send(files->go_fd, &go, 1, 0) != 1 || read(files->go_fd, &go, 1) != 1)) _exit(127);
    bool piped = spec->attached && !spec->terminal;
    if (spec->runtime && output_pipes_attach() != 0) fail(status_fd, "cannot open", "the output pipes", errno);
    if (spec->terminal && !spec->runtime) {
        const int stdio[] = {files->terminal_fd, files->terminal_fd, files->terminal_fd};
        stdio_give(spec, stdio, status_fd);
        stdio_take(stdio, status_fd);
    }
    if (piped) stdio_give(spec, files->stdio, status_fd);
    confine(spec, status_fd);
    if (spec->stdin_open) stdin_hold_open(status_fd);
    if (piped) stdio_take(files->stdio, status_fd);
    environ = (char **)(void *)spec->command.env;
    command_run(&spec->command, status_fd);
}

/* The command's variables come on top of the task's. */
static _Noreturn void beside_run(const struct spec *spec, const struct spec_command *command, int status_fd) {
    environ = (char **)(void *)spec->command.env;
    for (size_t i = 0; i < command->env_n; i++)
        (void)putenv((char *)(uintptr_t)command->env[i]);
    command_run(command, status_fd);
}

_Noreturn void shim_child_check(const struct spec *spec, const struct spec_command *check, int output_fd) {
    sandbox_enter(spec, output_fd);
    if (dup2(output_fd, STDOUT_FILENO) < 0 || dup2(output_fd, STDERR_FILENO) < 0)
        fail(output_fd, "cannot redirect", "the output", errno);
    pipe_share(spec, output_fd);
    confine(spec, output_fd);
    beside_run(spec, check, output_fd);
}

_Noreturn void shim_child_nested(const struct spec *spec, const struct spec_command *command, const int stdio[3],
                                 int socket_fd) {
    char go;
    if (read(socket_fd, &go, 1) != 1) _exit(127);
    sandbox_enter(spec, socket_fd);
    stdio_give(spec, stdio, socket_fd);
    confine(spec, socket_fd);
    stdio_take(stdio, socket_fd);
    beside_run(spec, command, socket_fd);
}
