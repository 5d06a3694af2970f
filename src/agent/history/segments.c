/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/segments.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/history/rollup.h"

#define HEADS         2
#define ROUNDS        (HISTORY_HOUR_S / HISTORY_INTERVAL_S)
#define DISK_SHARE    50 /* The history may take 2% of its file system, within the next two bounds. */
#define LIMIT_MIN     (UINT64_C(4) << 20)
#define LIMIT_MAX     (UINT64_C(1) << 30)
#define FILE_MAX      (LIMIT_MAX / 4)
#define UNWRITTEN_MAX (8u << 20)
#define LISTED_MAX    1024
#define NAME_BYTES    48

struct segment {
    uint64_t sequence, hour;
    bool is_block;
};

struct history_store {
    int work_fd, dir_fd;                 /* dir_fd is -1 until the directory has been listed */
    struct segment segments[LISTED_MAX]; /* by sequence */
    size_t count;
    struct buf unwritten;
    uint64_t first_s; /* 0: not known */
};

/* Blocks get three quarters of the limit, including one that is being written. Heads get the rest. */
struct budget {
    size_t block, head, round;
};

static struct budget budget_of(const struct disk_room *disk) {
    const uint64_t limit = MIN(MAX(disk->total_bytes / DISK_SHARE, LIMIT_MIN), LIMIT_MAX), head = limit / 4 / HEADS;
    return (struct budget){.block = limit / 4 * 3 / HISTORY_SEGMENTS_MAX, .head = head, .round = head / ROUNDS};
}

/* ---- the list of segments ---- */

static const char *name_of(struct segment segment, char ret[NAME_BYTES]) {
    (void)snprintf(ret, NAME_BYTES, "%010" PRIu64 "-%" PRIu64 ".%s", segment.sequence, segment.hour,
                   segment.is_block ? "block" : "head");
    return ret;
}

static bool name_parse(const char *name, struct segment *ret) {
    char canonical[NAME_BYTES], *end;
    ret->sequence = strtoull(name, &end, 10);
    if (*end != '-') return false;
    ret->hour = strtoull(end + 1, &end, 10);
    ret->is_block = strcmp(end, ".block") == 0;
    return ret->sequence < UINT32_MAX && ret->hour < UINT32_MAX && strcmp(name, name_of(*ret, canonical)) == 0;
}

static int segment_order(const void *a, const void *b) {
    const struct segment *x = a, *y = b;
    if (x->sequence != y->sequence) return x->sequence < y->sequence ? -1 : 1;
    return (int)y->is_block - (int)x->is_block;
}

static int segment_delete(struct history_store *s, size_t index, struct err *err) {
    char name[NAME_BYTES];
    if (unlinkat(s->dir_fd, name_of(s->segments[index], name), 0) != 0 && errno != ENOENT)
        return err_sys(err, errno, "deleting %s", name);
    s->count--;
    memmove(&s->segments[index], &s->segments[index + 1], (s->count - index) * sizeof *s->segments);
    s->first_s = 0;
    return 0;
}

static int directory_load(struct history_store *s, struct err *err) {
    if (s->dir_fd >= 0) return 0;
    const int fd = openat(s->work_fd, HISTORY_DIRECTORY, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (dir) s->dir_fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    const int rc = s->dir_fd < 0 ? err_sys(err, errno, "opening the directory " HISTORY_DIRECTORY) : 0;
    s->count = 0;
    for (const struct dirent *e; dir && rc == 0 && s->count < LISTED_MAX && (e = readdir(dir));)
        if (name_parse(e->d_name, &s->segments[s->count])) s->count++;
    if (dir)
        (void)closedir(dir);
    else if (fd >= 0)
        (void)close(fd);
    qsort(s->segments, s->count, sizeof *s->segments, segment_order);
    /* A crash during a compaction can leave a head beside its block. */
    for (size_t i = s->count; i > 1; i--)
        if (s->segments[i - 1].sequence == s->segments[i - 2].sequence) (void)segment_delete(s, i - 1, NULL);
    return rc;
}

/* Lists the directory again at its next use, because somebody may have deleted files or the directory itself. */
static void directory_forget(struct history_store *s) {
    if (s->dir_fd >= 0) (void)close(s->dir_fd);
    s->dir_fd = -1;
    s->count = 0;
    s->first_s = 0;
}

/* ---- writing ---- */

static int head_compact(struct history_store *s, struct segment *segment, size_t budget, struct err *err) {
    const struct rollup_plan plan = {.since_s = segment->hour * HISTORY_HOUR_S,
                                     .until_s = (segment->hour + 1) * HISTORY_HOUR_S,
                                     .widths_s = {60, 300, HISTORY_HOUR_S},
                                     .budget = budget};
    const struct segment compacted = {segment->sequence, segment->hour, true};
    char head_name[NAME_BYTES], block_name[NAME_BYTES];
    struct buf head, block;
    buf_init(&head, FILE_MAX);
    buf_init(&block, FILE_MAX);
    /* An unreadable head becomes an empty block. Otherwise it would keep every later hour from being stored. */
    int rc = file_load(s->dir_fd, name_of(*segment, head_name), &head, err);
    if (rc == 0) (void)history_rollup(&head, &plan, &block);
    if (rc == ERR_NOMEM || block.failed)
        rc = err_set(err, ERR_NOMEM, "out of memory for compacting %s", head_name);
    else
        rc = file_replace(s->dir_fd, name_of(compacted, block_name), block.data, block.len, true, err);
    if (rc == 0) {
        (void)unlinkat(s->dir_fd, head_name, 0);
        *segment = compacted;
    }
    buf_done(&head);
    buf_done(&block);
    return rc;
}

static int head_begin(struct history_store *s, uint64_t hour, const struct budget *budget, struct err *err) {
    while (s->count >= HISTORY_SEGMENTS_MAX)
        if (segment_delete(s, 0, err)) return err->code;
    for (size_t i = 0; i + HEADS <= s->count; i++)
        if (!s->segments[i].is_block && head_compact(s, &s->segments[i], budget->block, err)) return err->code;
    const uint64_t sequence = s->count ? s->segments[s->count - 1].sequence + 1 : 1;
    s->segments[s->count++] = (struct segment){.sequence = sequence, .hour = hour};
    return 0;
}

/* A head can be full before its hour is over if the clock was set back. */
static bool head_accepts(const struct history_store *s, uint64_t hour, size_t len, const struct budget *budget) {
    char name[NAME_BYTES];
    struct stat st;
    const struct segment *last = s->count ? &s->segments[s->count - 1] : NULL;
    if (!last || last->is_block || last->hour != hour) return false;
    if (fstatat(s->dir_fd, name_of(*last, name), &st, AT_SYMLINK_NOFOLLOW) != 0) return true;
    return (size_t)st.st_size + len <= budget->head;
}

/* A failed write is undone, because its records would count twice after the retry. */
static int head_append(const struct history_store *s, const uint8_t *data, size_t len, struct err *err) {
    char name[NAME_BYTES];
    (void)name_of(s->segments[s->count - 1], name);
    const int fd = openat(s->dir_fd, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "opening %s", name);
    const off_t size = lseek(fd, 0, SEEK_END);
    errno = ENOSPC; /* the cause of a short write */
    const bool is_written = size >= 0 && pwrite(fd, data, len, size) == (ssize_t)len && fdatasync(fd) == 0;
    int rc = is_written ? 0 : err_sys(err, errno, "writing %s", name);
    if (rc && size >= 0 && ftruncate(fd, size) != 0) rc = err_sys(err, errno, "truncating %s", name);
    if (rc == 0 && size == 0) (void)fsync(s->dir_fd);
    (void)close(fd);
    return rc;
}

/* Returns the length of the first records that belong to one hour. */
static size_t hour_length(const struct buf *records, uint64_t *ret_hour) {
    struct history_record record;
    struct history_sample sample;
    size_t len = 0;
    for (size_t offset = 0; history_record_next(records->data, records->len, &offset, &record); len = offset) {
        if (!history_sample_next(&record, &sample)) continue;
        if (len > 0 && sample.start_s / HISTORY_HOUR_S != *ret_hour) return len;
        *ret_hour = sample.start_s / HISTORY_HOUR_S;
    }
    return records->len;
}

/* The history never takes the space that the agent reserves for its tasks, and asks for no evictions. */
static int unwritten_flush(struct history_store *s, const struct disk_room *disk, struct err *err) {
    const struct budget budget = budget_of(disk);
    if (disk->bytes < disk->reserve + s->unwritten.len + budget.block) return err_set(err, ERR_IO, DISK_NEARLY_FULL);
    if (s->dir_fd < 0) (void)mkdirat(s->work_fd, HISTORY_DIRECTORY, 0700);
    int rc = directory_load(s, err);
    while (rc == 0 && s->unwritten.len > 0) {
        uint64_t hour = 0;
        const size_t len = hour_length(&s->unwritten, &hour);
        if (!head_accepts(s, hour, len, &budget)) rc = head_begin(s, hour, &budget, err);
        if (rc == 0) rc = head_append(s, s->unwritten.data, len, err);
        if (rc == 0) buf_consume(&s->unwritten, len);
    }
    if (rc) directory_forget(s);
    return rc;
}

int history_store_add(struct history_store *store, uint64_t start_s, const struct buf *records,
                      const struct disk_room *disk, size_t *ret_omitted, struct err *err) {
    const struct rollup_plan plan = {.since_s = start_s,
                                     .until_s = start_s + HISTORY_INTERVAL_S,
                                     .widths_s = {HISTORY_INTERVAL_S},
                                     .budget = budget_of(disk).round};
    if (store->unwritten.len + plan.budget > UNWRITTEN_MAX) buf_consume(&store->unwritten, store->unwritten.len / 8);
    *ret_omitted = history_rollup(records, &plan, &store->unwritten);
    if (!store->unwritten.failed) return unwritten_flush(store, disk, err);
    buf_clear(&store->unwritten);
    return err_set(err, ERR_NOMEM, "out of memory");
}

/* ---- reading ---- */

static void records_visit(const struct buf *records, void (*visit)(void *ctx, struct history_record *record),
                          void *ctx) {
    struct history_record record;
    for (size_t offset = 0; history_record_next(records->data, records->len, &offset, &record);)
        visit(ctx, &record);
}

void history_store_read(struct history_store *store, uint64_t since_s, uint64_t until_s,
                        void (*visit)(void *ctx, struct history_record *record), void *ctx) {
    char name[NAME_BYTES];
    struct buf file;
    buf_init(&file, FILE_MAX);
    (void)directory_load(store, NULL);
    for (size_t i = 0; i < store->count; i++) {
        const struct segment segment = store->segments[i];
        if (segment.hour * HISTORY_HOUR_S >= until_s || (segment.hour + 1) * HISTORY_HOUR_S <= since_s) continue;
        if (file_load(store->dir_fd, name_of(segment, name), &file, NULL) == 0) records_visit(&file, visit, ctx);
    }
    buf_done(&file);
    records_visit(&store->unwritten, visit, ctx);
}

static uint64_t first_time_of(const struct buf *records) {
    struct history_record record;
    struct history_sample sample;
    size_t offset = 0;
    if (!history_record_next(records->data, records->len, &offset, &record)) return 0;
    return history_sample_next(&record, &sample) ? sample.start_s : 0;
}

uint64_t history_store_first_s(struct history_store *store) {
    char name[NAME_BYTES];
    struct buf file;
    buf_init(&file, FILE_MAX);
    (void)directory_load(store, NULL);
    for (size_t i = 0; i < store->count && !store->first_s; i++)
        if (file_load(store->dir_fd, name_of(store->segments[i], name), &file, NULL) == 0)
            store->first_s = first_time_of(&file);
    buf_done(&file);
    return store->first_s ? store->first_s : first_time_of(&store->unwritten);
}

struct history_store *history_store_new(int work_fd) {
    struct history_store *store = calloc(1, sizeof *store);
    if (!store) return NULL;
    store->work_fd = work_fd;
    store->dir_fd = -1;
    buf_init(&store->unwritten, 2 * (size_t)UNWRITTEN_MAX);
    return store;
}

void history_store_free(struct history_store *store) {
    if (!store) return;
    directory_forget(store);
    buf_done(&store->unwritten);
    free(store);
}
