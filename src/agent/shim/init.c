/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/init.h"

#include <errno.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/mount_calls.h"
#include "agent/common/preparer.h"

/* The mount is attached nowhere, because ".." would lead from any directory of the host to the host's root. */
static bool empty_root_enter(void) {
    int fs = sys_fsopen("tmpfs", 0);
    if (fs < 0 || sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) != 0) return false;
    int root = sys_fsmount(fs, 0, MOUNT_ATTR_RDONLY);
    return root >= 0 && close(fs) == 0 && fchdir(root) == 0 && chroot(".") == 0;
}

static bool powers_drop(void) {
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    static const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3];
    return close_range(STDIN_FILENO + 1, ~0U, 0) == 0 && empty_root_enter() && syscall(SYS_capset, &head, none) == 0 &&
           prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_DUMPABLE, 0) == 0;
}

/* While SIGCHLD is ignored, the kernel reaps children, and wait(2) returns only when none is left. */
static _Noreturn void init_run(int fd, char *title) {
    (void)prctl(PR_SET_NAME, "conclave-init");
    (void)snprintf(title, strlen(title) + 1, "init"); /* so that its command line does not look like a shim's */
    (void)signal(SIGCHLD, SIG_IGN);
    if (dup2(fd, STDIN_FILENO) < 0) _exit(1);
    int sys = powers_drop() ? 0 : errno;
    (void)send(STDIN_FILENO, &sys, sizeof sys, 0);
    (void)TEMP_FAILURE_RETRY(recv(STDIN_FILENO, &sys, sizeof sys, 0));
    (void)TEMP_FAILURE_RETRY(wait(NULL));
    _exit(0);
}

int shim_init_start(struct shim_init *ret, char *title) {
    int pair[2];
    char path[32];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return -1;
    pid_t pid = (pid_t)syscall(SYS_clone, CLONE_NEWPID | SIGCHLD, NULL, NULL, NULL, NULL);
    if (pid == 0) init_run(pair[1], title);
    int sys = pid < 0 ? errno : ESRCH;
    (void)close(pair[1]);
    (void)recv(pair[0], &sys, sizeof sys, 0);
    if (sys) {
        (void)close(pair[0]);
        errno = sys;
        return -1;
    }
    *ret = (struct shim_init){pid, pair[0]};
    (void)snprintf(path, sizeof path, "/proc/%d/ns/pid", (int)pid);
    return symlink(path, RUNTIME_PID_NAMESPACE);
}

void shim_init_release(const struct shim_init *init) {
    if (init->pid) (void)shutdown(init->fd, SHUT_WR);
}
