/* SPDX-License-Identifier: Apache-2.0
 * What the shim uses of glibc and musl 1.2.3 lacks. The build puts this before each source of the shim's program. The
 * functions have names of their own, because later versions of musl declare some of them. */
#ifndef CONCLAVE_AGENT_SHIM_MUSL_GAPS_H
#define CONCLAVE_AGENT_SHIM_MUSL_GAPS_H

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef __GLIBC__

#ifndef RENAME_NOREPLACE
#define RENAME_NOREPLACE 1
#endif
#ifndef RWF_APPEND
#define RWF_APPEND 0x10
#endif

#define TEMP_FAILURE_RETRY(call)                                                                                       \
    __extension__({                                                                                                    \
        long retried;                                                                                                  \
        while ((retried = (call)) == -1 && errno == EINTR) {                                                           \
        }                                                                                                              \
        retried;                                                                                                       \
    })

static inline int gap_close_range(unsigned first, unsigned last, int flags) {
    return (int)syscall(SYS_close_range, first, last, flags);
}

static inline int gap_renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags) {
    return (int)syscall(SYS_renameat2, from_fd, from, to_fd, to, flags);
}

/* With 64 bits the kernel takes the whole offset from the first of its two words. */
static inline ssize_t gap_pwritev2(int fd, const struct iovec *parts, int n, off_t offset, int flags) {
    return syscall(SYS_pwritev2, fd, parts, n, offset, 0L, flags);
}

/* That of GNU, which does not write to the path. */
static inline const char *gap_basename(const char *path) {
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

#define close_range gap_close_range
#define renameat2   gap_renameat2
#define pwritev2    gap_pwritev2
#define basename    gap_basename

#endif

#endif
