/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/sandbox_path.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/mount_calls.h"
#include "agent/common/preparer.h"

/* Returns the length of the highest directory above `path` that the user cannot pass through; 0: none. The kernel is
 * asked, because the mode does not show ACLs. */
static size_t closed_length(const struct spec *spec, char *path) {
    size_t closed = 0;
    struct stat st;
    gid_t gid = (gid_t)setfsgid(spec->gid);
    uid_t uid = (uid_t)setfsuid(spec->uid);
    for (char *slash = strchr(path + 1, '/'); slash && !closed; slash = strchr(slash + 1, '/')) {
        char *end = strchrnul(slash + 1, '/'), was = *end;
        *end = '\0';
        if (lstat(path, &st) != 0 && errno == EACCES) closed = (size_t)(slash - path);
        *end = was;
    }
    (void)setfsuid(uid);
    (void)setfsgid(gid);
    return closed;
}

static int directories_make(char *path, size_t from) {
    for (char *slash = strchr(path + from + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        int rc = mkdir(path, 0755);
        *slash = '/';
        if (rc) return -1;
    }
    return mkdir(path, 0755);
}

int sandbox_path_open(const struct spec *spec) {
    char path[PATH_MAX];
    size_t len = strlen(spec->sandbox);
    if (len >= sizeof path) return errno = ENAMETOOLONG, -1;
    memcpy(path, spec->sandbox, len + 1);
    size_t closed = closed_length(spec, path);
    if (!closed || unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) return 0;
    int identity = sys_open_tree(AT_FDCWD, "../" TASK_IDENTITY, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    path[closed] = '\0';
    if (mount("passage", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755,size=4k") != 0) return 0;
    path[closed] = '/';
    mode_t mask = umask(022);
    int rc = directories_make(path, closed);
    (void)umask(mask);
    /* The working directory is still the sandbox. Its volumes and secrets are mounts below it. */
    if (rc || mount(".", path, NULL, MS_BIND | MS_REC, NULL) != 0 || chdir(path) != 0) return -1;
    if (identity < 0) return 0;
    if (mkdir("../" TASK_IDENTITY, 0755) != 0) return -1;
    return sys_move_mount(identity, "", AT_FDCWD, "../" TASK_IDENTITY, MOVE_MOUNT_F_EMPTY_PATH);
}
