/* SPDX-License-Identifier: Apache-2.0
 * Wrappers that release the link loop (link_loop.h) for the duration of each call that can wait for a disk. The linker
 * substitutes them (--wrap), so new code is covered without marking its calls. CMakeLists.txt reads the names from the
 * lines that begin with WRAP. Outside the agent's main thread a wrapper only forwards the call.
 * tools/check_wrappers.py reports calls that have no wrapper.
 *
 * All of these functions take and return only integers and pointers, which the x86-64 and AArch64 ABIs pass alike, also
 * to variadic functions. So one signature fits all of them. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/stall/link_loop.h"

_Static_assert(sizeof(long) == 8 && sizeof(void *) == 8, "each argument must fit one long");

#define PARAMETERS long a, long b, long c, long d, long e, long f, long g
#define ARGUMENTS  a, b, c, d, e, f, g

typedef long call_fn(PARAMETERS);

static long call_released(const char *name, call_fn *call, PARAMETERS) {
    link_loop_release(name);
    long result = call(ARGUMENTS);
    link_loop_acquire();
    return result;
}

/* Sockets must not release the loop, because the main thread uses them while it changes the state of that loop. */
static bool is_file(int fd) {
    int saved = errno;
    bool seekable = fd == STDERR_FILENO || lseek(fd, 0, SEEK_CUR) >= 0;
    errno = saved;
    return seekable;
}

/* libuv opens these paths to reserve a descriptor while it changes a loop. Neither waits for a disk. */
static bool is_libuv_spare(const char *path) {
    return strcmp(path, "/dev/null") == 0 || strcmp(path, "/") == 0;
}

#define WRAP_BY_HAND(name)                                                                                             \
    call_fn __real_##name, __wrap_##name;                                                                              \
    long __wrap_##name(PARAMETERS)
#define WRAP_IF(name, condition)                                                                                       \
    WRAP_BY_HAND(name) {                                                                                               \
        if (link_loop_role == LOOP_ROLE_WORK && (condition)) return call_released(#name, __real_##name, ARGUMENTS);    \
        return __real_##name(ARGUMENTS);                                                                               \
    }
#define WRAP(name) WRAP_IF(name, true)

WRAP(__fgets_chk)
WRAP(__open_2)
WRAP(__openat_2)
WRAP(__pread_chk)
WRAP(__readlink_chk)
WRAP(__readlinkat_chk)
WRAP(__realpath_chk)
WRAP(access)
WRAP(chdir)
WRAP(chmod)
WRAP(chown)
WRAP(closedir)
WRAP(faccessat)
WRAP(fallocate)
WRAP(fchdir)
WRAP(fchmod)
WRAP(fchmodat)
WRAP(fchown)
WRAP(fchownat)
WRAP(fclose)
WRAP(fdatasync)
WRAP(fdopendir)
WRAP(fgets)
WRAP(fgetxattr)
WRAP(flistxattr)
WRAP(flock)
WRAP(fopen)
WRAP(fremovexattr)
WRAP(fsetxattr)
WRAP(fstat)
WRAP(fstatat)
WRAP(fstatfs)
WRAP(fstatvfs)
WRAP(fsync)
WRAP(ftruncate)
WRAP(futimens)
WRAP(getdents64)
WRAP(getgrgid_r)
WRAP(getgrouplist)
WRAP(getpwnam_r)
WRAP(getpwuid_r)
WRAP(glob)
WRAP(lchown)
WRAP(link)
WRAP(linkat)
WRAP(lstat)
WRAP(mkdir)
WRAP(mkdirat)
WRAP(mkfifoat)
WRAP(mknod)
WRAP(mknodat)
WRAP(mount)
WRAP(nftw)
WRAP(open)
WRAP(openat)
WRAP(opendir)
WRAP(posix_fallocate)
WRAP(pread)
WRAP(pwrite)
WRAP(readdir)
WRAP(readlink)
WRAP(readlinkat)
WRAP(realpath)
WRAP(rename)
WRAP(renameat)
WRAP(renameat2)
WRAP(rmdir)
WRAP(scandir)
WRAP(scandirat)
WRAP(stat)
WRAP(statfs)
WRAP(statvfs)
WRAP(statx)
WRAP(symlink)
WRAP(symlinkat)
WRAP(sync_file_range)
WRAP(syncfs)
WRAP(unlink)
WRAP(unlinkat)
WRAP(utimensat)

/* The C library's headers substitute these names under -D_FILE_OFFSET_BITS=64, with which libuv is always built. */
WRAP(__openat64_2)
WRAP(__pread64_chk)
WRAP(fallocate64)
WRAP(fopen64)
WRAP(fstat64)
WRAP(fstatat64)
WRAP(fstatfs64)
WRAP(fstatvfs64)
WRAP(ftruncate64)
WRAP(glob64)
WRAP(lstat64)
WRAP(nftw64)
WRAP(openat64)
WRAP(posix_fallocate64)
WRAP(pread64)
WRAP(pwrite64)
WRAP(readdir64)
WRAP(scandir64)
WRAP(scandirat64)
WRAP(stat64)
WRAP(statfs64)
WRAP(statvfs64)
WRAP_IF(__open64_2, !is_libuv_spare((const char *)a))
WRAP_IF(open64, !is_libuv_spare((const char *)a))

WRAP_IF(__read_chk, is_file((int)a))
WRAP_IF(close, is_file((int)a))
WRAP_IF(connect, ((const struct sockaddr *)b)->sa_family == AF_UNIX)
WRAP_IF(ioctl, is_file((int)a))
WRAP_IF(read, is_file((int)a))
WRAP_IF(syscall, a == SYS_openat2)

/* These wait for a child process that may use the disk. */
WRAP(__poll_chk)
WRAP(poll)
WRAP(posix_spawn)
WRAP(posix_spawnp)
WRAP(spawn_shim)
WRAP(uv_spawn)
WRAP(waitpid)

WRAP_BY_HAND(write) {
    int fd = (int)a;
    if (link_loop_role == LOOP_ROLE_LINK && fd == STDERR_FILENO && link_loop_defer_log((const void *)b, (size_t)c))
        return c;
    if (link_loop_role == LOOP_ROLE_WORK && is_file(fd)) return call_released("write", __real_write, ARGUMENTS);
    return __real_write(ARGUMENTS);
}
