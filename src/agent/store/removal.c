/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/store/removal.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "base/files/tree.h"

/* The first of the container's tasks; "" if it has none. */
static void task_find(int work_fd, const char *path, char *ret, size_t size) {
    char tasks[1024];
    (void)snprintf(tasks, sizeof tasks, "%s/tasks", path);
    int fd = openat(work_fd, tasks, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *e;
    ret[0] = '\0';
    if (!dir && fd >= 0) (void)close(fd);
    while (dir && !ret[0] && (e = readdir(dir)) != NULL)
        if (e->d_name[0] != '.') (void)snprintf(ret, size, "%.180s.", e->d_name);
    if (dir) (void)closedir(dir);
}

/* TASK.INDEX.N.K: people shall see whose it was, and a launch id is used once in a cluster. */
static void name_make(int work_fd, const char *path, char *ret, size_t size) {
    char task[182];
    const char *launch = strrchr(path, '/');
    task_find(work_fd, path, task, sizeof task);
    (void)snprintf(ret, size, REMOVAL_DIRECTORY "/%s%.60s", task, launch ? launch + 1 : path);
}

int removal_run(int work_fd, const char *path, struct err *err) {
    char name[sizeof REMOVAL_DIRECTORY + 256];
    name_make(work_fd, path, name, sizeof name);
    (void)mkdirat(work_fd, REMOVAL_DIRECTORY, 0700);
    /* Where it cannot move, as on a full disk without that directory, it is removed where it stands. */
    return tree_remove(work_fd, CRASH_POINT("removal", renameat(work_fd, path, work_fd, name)) == 0 ? name : path, err);
}

size_t removal_again(int work_fd, struct err *err) {
    int fd = openat(work_fd, REMOVAL_DIRECTORY, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    size_t left = 0;
    const struct dirent *e;
    if (!dir && fd >= 0) (void)close(fd);
    while (dir && (e = readdir(dir)) != NULL) {
        char name[sizeof REMOVAL_DIRECTORY + sizeof e->d_name];
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0) continue;
        (void)snprintf(name, sizeof name, REMOVAL_DIRECTORY "/%s", e->d_name);
        if (tree_remove(work_fd, name, left ? NULL : err) != 0) left++;
    }
    if (dir) (void)closedir(dir);
    return left;
}
