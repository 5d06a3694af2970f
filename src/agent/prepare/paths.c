/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static int part_make(int dir_fd, const char *name, bool file, const struct job_user *owner) {
    bool made = (file ? mknodat(dir_fd, name, S_IFREG | 0644, 0) : mkdirat(dir_fd, name, 0755)) == 0;
    if (made ? fchownat(dir_fd, name, owner->uid, owner->gid, AT_SYMLINK_NOFOLLOW) != 0 : errno != EEXIST) return -1;
    return path_open(dir_fd, name, O_PATH, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);
}

int path_make(int dir_fd, const char *path, bool file, const struct job_user *owner) {
    char *rest = text_of("%s", path);
    int fd = path_open(dir_fd, ".", O_PATH, 0);
    for (const char *name; fd >= 0 && (name = strsep(&rest, "/")) != NULL;) {
        if (!*name) continue;
        int next = part_make(fd, name, file && !rest, owner);
        (void)close(fd);
        fd = next;
    }
    return fd;
}

const char *path_of(int fd) {
    char path[PATH_MAX];
    ssize_t n = readlink(text_of("/proc/self/fd/%d", fd), path, sizeof path);
    return text_of("%.*s", n > 0 ? (int)n : 0, path);
}

bool path_normalise(const char *path, char ret[PATH_MAX]) {
    size_t end = 0;
    for (size_t len; *(path += strspn(path, "/")); path += len) {
        len = strcspn(path, "/");
        if (len == 2 && !memcmp(path, "..", 2)) {
            while (end > 0 && ret[--end] != '/') {
            }
        } else if (len > 1 || *path != '.') {
            if (end + 1 + len >= PATH_MAX) return false;
            ret[end++] = '/';
            memcpy(ret + end, path, len);
            end += len;
        }
    }
    if (end == 0) ret[end++] = '/';
    ret[end] = '\0';
    return true;
}

bool path_within(const char *path, const char *directory) {
    size_t len = strcmp(directory, "/") ? strlen(directory) : 0;
    return *path && !strncmp(path, directory, len) && (path[len] == '/' || !path[len]);
}

/* Like realpath(3), but any part of an absolute path may be missing. */
static bool path_resolve_missing(const char *path, char ret[PATH_MAX]) {
    char *rest = text_of("%s", path), target[PATH_MAX];
    unsigned links = 0;
    *ret = '\0';
    if (*path != '/') return realpath(path, ret) != NULL;
    for (const char *name; (name = strsep(&rest, "/")) != NULL;) {
        if (!path_normalise(text_of("%s/%s", ret, name), ret)) return false;
        ssize_t len = readlink(ret, target, sizeof target);
        if (len < 0 && (errno == EINVAL || errno == ENOENT)) continue;
        if (len <= 0 || ++links > LINKS_MAX) return false;
        rest = text_of("../%.*s/%s", (int)len, target, rest ? rest : "");
        if (*target == '/') *ret = '\0';
    }
    return true;
}

static bool is_permitted(const struct job *job, const char *path, bool may_be_missing) {
    if (job->order->any_host_path) return true;
    char *list = text_of("%s", job->order->host_paths), real[PATH_MAX];
    if (path_within(path, job->order->work) || path_within(job->order->work, path)) return false;
    for (const char *one; (one = strsep(&list, ",")) != NULL;) {
        bool resolved = may_be_missing ? path_resolve_missing(one, real) : realpath(one, real) != NULL;
        if (resolved && path_within(path, real)) return true;
    }
    return false;
}

bool host_path_permitted(const struct job *job, const char *path) {
    return is_permitted(job, path, false);
}

const char *host_path_former(const struct job *job, const char *path) {
    char real[PATH_MAX];
    if (access(path, F_OK) == 0 || errno != ENOENT) return NULL;
    return path_resolve_missing(path, real) && is_permitted(job, real, true) ? text_of("%s", real) : NULL;
}

int host_path_open(const struct job *job, const char *path, struct err *err) {
    int fd = path_open(AT_FDCWD, path, O_PATH, 0), sys = errno;
    if (!host_path_permitted(job, fd >= 0 ? path_of(fd) : path))
        return err_set(err, ERR_FORBIDDEN,
                       "%.120s is outside this agent's --host-paths and requires the 'host' permission (in a service, "
                       "x-host: true)",
                       path);
    return fd >= 0 ? fd : err_sys(err, sys, "%.150s on this agent", path);
}

int image_directory_open(const char *image, const char *target) {
    if (!image || *target != '/') return -1;
    int root = path_open(AT_FDCWD, image, O_PATH | O_DIRECTORY, 0);
    int fd = path_open(root, target, O_RDONLY | O_DIRECTORY, RESOLVE_IN_ROOT);
    (void)close(root);
    return fd;
}
