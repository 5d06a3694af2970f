/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/blank.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/store/removal.h"
#include "agent/store/task_dir.h"
#include "base/files/tree.h"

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
        if (!strcmp(name, "lock") || !strcmp(name, "exit")) return true; /* One is empty, the other is overwritten. */
        int fd = CRASH_POINT("blank", openat(dir_fd, name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC));
        return fd >= 0 && close(fd) == 0;
    }
    return unlinkat(dir_fd, name, 0) == 0 || tree_remove(dir_fd, name, NULL) == 0;
}

static bool level_empty(int dir_fd, const char *path, const char *spared) {
    DIR *dir = listing_open(dir_fd, path);
    bool ok = true;
    if (!dir) return false;
    for (const char *name; ok && (name = name_next(dir)) != NULL;)
        ok = !strcmp(name, spared) || entry_empty(dirfd(dir), name);
    ok = ok && errno == 0;
    (void)closedir(dir);
    return ok;
}

/* Whether the directory has this mode, and no more extended attributes, such as an ACL, than the agent's own have. */
static bool is_usual(DIR *dir, mode_t mode, ssize_t attributes) {
    struct stat st;
    return fstat(dirfd(dir), &st) == 0 && (st.st_mode & ALLPERMS) == mode &&
           flistxattr(dirfd(dir), NULL, 0) == attributes;
}

static bool tmp_is_unused(int sandbox_fd, ssize_t attributes) {
    DIR *dir = listing_open(sandbox_fd, TASK_TMP);
    if (!dir) return false;
    bool unused = is_usual(dir, 01777, attributes) && !name_next(dir) && errno == 0;
    (void)closedir(dir);
    return unused;
}

/* A file with output is not emptied, because somebody may still be reading it. */
static bool output_clear(int sandbox_fd, const char *name) {
    struct stat st;
    if (strcmp(name, "stdout") != 0 && strcmp(name, "stderr") != 0) return false;
    if (fstatat(sandbox_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0) return false;
    bool unused = st.st_mode == (S_IFREG | 0644) && st.st_nlink == 1 && st.st_size == 0 && st.st_blocks == 0;
    return unused || unlinkat(sandbox_fd, name, 0) == 0;
}

/* Returns whether the sandbox is as good as a new one. */
static bool sandbox_clear(int tasks_fd) {
    DIR *dir = listing_open(tasks_fd, TASK "/" TASK_SANDBOX);
    if (!dir) return false;
    ssize_t attributes = flistxattr(tasks_fd, NULL, 0);
    bool ok = is_usual(dir, 0750, attributes);
    for (const char *name; ok && (name = name_next(dir)) != NULL;)
        ok = strcmp(name, TASK_TMP) == 0 ? tmp_is_unused(dirfd(dir), attributes) : output_clear(dirfd(dir), name);
    ok = ok && errno == 0;
    (void)closedir(dir);
    return ok;
}

/* The tasks of a batch share their framework, and their id as far as its first dot. A name that is too long is "". */
static void batch_name(const char *path, const char *task_id, char ret[BLANK_BATCH_MAX]) {
    int n = snprintf(ret, BLANK_BATCH_MAX, "%.*s%.*s", (int)(basename(path) - path), path, (int)strcspn(task_id, "."),
                     task_id);
    if (n >= BLANK_BATCH_MAX) *ret = '\0';
}

/* A preparer has changed the sandbox, and that of an image has closed the task's directory to other users. */
static bool task_empty(int container_fd, const char *was, struct blank *blank) {
    DIR *dir = listing_open(container_fd, "tasks");
    struct stat usual;
    if (!dir) return false;
    int fd = dirfd(dir);
    const char *name = name_next(dir);
    bool prepared = faccessat(container_fd, PREPARER_ORDER, F_OK, 0) == 0, ok = name && move(fd, name, TASK);
    if (ok && prepared) ok = fstat(fd, &usual) == 0 && fchmodat(fd, TASK, usual.st_mode & ALLPERMS, 0) == 0;
    if (ok && !prepared && sandbox_clear(fd)) batch_name(was, name, blank->batch);
    ok = ok && level_empty(fd, TASK, *blank->batch ? TASK_SANDBOX : "");
    (void)closedir(dir);
    return ok;
}

static bool container_empty(int work_fd, const char *path, const char *was, struct blank *blank) {
    int fd = openat(work_fd, path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    bool ok = task_empty(fd, was, blank) && level_empty(fd, ".", "tasks");
    for (size_t i = 0; ok && i < FILES; i++)
        ok = !files[i].before || move(fd, files[i].name, files[i].before);
    (void)close(fd);
    return ok;
}

int blank_make(int work_fd, const char *path, struct blank *blank, struct err *err) {
    char place[PATH_BYTES];
    path_make(blank->number, place);
    *blank->batch = '\0';
    bool moved = move(work_fd, path, place);
    if (moved) container_dir_leave(work_fd, path);
    if (moved && container_empty(work_fd, place, path, blank)) return 0;
    blank->number = 0;
    return moved ? tree_remove(work_fd, place, err) : container_dir_remove(work_fd, path, err);
}

bool blank_take(int work_fd, const struct blank *blank, const char *path, const char *task_id) {
    char place[PATH_BYTES], from[TASK_PATH_MAX], to[TASK_PATH_MAX], sandbox[TASK_PATH_MAX], batch[BLANK_BATCH_MAX];
    path_make(blank->number, place);
    task_dir_path(place, TASK, from);
    task_dir_path(place, task_id, to);
    task_dir_sandbox(place, TASK, sandbox);
    batch_name(path, task_id, batch);
    bool fits = !*blank->batch || !strcmp(blank->batch, batch) || tree_remove(work_fd, sandbox, NULL) == 0;
    if (fits && move(work_fd, from, to) && move(work_fd, place, path)) return true;
    (void)tree_remove(work_fd, place, NULL);
    return false;
}
