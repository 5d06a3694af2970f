/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/host_step/package_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/check.h"

#define PREFIX        "package-"
#define DIGEST_DIGITS 64
#define RESERVE_BYTES (128u << 20) /* stay free for the master's log and for tasks */

bool package_is_valid(const char *sha256, uint64_t size) {
    return strlen(sha256) == DIGEST_DIGITS && strspn(sha256, "0123456789abcdef") == DIGEST_DIGITS && size > 0 &&
           size <= PACKAGE_BYTES_MAX;
}

static const char *path_of(const char *dir, const HostPackage *package, char ret[PATH_MAX]) {
    CHECK(package_is_valid(package->sha256, package->size));
    (void)snprintf(ret, PATH_MAX, "%s/" PREFIX "%s", dir, package->sha256);
    return ret;
}

uint64_t package_received(const char *dir, const HostPackage *package) {
    char path[PATH_MAX];
    struct stat st;
    return stat(path_of(dir, package, path), &st) == 0 && (uint64_t)st.st_size <= package->size ? (uint64_t)st.st_size
                                                                                                : 0;
}

void packages_remove(const char *dir) {
    DIR *entries = opendir(dir);
    if (!entries) return;
    for (const struct dirent *e; (e = readdir(entries));)
        if (!strncmp(e->d_name, PREFIX, strlen(PREFIX))) (void)unlinkat(dirfd(entries), e->d_name, 0);
    (void)closedir(entries);
}

static int package_begin(const char *dir, const HostPackage *package, struct err *err) {
    struct statvfs fs;
    if (mkdir(dir, 0700) != 0 && errno != EEXIST) return err_sys(err, errno, "cannot create %.100s", dir);
    packages_remove(dir);
    if (statvfs(dir, &fs) != 0) return err_sys(err, errno, "cannot read the free space of %.100s", dir);
    if ((uint64_t)fs.f_bavail * fs.f_frsize >= package->size + RESERVE_BYTES) return 0;
    return err_set(err, ERR_FULL,
                   "the package needs %" PRIu64 " MiB of free space in %.100s; free some disk space there",
                   (package->size + RESERVE_BYTES) >> 20, dir);
}

int package_append(const char *dir, const HostPackage *package, uint64_t offset, ProtobufCBinaryData chunk,
                   struct err *err) {
    char path[PATH_MAX];
    if (offset > package->size || chunk.len > package->size - offset)
        return err_set(err, ERR_INVALID, "the chunk exceeds the size of the package");
    int rc = offset == 0 ? package_begin(dir, package, err) : 0;
    if (rc || offset != package_received(dir, package)) return rc;
    const int fd = open(path_of(dir, package, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const ssize_t written = fd < 0 ? -1 : pwrite(fd, chunk.data, chunk.len, (off_t)offset);
    if (written != (ssize_t)chunk.len)
        rc = err_sys(err, written < 0 ? errno : ENOSPC, "cannot store the package in %.100s", dir);
    if (fd >= 0) (void)close(fd);
    if (rc) packages_remove(dir);
    return rc;
}

int package_read(const char *dir, const HostPackage *package, uint64_t offset, uint8_t *ret, size_t len,
                 struct err *err) {
    char path[PATH_MAX];
    const int fd = open(path_of(dir, package, path), O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 ? -1 : pread(fd, ret, len, (off_t)offset);
    const int rc =
        got == (ssize_t)len ? 0 : err_sys(err, got < 0 ? errno : ENODATA, "cannot read the package in %.100s", dir);
    if (fd >= 0) (void)close(fd);
    return rc;
}
