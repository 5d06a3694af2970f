/* SPDX-License-Identifier: Apache-2.0
 * An LD_PRELOAD library that stops the process with SIGSTOP after its $STOP_AT_STEP-th write, sync, rename or unlink,
 * so that a test can cut the power at that point. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static long step_count(long result) {
    static atomic_long steps;
    const char *wanted = getenv("STOP_AT_STEP");
    int saved = errno;
    if (wanted && ++steps == strtol(wanted, NULL, 10)) (void)raise(SIGSTOP);
    errno = saved;
    return result;
}

int fsync(int fd) {
    return (int)step_count(syscall(SYS_fsync, fd));
}

int fdatasync(int fd) {
    return (int)step_count(syscall(SYS_fdatasync, fd));
}

int renameat(int from_dir, const char *from, int to_dir, const char *to) {
    return (int)step_count(syscall(SYS_renameat2, from_dir, from, to_dir, to, 0));
}

int unlinkat(int dir, const char *name, int flags) {
    return (int)step_count(syscall(SYS_unlinkat, dir, name, flags));
}

ssize_t pwrite64(int fd, const void *data, size_t len, off64_t offset) {
    return step_count(syscall(SYS_pwrite64, fd, data, len, offset));
}

ssize_t pwrite(int fd, const void *data, size_t len, off_t offset) {
    return pwrite64(fd, data, len, offset);
}
