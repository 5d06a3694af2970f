/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/init.h"

#include <errno.h>
#include <limits.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/mount_calls.h"
#include "agent/common/preparer.h"

#define END_MS 1000

/* The mount is attached nowhere, because ".." would lead from any directory of the host to the host's root. */
static bool empty_root_enter(void) {
    int fs = sys_fsopen("tmpfs", 0);
    if (fs < 0 || sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) != 0) return false;
    int root = sys_fsmount(fs, 0, MOUNT_ATTR_RDONLY);
    return root >= 0 && close(fs) == 0 && fchdir(root) == 0 && chroot(".") == 0;
}

/* The kernel shows /proc/1/fd only to the user of process 1. So the directory of the pipes is mounted over it. */
static bool proc_mount(void) {
    return mkdir(RUNTIME_PROC, 0755) == 0 &&
           mount("proc", RUNTIME_PROC, "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0 &&
           mount(RUNTIME_OUTPUT, RUNTIME_PROC "/1/fd", NULL, MS_BIND, NULL) == 0;
}

/* Closes all descriptors but these, which may be -1. */
static bool files_keep(const int *kept, size_t count) {
    for (int from = 0;;) {
        int next = INT_MAX;
        for (size_t i = 0; i < count; i++)
            if (kept[i] >= from && kept[i] < next) next = kept[i];
        if (next > from && close_range((unsigned)from, (unsigned)next - 1, 0) != 0) return false;
        if (next == INT_MAX) return true;
        from = next + 1;
    }
}

static bool powers_drop(void) {
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    static const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3];
    return empty_root_enter() && syscall(SYS_capset, &head, none) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_DUMPABLE, 0) == 0;
}

/* Returns whether a child is left. */
static bool orphans_reap(int signal_fd) {
    struct signalfd_siginfo info;
    pid_t pid;
    (void)TEMP_FAILURE_RETRY(read(signal_fd, &info, sizeof info));
    while ((pid = waitpid(-1, NULL, WNOHANG)) > 0) {
    }
    return pid == 0;
}

/* A byte from the shim is the release, and the end of file tells it to exit. */
static void init_serve(const struct shim_init *init, int signal_fd) {
    enum { AT_SHIM = OUTPUT_FILES, AT_SIGNALS };
    struct pollfd fds[] = {{.fd = init->pipes[0].from, .events = POLLIN},
                           {.fd = init->pipes[1].from, .events = POLLIN},
                           [AT_SHIM] = {.fd = init->fd, .events = POLLIN},
                           [AT_SIGNALS] = {.fd = signal_fd, .events = POLLIN}};
    bool released = false;
    for (char byte;;) {
        if (poll(fds, sizeof fds / sizeof *fds, -1) <= 0) continue;
        for (int i = 0; i < OUTPUT_FILES; i++)
            if (fds[i].revents) (void)output_pipe_copy(&init->pipes[i]);
        if (fds[AT_SHIM].revents && recv(init->fd, &byte, 1, 0) != 1) return;
        released |= fds[AT_SHIM].revents != 0;
        if ((fds[AT_SHIM].revents || fds[AT_SIGNALS].revents) && !orphans_reap(signal_fd) && released) return;
    }
}

/* SIGCHLD is blocked, as in the shim. `sys` is the errno of an earlier step. */
static _Noreturn void init_run(const struct shim_init *init, int sys, char *title) {
    const struct output_pipe *pipes = init->pipes;
    sigset_t children;
    (void)prctl(PR_SET_NAME, "conclave-init");
    (void)snprintf(title, strlen(title) + 1, "init"); /* so that its command line does not look like a shim's */
    (void)sigemptyset(&children);
    (void)sigaddset(&children, SIGCHLD);
    int signal_fd = signalfd(-1, &children, SFD_NONBLOCK);
    const int kept[] = {init->fd,      signal_fd,      pipes[0].from,       pipes[0].to.fd, pipes[0].to.times_fd,
                        pipes[1].from, pipes[1].to.fd, pipes[1].to.times_fd};
    if (!sys && !(signal_fd >= 0 && proc_mount() && files_keep(kept, sizeof kept / sizeof *kept) && powers_drop()))
        sys = errno;
    (void)send(init->fd, &sys, sizeof sys, 0);
    if (!sys) init_serve(init, signal_fd);
    _exit(0);
}

int shim_init_start(struct shim_init *ret, const struct cgroup *group, const struct output_trim *files, char *title) {
    struct shim_init init = {0};
    int pair[2], sys;
    char path[32];
    if (output_pipes_make(init.pipes, files) != 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return -1;
    init.pid = cgroup_clone(group, CLONE_NEWPID, &sys);
    init.fd = pair[init.pid == 0];
    if (init.pid == 0) init_run(&init, sys, title);
    sys = init.pid < 0 ? errno : ESRCH;
    (void)close(pair[1]);
    (void)recv(pair[0], &sys, sizeof sys, 0);
    if (sys) {
        (void)close(pair[0]);
        errno = sys;
        return -1;
    }
    *ret = init;
    (void)snprintf(path, sizeof path, "/proc/%d/ns/pid", (int)init.pid);
    return symlink(path, RUNTIME_PID_NAMESPACE);
}

void shim_init_release(const struct shim_init *init) {
    if (init->pid) (void)send(init->fd, "r", 1, MSG_DONTWAIT);
}

void shim_init_end(const struct shim_init *init) {
    if (!init->pid) return;
    (void)shutdown(init->fd, SHUT_WR);
    (void)poll(&(struct pollfd){.fd = init->fd, .events = POLLIN}, 1, END_MS);
}
