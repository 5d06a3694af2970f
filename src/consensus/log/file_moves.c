/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/file_moves.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "consensus/log/disk_file.h"
#include "consensus/log/identity.h"
#include "consensus/log/log_archive.h"
#include "consensus/log/vote.h"

int directory_sync(const char *path, struct err *err) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) != 0 ? err_sys(err, errno, "sync %.150s", path) : 0;
    if (fd >= 0) (void)close(fd);
    return rc;
}

int file_move(const char *from, const char *to, const char *name, struct err *err) {
    char a[PATH_MAX + 300], b[PATH_MAX + 300];
    (void)snprintf(a, sizeof a, "%s/%s", from, name);
    (void)snprintf(b, sizeof b, "%s/%s", to, name);
    return rename(a, b) == 0 || errno == ENOENT ? 0 : err_sys(err, errno, "move %.150s", a);
}

int files_move(const char *from, const char *to, struct err *err) {
    DIR *d = opendir(from);
    if (!d) return err_sys(err, errno, "open %.150s", from);
    const struct dirent *e;
    int rc = 0;
    while (rc == 0 && (e = readdir(d))) {
        struct stat st;
        if (!strcmp(e->d_name, DISK_LOCK_FILE) || !strcmp(e->d_name, DISK_KEY_FILE) ||
            !strcmp(e->d_name, IDENTITY_FILE) || !strcmp(e->d_name, VOTE_FILE))
            continue;
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || S_ISDIR(st.st_mode)) continue;
        rc = file_move(from, to, e->d_name, err);
    }
    (void)closedir(d);
    return rc;
}

int files_set_aside(const char *dir, const char *aside, struct err *err) {
    if (mkdir(aside, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "make %.150s", aside);
    int rc = file_move(dir, aside, IDENTITY_FILE, err);
    if (rc == 0) rc = directory_sync(dir, err);
    if (rc == 0) rc = files_move(dir, aside, err);
    if (rc == 0) rc = file_move(dir, aside, LOG_ARCHIVE_DIRECTORY, err);
    if (rc == 0) rc = directory_sync(aside, err);
    return rc == 0 ? directory_sync(dir, err) : rc;
}
