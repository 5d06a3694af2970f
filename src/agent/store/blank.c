/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/blank.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/tree.h"
#include "agent/store/removal.h"
#include "agent/store/task_dir.h"

#define PATH_BYTES 48
#define TASK       "task" /* stands for the id of the next one */

/* The files that stay. Where a name would say that something has happened, they get the one that they had before. */
static const struct {
    const char *name, *before;
} files[] = {{"launch", NULL},     {"lock", NULL},       {"updates", NULL},
             {"spec", "spec.tmp"}, {"exit", "exit.tmp"}, {"started", SPEC_UNSTARTED}};
#define FILES (sizeof files / sizeof *files)

static void path_make(uint64_t number, char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, REMOVAL_DIRECTORY "/blank-%" PRIu64, number);
}

static bool move(int dir_fd, const char *from, const char *to) {
    return CRASH_POINT("blank", renameat2(dir_fd, from, dir_fd, to, RENAME_NOREPLACE)) == 0;
}

static DIR *listing_open(int dir_fd, const char *path) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    return dir;
}

/* At the end it returns NULL with errno 0. */
static const char *name_next(DIR *dir) {
    errno = 0;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) return e->d_name;
    return NULL;
}

static bool entry_empty(int dir_fd, const char *name) {
    for (size_t i = 0; i < FILES; i++) {
        if (strcmp(name, files[i].name) != 0) continue;
        int fd = CRASH_POINT("blank", openat(dir_fd, name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC));
        return fd >= 0 && close(fd) == 0;
    }
    return unlinkat(dir_fd, name, 0) == 0 || tree_remove(dir_fd, name, NULL) == 0;
}

static bool level_empty(int dir_fd, const char *path) {
    DIR *dir = listing_open(dir_fd, path);
    bool ok = true;
    if (!dir) return false;
    for (const char *name; ok && (name = name_next(dir)) != NULL;)
        ok = !strcmp(name, "tasks") || entry_empty(dirfd(dir), name);
    ok = ok && errno == 0;
    (void)closedir(dir);
    return ok;
}

/* The preparer of an image has closed the task's directory to other users. */
static bool task_empty(int container_fd) {
    DIR *dir = listing_open(container_fd, "tasks");
    struct stat usual;
    if (!dir) return false;
    int fd = dirfd(dir);
    const char *name = name_next(dir);
    bool ok = name && level_empty(fd, name) && fstat(fd, &usual) == 0 &&
              fchmodat(fd, name, usual.st_mode & ALLPERMS, 0) == 0 && move(fd, name, TASK);
    (void)closedir(dir);
    return ok;
}

static bool container_empty(int work_fd, const char *path) {
    int fd = openat(work_fd, path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    bool ok = task_empty(fd) && level_empty(fd, ".");
    for (size_t i = 0; ok && i < FILES; i++)
        ok = !files[i].before || move(fd, files[i].name, files[i].before);
    (void)close(fd);
    return ok;
}

int blank_make(int work_fd, const char *path, uint64_t number, bool *ret_made, struct err *err) {
    char blank[PATH_BYTES];
    path_make(number, blank);
    *ret_made = false;
    if (!move(work_fd, path, blank)) return container_dir_remove(work_fd, path, err);
    container_dir_leave(work_fd, path);
    *ret_made = container_empty(work_fd, blank);
    return *ret_made ? 0 : tree_remove(work_fd, blank, err);
}

bool blank_take(int work_fd, uint64_t number, const char *path, const char *task_id) {
    char blank[PATH_BYTES], from[TASK_PATH_MAX], to[TASK_PATH_MAX];
    path_make(number, blank);
    task_dir_path(blank, TASK, from);
    task_dir_path(blank, task_id, to);
    if (move(work_fd, from, to) && move(work_fd, blank, path)) return true;
    (void)tree_remove(work_fd, blank, NULL);
    return false;
}
