/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/directories.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"

int dir_open(int dir_fd, const char *path) {
    return openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

void dir_close(int fd) {
    if (fd >= 0) (void)close(fd);
}

DIR *dir_list(int dir_fd, const char *path) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir) dir_close(fd);
    return dir;
}

bool dir_has(int dir_fd, const char *path) {
    struct stat st;
    return fstatat(dir_fd, path, &st, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

int dir_sync(int dir_fd, const char *path, struct err *err) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int sys = fd >= 0 && CRASH_POINT("volume", fsync(fd)) == 0 ? 0 : errno;
    dir_close(fd);
    return sys ? err_sys(err, sys, "syncing %s", path) : 0;
}

static int parent_sync(int dir_fd, const char *path, struct err *err) {
    char parent[PATH_MAX] = ".";
    const char *slash = strrchr(path, '/');
    if (slash) (void)snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
    return dir_sync(dir_fd, parent, err);
}

/* An existing component is synced too, because the process that created it may have been killed first. */
int dir_make_all(int dir_fd, const char *path, struct err *err) {
    char part[PATH_MAX];
    int rc = 0;
    for (const char *end = path; rc == 0 && *end;) {
        end = strchrnul(end + 1, '/');
        (void)snprintf(part, sizeof part, "%.*s", (int)(end - path), path);
        if (mkdirat(dir_fd, part, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "making %s", part);
        rc = parent_sync(dir_fd, part, err);
    }
    return rc;
}

int dir_rename(const char *step, int from_fd, const char *from, int to_fd, const char *to, struct err *err) {
    if (CRASH_POINT(step, renameat(from_fd, from, to_fd, to)) != 0) return err_sys(err, errno, "renaming %s", from);
    int rc = parent_sync(to_fd, to, err);
    return rc ? rc : parent_sync(from_fd, from, err);
}
