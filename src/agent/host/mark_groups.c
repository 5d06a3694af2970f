/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/mark_groups.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/common/mount_calls.h"
#include "agent/common/socket_mark.h"
#include "base/check.h"
#include "base/text_file.h"

#define PREFIX "conclave-mark-"

/* In a new cgroup namespace, a mount has the caller's own group at its top, and leaves the host's options alone. */
static int own_group_open(void) {
    int before = open("/proc/thread-self/ns/cgroup", O_RDONLY | O_CLOEXEC), fs = -1, top = -1;
    if (before < 0) return -1;
    /* Root of a user namespace may leave the host's cgroup namespace but not return, so try that first. */
    bool entered = setns(before, CLONE_NEWCGROUP) == 0 && unshare(CLONE_NEWCGROUP) == 0;
    if (entered) fs = sys_fsopen("cgroup2", FSOPEN_CLOEXEC);
    if (fs >= 0 && sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) == 0) top = sys_fsmount(fs, FSMOUNT_CLOEXEC, 0);
    int sys = errno;
    if (entered) CHECK(setns(before, CLONE_NEWCGROUP) == 0);
    if (fs >= 0) (void)close(fs);
    (void)close(before);
    return errno = sys, top;
}

static int high(int fd) {
    int ret = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, SPAWN_FD_MIN), sys = errno;
    if (fd >= 0) (void)close(fd);
    return errno = sys, ret;
}

int mark_groups_get(const struct mark_groups *g, uint32_t mark, struct err *err) {
    char name[sizeof PREFIX + 8];
    (void)snprintf(name, sizeof name, PREFIX "%08x", (unsigned)mark);
    bool exists = mkdirat(g->parent_fd, name, 0755) == 0 || errno == EEXIST;
    int fd = exists ? high(openat(g->parent_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) : -1;
    if (fd < 0) return err_sys(err, errno, "creating the cgroup %s", name);
    int sys = socket_mark_attach(fd, mark);
    if (!sys) return fd;
    (void)close(fd);
    return err_sys(err, sys, "attaching a BPF program to a cgroup");
}

/* No process can enter a group below one that is threaded. */
static int trial(const struct mark_groups *g, struct err *err) {
    char type[32];
    int fd = mark_groups_get(g, SOCKET_MARK_MASK, err);
    if (fd < 0) return fd;
    (void)text_file_read(fd, "cgroup.type", type, sizeof type);
    (void)close(fd);
    return strcmp(type, "domain\n") ? err_set(err, ERR_INVALID, "the agent runs in an unsupported threaded cgroup") : 0;
}

void mark_groups_open(struct mark_groups *g, const struct spawn_groups *shims) {
    *g = (struct mark_groups){0};
    int fd = geteuid() != 0 ? (errno = EPERM, -1) : high(shims->has_v2 ? dup(shims->v2) : own_group_open());
    if (fd < 0) {
        (void)err_sys(&g->failure, errno, "mounting cgroup v2");
        return;
    }
    g->parent_fd = fd;
    if (trial(g, &g->failure) != 0) mark_groups_close(g);
}

void mark_groups_close(struct mark_groups *g) {
    if (!g->parent_fd) return;
    int fd = openat(g->parent_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *e; dir && (e = readdir(dir));)
        if (!strncmp(e->d_name, PREFIX, strlen(PREFIX))) (void)unlinkat(g->parent_fd, e->d_name, AT_REMOVEDIR);
    if (dir) (void)closedir(dir);
    if (!dir && fd >= 0) (void)close(fd);
    (void)close(g->parent_fd);
    g->parent_fd = 0;
}
