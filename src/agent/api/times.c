/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/times.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/shim/output_trim.h"

#define LINE_BYTES 65536 /* in which the end of a line is looked for; a longer line is cut */
#define MARK_BYTES sizeof(struct output_mark)

struct marks {
    int fd;
    uint64_t first, end; /* those that the file has */
};

enum key { BY_OFFSET, BY_TIME };

static uint64_t size_of(int fd) {
    struct stat st;
    return fd >= 0 && fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* A mark that was freed meanwhile is all zero, and so still in order. */
static struct output_mark mark_at(const struct marks *m, uint64_t i) {
    struct output_mark mark;
    return pread(m->fd, &mark, MARK_BYTES, (off_t)(i * MARK_BYTES)) == MARK_BYTES ? mark : (struct output_mark){0};
}

/* Returns the first mark whose key is at least `least`, or the end. */
static uint64_t mark_find(const struct marks *m, enum key key, uint64_t least) {
    uint64_t low = m->first, high = m->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        const struct output_mark mark = mark_at(m, middle);
        if ((key == BY_OFFSET ? mark.offset : mark.wall_us / 1000) < least)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns where the first line begins that arrived at or after a time. */
static uint64_t line_find(int fd, uint64_t size, const struct marks *m, uint64_t wall_ms) {
    char block[LINE_BYTES];
    uint64_t i = mark_find(m, BY_TIME, wall_ms), offset = i < m->end ? mark_at(m, i).offset : size;
    if (offset >= size) return size;
    ssize_t n = offset ? pread(fd, block, sizeof block, (off_t)offset - 1) : 0;
    if (n <= 0) return offset;
    const char *newline = memchr(block, '\n', (size_t)n);
    uint64_t found = newline ? offset + (uint64_t)(newline - block) : n < LINE_BYTES ? size : offset;
    return found < size ? found : size;
}

/* Writes the marks from the one that covers `offset` on. */
static void marks_write(struct json_writer *w, const struct marks *m, uint64_t offset, uint64_t size) {
    struct output_mark marks[OUTPUT_MARKS_MAX + 1];
    uint64_t behind = mark_find(m, BY_OFFSET, offset + 1), first = behind > m->first ? behind - 1 : behind;
    ssize_t got = first < m->end && offset < size ? pread(m->fd, marks, sizeof marks, (off_t)(first * MARK_BYTES)) : 0;
    size_t count = got > 0 ? (size_t)got / MARK_BYTES : 0;
    uint64_t next = count > OUTPUT_MARKS_MAX ? marks[--count].offset : size;
    member_array(w, "offsets");
    for (size_t i = 0; i < count; i++)
        json_u64(w, marks[i].offset);
    json_end_array(w);
    member_array(w, "wall_us");
    for (size_t i = 0; i < count; i++)
        json_u64(w, marks[i].wall_us);
    json_end_array(w);
    member_u64(w, "next", next > offset && next < size ? next : size);
}

/* The size of the output is taken first, so each byte below it has its mark already. */
void output_times_write(struct json_writer *w, const struct output_log *log, const struct times_question *q) {
    uint64_t size = size_of(log->fd), gone = size ? output_gone(log->fd) : 0;
    struct marks m = {.fd = log->times_fd, .end = size_of(log->times_fd) / MARK_BYTES};
    if (m.end) m.first = output_gone(m.fd) / MARK_BYTES;
    uint64_t begin = q->since_wall_ms ? line_find(log->fd, size, &m, q->since_wall_ms) : 0;
    uint64_t end = q->until_wall_ms < UINT64_MAX ? line_find(log->fd, size, &m, q->until_wall_ms + 1) : size;
    uint64_t offset = q->offset > begin ? q->offset : begin;
    json_begin_object(w);
    member_bool(w, "exists", log->fd >= 0);
    member_u64(w, "size", size);
    member_u64(w, "gone", gone);
    member_u64(w, "begin", begin);
    member_u64(w, "end", end);
    member_bool(w, "timed", m.first < m.end);
    marks_write(w, &m, offset < gone ? gone : offset < size ? offset : size, size);
    json_end_object(w);
}
