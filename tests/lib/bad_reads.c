/* SPDX-License-Identifier: Apache-2.0
 * An LD_PRELOAD library for bad sectors: pread fails with EIO for any file whose sticky bit is set. Like a bad sector,
 * the bit follows the file through a rename, and a replacement does not have it.
 * If NO_DIRECT_READS is set, reads with O_DIRECT fail as on a file system that does not support them. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread(int fd, void *buf, size_t len, off_t offset) {
    struct stat st;
    if (getenv("NO_DIRECT_READS") && (fcntl(fd, F_GETFL) & O_DIRECT)) {
        errno = EINVAL;
        return -1;
    }
    if (fstat(fd, &st) != 0 || !(st.st_mode & S_ISVTX)) return syscall(SYS_pread64, fd, buf, len, offset);
    errno = EIO;
    return -1;
}

ssize_t pread64(int fd, void *buf, size_t len, off64_t offset) {
    return pread(fd, buf, len, offset);
}
