/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/output_trim.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_MIN   4096
#define SPARE_BYTES 32768 /* over the bound before anything is freed: the list of a file's extents takes blocks too */

static const char *const names[OUTPUT_FILES] = {"stdout", "stderr"};

static int file_open(int directory, const char *name, mode_t mode) {
    return openat(directory, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC, mode);
}

void output_trim_open(struct output_trim *t, const char *sandbox, uint64_t keep, uint64_t now_ms) {
    int directory = open(sandbox, O_PATH | O_DIRECTORY | O_CLOEXEC);
    *t = (struct output_trim){
        .keep = keep, .looked_ms = now_ms, .next_ms = now_ms + OUTPUT_PAUSE_MIN_MS, .pause_ms = OUTPUT_PAUSE_MIN_MS};
    for (int i = 0; i < OUTPUT_FILES; i++)
        t->files[i].log = (struct output_log){keep ? file_open(directory, names[i], 0644) : -1, -1};
    if (directory >= 0) (void)close(directory);
}

/* The first mark is for what the preparer writes, which does not come through the pipes. */
void output_trim_times_open(struct output_trim *t) {
    char name[32];
    for (int i = 0; i < OUTPUT_FILES; i++) {
        (void)snprintf(name, sizeof name, "%s" OUTPUT_TIMES_SUFFIX, names[i]);
        t->files[i].log.times_fd = file_open(AT_FDCWD, name, 0600);
        output_log_mark(&t->files[i].log);
    }
}

static void times_forget(const struct output_file *f) {
    int failed = f->log.times_fd < 0 ? 0 : ftruncate(f->log.times_fd, 0);
    (void)failed;
}

int output_trim_wait_ms(const struct output_trim *t, uint64_t now_ms) {
    if (t->keep == 0) return -1;
    return t->next_ms > now_ms ? (int)(t->next_ms - now_ms) : 0;
}

/* Copies the newest half to the beginning and cuts the file. The task may write meanwhile: what it appends is copied
 * too, but for the instant between the last read and the cut. */
static void newest_copy(struct output_file *f, uint64_t size, uint64_t keep) {
    static char block[32768];
    uint64_t from = size - keep / 2, end = size + keep; /* a task that writes faster than this copies loses more */
    int head = snprintf(block, sizeof block, "[conclave: %llu bytes of older output were removed here]\n",
                        (unsigned long long)from);
    if (pwrite(f->log.fd, block, (size_t)head, 0) != head) return;
    uint64_t to = (uint64_t)head;
    ssize_t n;
    while (from < end && (n = pread(f->log.fd, block, sizeof block, (off_t)from)) > 0) {
        if (pwrite(f->log.fd, block, (size_t)n, (off_t)to) != n) break;
        from += (uint64_t)n;
        to += (uint64_t)n;
    }
    if (ftruncate(f->log.fd, (off_t)to) == 0) f->size = to;
    times_forget(f); /* The bytes have moved. */
}

/* The hole always starts at offset 0, because the task may have truncated and rewritten the file meanwhile. */
static void hole_punch(struct output_trim *t, int fd, const struct stat *st) {
    uint64_t size = (uint64_t)st->st_size, block = st->st_blksize > BLOCK_MIN ? (uint64_t)st->st_blksize : BLOCK_MIN;
    uint64_t cut = (size - t->keep) / block * block; /* whole blocks, so that the first data is where the hole ends */
    bool is_over = (uint64_t)st->st_blocks * 512 > t->keep + block + SPARE_BYTES;
    if (!t->no_holes && is_over && cut > 0 &&
        fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, (off_t)cut) != 0)
        t->no_holes = errno == EOPNOTSUPP || errno == ENOSYS;
}

static void file_trim(struct output_trim *t, struct output_file *f, const struct stat *st) {
    struct stat times;
    if ((uint64_t)st->st_size > t->keep) {
        hole_punch(t, f->log.fd, st);
        if (t->no_holes) newest_copy(f, (uint64_t)st->st_size, t->keep);
    }
    if (f->log.times_fd >= 0 && fstat(f->log.times_fd, &times) == 0 && (uint64_t)times.st_size > t->keep) {
        hole_punch(t, f->log.times_fd, &times);
        if (t->no_holes) times_forget(f);
    }
}

void output_trim_look(struct output_trim *t, uint64_t now_ms) {
    struct stat st;
    uint64_t grown = 0;
    if (t->keep == 0 || now_ms < t->next_ms) return;
    for (int i = 0; i < OUTPUT_FILES; i++) {
        struct output_file *f = &t->files[i];
        if (f->log.fd < 0 || fstat(f->log.fd, &st) != 0) continue;
        uint64_t before = f->size;
        f->size = (uint64_t)st.st_size;
        if (f->size > before && f->size - before > grown) grown = f->size - before;
        file_trim(t, f, &st);
    }
    if (now_ms == UINT64_MAX) return;
    /* Fast: at this speed it would write half of what it may keep before the longest pause is over. */
    uint64_t passed = now_ms > t->looked_ms ? now_ms - t->looked_ms : 1;
    bool fast = grown * OUTPUT_PAUSE_MAX_MS / passed > t->keep / 2;
    unsigned longer = t->pause_ms * 2 < OUTPUT_PAUSE_MAX_MS ? t->pause_ms * 2 : OUTPUT_PAUSE_MAX_MS;
    t->pause_ms = fast ? OUTPUT_PAUSE_MIN_MS : longer;
    t->looked_ms = now_ms;
    t->next_ms = now_ms + t->pause_ms;
}

uint64_t output_gone(int fd) {
    struct stat st;
    if (fstat(fd, &st) != 0 || st.st_size == 0) return 0;
    off_t data = lseek(fd, 0, SEEK_DATA);
    if (data >= 0) return (uint64_t)data;
    return errno == ENXIO ? (uint64_t)st.st_size : 0; /* only a hole, or a file system without SEEK_DATA */
}
