/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/output_times.h"

#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define MARK_US 1000 /* for so long a mark also stands for further blocks */

static struct { /* the last mark that this process wrote, to either stream */
    int times_fd;
    uint64_t wall_us;
} last = {.times_fd = -1};

static uint64_t wall_us(void) {
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Both sizes are looked up each time, because the shim or the task may have cut a file. That of the output comes last,
 * so that a mark of another writer, such as a nested container's keeper, is never beyond it. */
static void mark_write(const struct output_log *log, uint64_t now_us) {
    struct stat output, times;
    struct output_mark mark = {0};
    if (fstat(log->times_fd, &times) != 0) return;
    off_t at = times.st_size - times.st_size % (off_t)sizeof mark; /* A full disk may have torn the last one. */
    if ((at > 0 && pread(log->times_fd, &mark, sizeof mark, at - (off_t)sizeof mark) < 0) ||
        fstat(log->fd, &output) != 0)
        return;
    if (mark.offset > (uint64_t)output.st_size) {
        if (ftruncate(log->times_fd, 0) != 0) return; /* The output was emptied, so its marks mean nothing now. */
        at = 0;
    }
    mark = (struct output_mark){(uint64_t)output.st_size, now_us};
    if (pwrite(log->times_fd, &mark, sizeof mark, at) != sizeof mark) return;
    last.times_fd = log->times_fd;
    last.wall_us = now_us;
}

void output_log_mark(const struct output_log *log) {
    if (log->times_fd >= 0) mark_write(log, wall_us());
}

/* A block of the other stream in between also ends a mark, so that the times keep the order of the two streams. */
void output_log_append(const struct output_log *log, const void *data, size_t len) {
    if (log->times_fd >= 0) {
        uint64_t now_us = wall_us();
        if (last.times_fd != log->times_fd || now_us - last.wall_us >= MARK_US) mark_write(log, now_us);
    }
    ssize_t logged = pwritev2(log->fd, &(struct iovec){(void *)data, len}, 1, 0, RWF_APPEND);
    (void)logged;
}
