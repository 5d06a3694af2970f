/* SPDX-License-Identifier: Apache-2.0 */
#include "base/files/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define IDLE_PASSES_MAX 64         /* limits the passes over a tree in which new files keep appearing */
#define NAMES_MAX       0x7fffffff /* for lifted parts */

struct walk {
    int top_fd;      /* where too deep parts are lifted to */
    unsigned names;  /* tried for them so far */
    unsigned lifted; /* how many */
    bool mounted;    /* something is mounted here: it stays, with the directories that lead to it */
    int sys;         /* why the first of the other entries that stay could not be removed */
};

static void level_remove(struct walk *w, int dir_fd, unsigned depth);

/* Opens `name` only if it lies in the same mount as `dir_fd`: EXDEV otherwise. A device number is not enough, because a
 * bind mount has that of the directory that it shows. */
static int below_open(int dir_fd, const char *name, int flags) {
    const struct open_how how = {.flags = (unsigned)(flags | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
                                 .resolve = RESOLVE_NO_XDEV};
    return (int)syscall(SYS_openat2, dir_fd, name, &how, sizeof how);
}

/* Restores the permissions that the task may have removed. It uses a descriptor, because chmod follows symlinks. */
static void right_regain(int dir_fd, const char *name) {
    char path[40];
    int fd = below_open(dir_fd, name, O_PATH);
    if (fd < 0) return;
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int rc = chmod(path, 0700);
    (void)rc; /* the next attempt to open shows it */
    (void)close(fd);
}

/* Records why an entry could not be removed, so that the walk can go on with the others. */
static void leave(struct walk *w, int sys) {
    if (sys == EBUSY || sys == EXDEV)
        w->mounted = true;
    else if (w->sys == 0)
        w->sys = sys;
}

/* Moves a directory up to the top, for the next pass. A removal that was cut short may have left some there. */
static void lift(struct walk *w, int dir_fd, const char *name) {
    char lifted[48];
    while (w->names < NAMES_MAX) {
        (void)snprintf(lifted, sizeof lifted, ".lifted-%u", w->names++);
        if (renameat(dir_fd, name, w->top_fd, lifted) == 0) {
            w->lifted++;
            return;
        }
        if (errno != EEXIST && errno != ENOTEMPTY && errno != ENOTDIR) break;
    }
    leave(w, errno);
}

static void entry_remove(struct walk *w, DIR *dir, const char *name, unsigned depth) {
    int dir_fd = dirfd(dir);
    if (unlinkat(dir_fd, name, 0) == 0 || errno == ENOENT) return;
    int sys = errno;
    if (sys != EISDIR && sys != EPERM) {
        leave(w, sys);
        return;
    }
    int fd = below_open(dir_fd, name, O_RDONLY);
    if (fd < 0 && errno == EACCES) {
        right_regain(dir_fd, name);
        fd = below_open(dir_fd, name, O_RDONLY);
    }
    if (fd < 0) {
        leave(w, errno == ENOTDIR ? sys : errno);
        return;
    }
    (void)fchmod(fd, 0700); /* moving a directory also requires write permission on it */
    if (depth == TREE_DEPTH_MAX) {
        (void)close(fd);
        lift(w, dir_fd, name);
        return;
    }
    level_remove(w, fd, depth + 1); /* closes fd */
    /* Not empty: something in it stays, or was made meanwhile, which the next pass takes. */
    if (unlinkat(dir_fd, name, AT_REMOVEDIR) != 0 && errno != ENOTEMPTY && errno != EEXIST) leave(w, errno);
}

static void level_remove(struct walk *w, int dir_fd, unsigned depth) {
    DIR *dir = fdopendir(dir_fd);
    if (!dir) {
        leave(w, errno);
        (void)close(dir_fd);
        return;
    }
    const struct dirent *e;
    while ((e = readdir(dir)) != NULL)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) entry_remove(w, dir, e->d_name, depth);
    (void)closedir(dir);
}

/* The directory itself must not be a mount either; those above it are the caller's business. */
static int top_open(int dir_fd, const char *path) {
    char parent[4096];
    const char *slash = strrchr(path, '/');
    if (!slash || slash == path) return below_open(dir_fd, path, O_RDONLY);
    if ((size_t)(slash - path) >= sizeof parent) return errno = ENAMETOOLONG, -1;
    memcpy(parent, path, (size_t)(slash - path));
    parent[slash - path] = '\0';
    int parent_fd = openat(dir_fd, parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent_fd < 0) return -1;
    int fd = below_open(parent_fd, slash + 1, O_RDONLY), sys = errno;
    (void)close(parent_fd);
    errno = sys;
    return fd;
}

/* Once over all that is there. Returns 0 when the directory is gone, else why it stays. */
static int pass(struct walk *w, int dir_fd, const char *path) {
    int fd = top_open(dir_fd, path);
    if (fd < 0) return errno == ENOENT ? 0 : errno;
    w->top_fd = dup(fd);
    if (w->top_fd < 0) {
        int sys = errno;
        (void)close(fd);
        return sys;
    }
    w->sys = 0;
    w->mounted = false;
    (void)fchmod(fd, 0700);
    level_remove(w, fd, 0);
    (void)close(w->top_fd);
    if (unlinkat(dir_fd, path, AT_REMOVEDIR) == 0) return 0;
    return w->mounted ? EBUSY : w->sys ? w->sys : errno;
}

int tree_remove(int dir_fd, const char *path, struct err *err) {
    struct walk w = {.top_fd = -1};
    unsigned before, idle = 0;
    int sys;
    do { /* each pass that lifts something leaves a tree that is less deep */
        before = w.lifted;
        sys = pass(&w, dir_fd, path);
    } while (sys && (w.lifted != before || (sys == ENOTEMPTY && ++idle < IDLE_PASSES_MAX)));
    if (sys == 0) return 0;
    if (sys == EBUSY || sys == EXDEV)
        return err_set(err, ERR_BUSY, "cannot remove %.120s: it contains a mount point; unmount it first", path);
    return err_sys(err, sys, "removing %.120s", path);
}

int path_remove(const char *path, struct err *err) {
    if (unlink(path) == 0 || errno == ENOENT) return 0;
    if (errno == EISDIR) return tree_remove(AT_FDCWD, path, err);
    return err_sys(err, errno, "cannot remove %.120s", path);
}
