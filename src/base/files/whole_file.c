/* SPDX-License-Identifier: Apache-2.0 */
#include "base/files/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/saved_text.h"

static int text_read(int fd, const char *path, char *ret, size_t size, struct err *err) {
    struct stat st;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) return err_set(err, ERR_INVALID, "%.200s is not a file", path);
    ssize_t len = read(fd, ret, size);
    if (len < 0) return err_sys(err, errno, "reading %.200s", path);
    if ((size_t)len == size) return err_set(err, ERR_INVALID, "%.200s is larger than %zu bytes", path, size - 1);
    struct buf text;
    struct err cause = {.text = "out of memory"};
    buf_init(&text, size - 1);
    int rc = len ? buf_append(&text, ret, (size_t)len) : 0;
    if (rc == 0) rc = saved_text_clean(&text, &cause);
    explicit_bzero(ret, (size_t)len);
    if (rc == 0 && text.len) memcpy(ret, text.data, text.len);
    ret[rc ? 0 : text.len] = '\0';
    if (text.data) explicit_bzero(text.data, text.cap); /* it may be a key */
    buf_done(&text);
    return rc ? err_set(err, ERR_INVALID, "%.160s is not a text file: %s", path, cause.text) : 0;
}

int whole_file_read(const char *path, char *ret, size_t size, struct err *err) {
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "%.200s", path);
    int rc = text_read(fd, path, ret, size, err);
    (void)close(fd);
    return rc;
}

static bool text_write(int fd, const char *text) {
    for (size_t left = strlen(text); left > 0;) {
        ssize_t n = write(fd, text, left);
        if (n < 0) return false;
        text += n;
        left -= (size_t)n;
    }
    return fsync(fd) == 0;
}

static int directory_sync(const char *path, struct err *err) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) != 0 ? err_sys(err, errno, "syncing %.200s", path) : 0;
    if (fd >= 0) (void)close(fd);
    return rc;
}

int whole_file_write(const char *path, mode_t mode, const char *text, struct err *err) {
    char next[PATH_MAX];
    if ((size_t)snprintf(next, sizeof next, "%s.next", path) >= sizeof next)
        return err_set(err, ERR_INVALID, "the path %.100s... is too long", path);
    (void)unlink(next);
    int fd = open(next, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0) return err_sys(err, errno, "writing %.200s", path);
    bool good = fchmod(fd, mode) == 0 && text_write(fd, text) && rename(next, path) == 0;
    int sys = errno;
    (void)close(fd);
    if (good) return directory_sync(dirname(next), err);
    (void)unlink(next);
    return err_sys(err, sys, "writing %.200s", path);
}
