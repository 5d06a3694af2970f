/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/lease_file.h"

#include <errno.h>
#include <unistd.h>

#include "agent/common/crash_point.h"

int lease_file_write(int fd, uint64_t until_ms) {
    const uint64_t words[] = {until_ms, ~until_ms};
    ssize_t n = CRASH_POINT("lease", pwrite(fd, words, sizeof words, 0));
    return n < 0 ? errno : n == sizeof words ? 0 : ENOSPC;
}

uint64_t lease_file_read(int fd) {
    uint64_t words[2];
    return pread(fd, words, sizeof words, 0) == sizeof words && words[0] == ~words[1] ? words[0] : 0;
}
