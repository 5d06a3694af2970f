/* SPDX-License-Identifier: Apache-2.0 */
#include "base/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

size_t text_file_read(int dir_fd, const char *path, char *ret, size_t size) {
    size_t len = 0;
    ssize_t n;
    int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
    while (fd >= 0 && len < size - 1 && (n = read(fd, ret + len, size - 1 - len)) > 0)
        len += (size_t)n;
    if (fd >= 0) (void)close(fd);
    ret[len] = '\0';
    return len;
}

int text_file_write(const char *path, const char *text) {
    return text_file_write_at(AT_FDCWD, path, text);
}

int text_file_write_at(int dir_fd, const char *path, const char *text) {
    int fd = openat(dir_fd, path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return -1;
    ssize_t n = write(fd, text, strlen(text));
    int sys = errno;
    (void)close(fd);
    errno = sys;
    return n < 0 ? -1 : 0;
}
