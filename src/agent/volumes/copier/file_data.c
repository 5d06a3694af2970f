/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/file_data.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include "agent/volumes/copier/wide_hash.h"

#define BLOCK_BYTES  8192               /* part of the manifest format */
#define PIECE_BYTES  (16 * BLOCK_BYTES) /* one read; it stays in the CPU cache until it has been hashed */
#define RANGE_BLOCKS 256                /* the unit of work of a thread */
#define RANGE_BYTES  ((off_t)RANGE_BLOCKS * BLOCK_BYTES)
#define THREADS_MAX  4

struct scan {
    int from_fd, to_fd, table_fd;
    off_t size;
    bool sparse; /* holes are skipped, and zeros are not written */
    pthread_mutex_t lock;
    off_t next; /* the lock protects this member and the following ones */
    struct hash128 content;
    int sys;
};

struct range {
    struct hash128 table[RANGE_BLOCKS]; /* zero: the block was never written */
    bool table_changed;
    struct hash128 content;
    _Alignas(64) uint8_t piece[PIECE_BYTES];
};

static size_t at_most(off_t len, size_t max) {
    return (uint64_t)len < max ? (size_t)len : max;
}

static off_t table_bytes(off_t data_bytes) {
    return (data_bytes / BLOCK_BYTES + (data_bytes % BLOCK_BYTES != 0)) * (off_t)sizeof(struct hash128);
}

static int read_padded(int fd, void *buffer, size_t len, off_t offset) {
    size_t done = 0;
    while (fd >= 0 && done < len) {
        ssize_t n = pread(fd, (char *)buffer + done, len - done, offset + (off_t)done);
        if (n < 0) return errno;
        if (n == 0) break;
        done += (size_t)n;
    }
    memset((char *)buffer + done, 0, len - done);
    return 0;
}

static int write_all(int fd, const void *buffer, size_t len, off_t offset) {
    for (size_t done = 0; fd >= 0 && done < len;) {
        ssize_t n = pwrite(fd, (const char *)buffer + done, len - done, offset + (off_t)done);
        if (n < 0) return errno;
        done += (size_t)n;
    }
    return 0;
}

/* Adds the block to the hashes, and returns whether it must be written. */
static bool block_take(const struct scan *s, struct range *r, const uint8_t *block, size_t len, off_t offset) {
    static const uint8_t zeros[BLOCK_BYTES];
    struct hash128 *known = &r->table[offset / BLOCK_BYTES % RANGE_BLOCKS];
    struct hash128 hash = {.lo = len}; /* stands for zeros that were written */
    if (memcmp(block, zeros, len) != 0) {
        hash = wide_hash(block, len);
        const uint64_t placed[] = {htole64(hash.lo), htole64(hash.hi), htole64((uint64_t)offset)};
        r->content = hash128_add(r->content, hash128_of(placed, sizeof placed));
    } else if (s->sparse && !known->lo && !known->hi) {
        return false;
    }
    if (hash128_equal(hash, *known)) return false;
    *known = hash;
    r->table_changed = true;
    return true;
}

static int piece_scan(const struct scan *s, struct range *r, off_t offset, size_t len) {
    int sys = read_padded(s->from_fd, r->piece, len, offset);
    size_t run = 0; /* the start of the changed blocks that have not been written yet */
    for (size_t at = 0; !sys && at < len; at += BLOCK_BYTES) {
        size_t block_len = at_most((off_t)(len - at), BLOCK_BYTES);
        if (block_take(s, r, r->piece + at, block_len, offset + (off_t)at)) continue;
        sys = write_all(s->to_fd, r->piece + run, at - run, offset + (off_t)run);
        run = at + block_len;
    }
    return sys ? sys : write_all(s->to_fd, r->piece + run, len - run, offset + (off_t)run);
}

static int range_scan(const struct scan *s, struct range *r, off_t offset) {
    size_t len = at_most(s->size - offset, RANGE_BYTES), table_len = (size_t)table_bytes((off_t)len);
    int sys = read_padded(s->table_fd, r->table, table_len, table_bytes(offset));
    r->table_changed = false;
    for (size_t at = 0; !sys && at < len; at += PIECE_BYTES)
        sys = piece_scan(s, r, offset + (off_t)at, at_most((off_t)(len - at), PIECE_BYTES));
    return sys || !r->table_changed ? sys : write_all(s->table_fd, r->table, table_len, table_bytes(offset));
}

static off_t data_find(const struct scan *s, int fd) {
    off_t found = lseek(fd, s->next, SEEK_DATA);
    if (found >= 0) return found;
    return errno == ENXIO ? s->size : s->next;
}

/* Returns the next range in which the source or the copy has data, or -1. The caller holds the lock. */
static off_t range_claim(struct scan *s) {
    off_t start = s->sparse ? data_find(s, s->from_fd) : s->next;
    if (start > s->next && s->table_fd >= 0) {
        off_t stale = data_find(s, s->to_fd);
        if (stale < start) start = stale;
    }
    if (s->sys || start >= s->size) return -1;
    start -= start % RANGE_BYTES;
    s->next = start + (off_t)at_most(s->size - start, RANGE_BYTES);
    return start;
}

static void *worker_run(void *ctx) {
    struct scan *s = ctx;
    struct range r;
    r.content = (struct hash128){0};
    (void)pthread_mutex_lock(&s->lock);
    for (off_t offset; (offset = range_claim(s)) >= 0;) {
        (void)pthread_mutex_unlock(&s->lock);
        int sys = range_scan(s, &r, offset);
        (void)pthread_mutex_lock(&s->lock);
        if (sys) s->sys = sys;
    }
    s->content = hash128_add(s->content, r.content);
    (void)pthread_mutex_unlock(&s->lock);
    return NULL;
}

static size_t threads_for(off_t size) {
    cpu_set_t allowed;
    if (size <= 2 * RANGE_BYTES || sched_getaffinity(0, sizeof allowed, &allowed) != 0) return 1;
    return at_most(CPU_COUNT(&allowed), THREADS_MAX);
}

static int file_scan(const struct open_file *from, int to_fd, int table_fd, struct hash128 *ret) {
    pthread_t threads[THREADS_MAX];
    struct scan s = {from->fd, to_fd, table_fd, from->st.st_size, .lock = PTHREAD_MUTEX_INITIALIZER};
    size_t started = 0, wanted = threads_for(s.size) - 1;
    /* This also waits for a buffered write that is in progress, because it takes the inode's lock. */
    s.sparse = s.size > 0 && lseek(from->fd, 0, SEEK_HOLE) < s.size;
    if (to_fd >= 0 && (s.sparse || table_fd >= 0) && ftruncate(to_fd, s.size) != 0) return errno;
    if (table_fd >= 0 && ftruncate(table_fd, table_bytes(s.size)) != 0) return errno;
    while (started < wanted && pthread_create(&threads[started], NULL, worker_run, &s) == 0)
        started++;
    (void)worker_run(&s);
    while (started)
        (void)pthread_join(threads[--started], NULL);
    *ret = s.content;
    return s.sys;
}

int file_data_hash(const struct open_file *file, struct hash128 *ret) {
    return file_scan(file, -1, -1, ret);
}

int file_data_copy(const struct open_file *from, int to_fd, int table_fd, struct hash128 *ret) {
    return file_scan(from, to_fd, table_fd, ret);
}
