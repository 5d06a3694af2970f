/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/files/tree.h"

void scratch_remove(struct scratch *scratch) {
    CHECK(scratch->lock_fd >= 0 && strstr(scratch->path, "/" SCRATCH_PREFIX));
    (void)tree_remove(AT_FDCWD, scratch->path, NULL);
    (void)close(scratch->lock_fd);
    scratch->lock_fd = -1;
}

static int directory_lock(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) == 0) return fd;
    (void)close(fd);
    return -1;
}

static void leftovers_remove(DIR *directory, const char *parent) {
    for (const struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        struct scratch old;
        if (strncmp(entry->d_name, SCRATCH_PREFIX, strlen(SCRATCH_PREFIX)) != 0) continue;
        if (snprintf(old.path, sizeof old.path, "%s/%s", parent, entry->d_name) >= PATH_MAX) continue;
        old.lock_fd = directory_lock(old.path);
        if (old.lock_fd >= 0) scratch_remove(&old);
    }
}

static int directory_create(struct scratch *scratch, const char *parent, struct err *err) {
    char absolute[PATH_MAX];
    if (!realpath(parent, absolute)) return err_sys(err, errno, "cannot open %s", parent);
    if (snprintf(scratch->path, sizeof scratch->path, "%s/" SCRATCH_PREFIX "XXXXXX", absolute) >= PATH_MAX)
        return err_sys(err, ENAMETOOLONG, "cannot create a temporary directory");
    if (!mkdtemp(scratch->path)) return err_sys(err, errno, "cannot create a temporary directory in %s", parent);
    scratch->lock_fd = directory_lock(scratch->path);
    if (scratch->lock_fd >= 0) return 0;
    int rc = err_sys(err, errno, "cannot lock %s", scratch->path);
    (void)rmdir(scratch->path);
    return rc;
}

int scratch_create(struct scratch *scratch, const char *parent, struct err *err) {
    if (!parent) {
        const char *temporary = getenv("TMPDIR");
        return directory_create(scratch, temporary && *temporary ? temporary : "/tmp", err);
    }
    if (mkdir(parent, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "cannot create %s", parent);
    DIR *directory = opendir(parent);
    if (!directory) return err_sys(err, errno, "cannot open %s", parent);
    /* The parent's lock protects a new directory until its owner has locked it. */
    if (flock(dirfd(directory), LOCK_EX) == 0) leftovers_remove(directory, parent);
    int rc = directory_create(scratch, parent, err);
    (void)closedir(directory);
    return rc;
}
