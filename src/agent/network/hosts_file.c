/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/hosts_file.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"

bool hosts_splice(const struct buf *file, const struct buf *lines, struct buf *ret) {
    const uint8_t *begin = file->len ? memmem(file->data, file->len, HOSTS_BEGIN, strlen(HOSTS_BEGIN)) : NULL;
    if (!begin) return false;
    size_t head = (size_t)(begin - file->data) + strlen(HOSTS_BEGIN);
    const uint8_t *end = memmem(file->data + head, file->len - head, HOSTS_END, strlen(HOSTS_END));
    if (!end) return false;
    (void)buf_append(ret, file->data, head);
    if (lines->len) (void)buf_append(ret, lines->data, lines->len);
    (void)buf_append(ret, end, file->len - (size_t)(end - file->data));
    return true;
}

/* Blank lines cover the rest of a longer file, so that nobody reads half a line before it is cut off. */
static void file_overwrite_with(int dir_fd, const char *path, struct buf *text, size_t old_len) {
    size_t len = text->len;
    while (text->len < old_len && !text->failed)
        (void)buf_append_byte(text, '\n');
    int fd = text->failed ? -1 : openat(dir_fd, path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return;
    if (CRASH_POINT("hosts", pwrite(fd, text->data, text->len, 0)) == (ssize_t)text->len && len < old_len)
        (void)CRASH_POINT("hosts", ftruncate(fd, (off_t)len));
    (void)close(fd);
}

bool hosts_file_update(int dir_fd, const char *path, const struct buf *lines) {
    struct buf old, now;
    buf_init(&old, HOSTS_BYTES_MAX);
    buf_init(&now, HOSTS_BYTES_MAX);
    bool marked = file_load(dir_fd, path, &old, NULL) == 0 && hosts_splice(&old, lines, &now);
    if (marked && !now.failed && (now.len != old.len || memcmp(now.data, old.data, now.len) != 0))
        file_overwrite_with(dir_fd, path, &now, old.len);
    buf_done(&old);
    buf_done(&now);
    return marked;
}
