/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/proxy_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/array.h"
#include "base/files/tree.h"
#include "wire/task_labels.h"

#define PARENT "/run/conclave-proxies"

bool task_gets_proxy_file(const struct launch_task *task) {
    struct task_labels labels;
    return task->all_networks && task_labels_read(task->info, &labels, NULL) == 0 && labels.proxy_file;
}

static void path_write(int work_fd, const char *suffix, char ret[PROXY_DIRECTORY_BYTES]) {
    struct stat st = {0};
    (void)fstat(work_fd, &st);
    (void)snprintf(ret, PROXY_DIRECTORY_BYTES, PARENT "/%jx-%jx%s", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino, suffix);
}

static int directory_provide(const char *path, mode_t mode, struct err *err) {
    if ((mkdir(path, mode) != 0 && errno != EEXIST) || chmod(path, mode) != 0)
        return err_sys(err, errno, "creating %s", path);
    return 0;
}

int proxy_directory_provide(int work_fd, char ret[PROXY_DIRECTORY_BYTES], struct err *err) {
    struct statfs fs;
    int rc = directory_provide(PARENT, 0700, err);
    if (rc) return rc;
    if (statfs(PARENT, &fs) != 0 ||
        (fs.f_type != TMPFS_MAGIC && mount("tmpfs", PARENT, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0700")))
        return err_sys(err, errno, "mounting a tmpfs at " PARENT);
    path_write(work_fd, "", ret);
    rc = directory_provide(ret, 0700, err);
    path_write(work_fd, "/" PROXY_DIRECTORY_MOUNTED, ret);
    return rc ? rc : directory_provide(ret, 0755, err);
}

int proxy_directory_open(int work_fd, struct err *err) {
    char path[PROXY_DIRECTORY_BYTES];
    int rc = proxy_directory_provide(work_fd, path, err);
    if (rc) return rc;
    path_write(work_fd, "", path);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? err_sys(err, errno, "opening %s", path) : fd;
}

void proxy_directory_clear(int work_fd) {
    static const char *const files[] = {"/" PROXY_ROUTES_FILE, "/" PROXY_CERTIFICATES_FILE, "/" PROXY_TEMPLATE_FILE,
                                        "/" PROXY_NEXT_FILE, "/" PROXY_NEXT_FILE ".tmp"};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        char path[PROXY_DIRECTORY_BYTES];
        path_write(work_fd, files[i], path);
        (void)unlink(path);
    }
}

void proxy_directory_remove(int work_fd) {
    char path[PROXY_DIRECTORY_BYTES];
    path_write(work_fd, "", path);
    (void)tree_remove(AT_FDCWD, path, NULL);
}
