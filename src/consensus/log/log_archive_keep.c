/* SPDX-License-Identifier: Apache-2.0
 * What the archive keeps. Files go oldest first, from one snapshot to the next, because entries without a snapshot
 * before them cannot be replayed. A file gets its name only when it is durable, so a crash leaves whole files. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "consensus/log/archive.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/log_archive.h"

#define TEMPORARY   DISK_TEMP_PREFIX "entries"
#define REPLACEMENT DISK_TEMP_PREFIX "replacement"
#define WRITE_BYTES (256u << 10) /* at a time, so that a write of the log never waits behind a whole chunk */
#define SIZE_PARTS  4            /* a snapshot is kept for each such part of the size: 1 GiB by default */
#define TIME_PARTS  7            /* and of the time: a day by default */

/* ---- decisions ---- */

static uint64_t age_of(const struct archived_file *file, uint64_t wall_ms) {
    return wall_ms > file->wall_ms ? wall_ms - file->wall_ms : 0;
}

/* Walks back from the snapshot to the state before it: an older snapshot, or the empty state before entry 1. */
bool log_archive_snapshot_due(const struct archived_files *files, uint64_t index,
                              const struct log_archive_bounds *bounds, uint64_t wall_ms) {
    uint64_t needed = index, bytes = 0;
    for (size_t i = files->count; i-- > 0;) {
        const struct archived_file *file = &files->items[i];
        if (file->last < needed) return true; /* there is a gap */
        if (file->snapshot && file->last >= index) return false;
        if (!file->snapshot && file->first <= needed) {
            bytes += file->bytes;
            needed = file->first - 1;
        }
        if (file->snapshot || needed == 0)
            return bytes >= bounds->bytes / SIZE_PARTS || files->count - i >= LOG_ARCHIVE_FILES_MAX / SIZE_PARTS ||
                   age_of(file, wall_ms) >= bounds->keep_ms / TIME_PARTS;
    }
    return true;
}

size_t log_archive_surplus(const struct archived_files *files, const struct log_archive_bounds *bounds,
                           uint64_t free_bytes, uint64_t wall_ms) {
    uint64_t bytes = 0;
    size_t snapshots = 0,
           expired = 0; /* the newest snapshot that is too old stays: later moments are replayed from it */
    for (size_t i = 0; i < files->count; i++) {
        const struct archived_file *file = &files->items[i];
        bytes += file->bytes;
        snapshots += file->snapshot;
        if (file->snapshot && age_of(file, wall_ms) >= bounds->keep_ms) expired = i;
    }
    for (size_t i = 0; i < files->count; i++) {
        const struct archived_file *file = &files->items[i];
        bool fits = bytes <= bounds->bytes && free_bytes >= bounds->reserve_bytes &&
                    snapshots <= LOG_ARCHIVE_SNAPSHOTS_MAX && files->count - i < LOG_ARCHIVE_FILES_MAX;
        if (fits && i >= expired && (i == 0 || file->snapshot)) return i;
        bytes -= file->bytes;
        snapshots -= file->snapshot;
        if (!file->shared) free_bytes += file->bytes;
    }
    return files->count;
}

/* ---- files ---- */

static int file_delete(const char *data_dir, const char *name, struct err *err) {
    char path[PATH_MAX];
    return unlink(log_archive_path(data_dir, name, path)) == 0 || errno == ENOENT
               ? 0
               : err_sys(err, errno, "remove %.150s", path);
}

uint64_t log_archive_open(const char *data_dir, uint64_t log_last) {
    struct archived_files files = {0};
    struct err ignored; /* the next log_archive_keep meets the same fault, and reports it */
    uint64_t last = 0;
    (void)file_delete(data_dir, TEMPORARY, &ignored);
    (void)log_archive_list(data_dir, &files, &ignored);
    for (size_t i = 0; i < files.count; i++) {
        const struct archived_file *file = &files.items[i];
        if (file->last > log_last)
            (void)file_delete(data_dir, file->name, &ignored);
        else if (!file->snapshot)
            last = file->last;
    }
    free(files.items);
    return last;
}

static int directory_make(const char *data_dir, struct err *err) {
    char path[PATH_MAX];
    return mkdir(log_archive_path(data_dir, "", path), 0700) == 0 || errno == EEXIST
               ? 0
               : err_sys(err, errno, "make %.150s", path);
}

/* Writes past the page cache where the file system allows it: nobody reads these bytes soon. */
static bool bytes_write(int fd, const uint8_t *data, size_t size) {
    bool direct = fcntl(fd, F_SETFL, O_DIRECT) == 0;
    for (size_t at = 0; at < size;) {
        ssize_t n = write(fd, data + at, size - at < WRITE_BYTES ? size - at : WRITE_BYTES);
        if (n > 0)
            at += (size_t)n;
        else if (n < 0 && errno == EINVAL && direct && fcntl(fd, F_SETFL, 0) == 0)
            direct = false;
        else if (n == 0 || errno != EINTR)
            return false;
    }
    return fdatasync(fd) == 0;
}

static int chunk_write(const char *data_dir, const struct log_chunk *chunk, size_t size, struct err *err) {
    char name[DISK_NAME_MAX], temporary[PATH_MAX], path[PATH_MAX];
    int rc = directory_make(data_dir, err);
    if (rc) return rc;
    log_chunk_name(chunk->first, chunk->last, name);
    int fd = open(log_archive_path(data_dir, TEMPORARY, temporary), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "create %.150s", temporary);
    if (!bytes_write(fd, chunk->data, size) || rename(temporary, log_archive_path(data_dir, name, path)) != 0) {
        rc = err_sys(err, errno, "write %.150s", temporary);
        (void)unlink(temporary);
    }
    (void)close(fd);
    return rc;
}

/* The retention goes by the modification time. `rc` is the result of writing the replacement. */
static int replacement_commit(const char *data_dir, const struct archived_file *file, int rc, struct err *err) {
    const struct timespec time = {(time_t)(file->wall_ms / 1000), (long)(file->wall_ms % 1000) * 1000000};
    char temporary[PATH_MAX], path[PATH_MAX];
    (void)log_archive_path(data_dir, REPLACEMENT, temporary);
    if (rc == 0 && (utimensat(AT_FDCWD, temporary, (struct timespec[]){time, time}, 0) != 0 ||
                    rename(temporary, log_archive_path(data_dir, file->name, path)) != 0))
        rc = err_sys(err, errno, "replace %.150s", file->name);
    if (rc) (void)unlink(temporary);
    return rc;
}

int log_archive_replace_chunk(const char *data_dir, const uint8_t cluster_id[16], const struct archived_file *file,
                              struct log_chunk *chunk, struct err *err) {
    char path[PATH_MAX];
    const size_t size = log_chunk_seal(chunk, cluster_id);
    int fd = open(log_archive_path(data_dir, REPLACEMENT, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "create %.150s", path);
    int rc = bytes_write(fd, chunk->data, size) ? 0 : err_sys(err, errno, "write %.150s", path);
    (void)close(fd);
    return replacement_commit(data_dir, file, rc, err);
}

int log_archive_replace_snapshot(const char *data_dir, const uint8_t cluster_id[16], const struct archived_file *file,
                                 const struct archive *snapshot, struct err *err) {
    char path[PATH_MAX];
    uint64_t bytes;
    int rc = file_delete(data_dir, REPLACEMENT, err);
    if (rc == 0)
        rc = archive_file_write(log_archive_path(data_dir, REPLACEMENT, path), cluster_id, snapshot, &bytes, err);
    return replacement_commit(data_dir, file, rc, err);
}

/* Keeps the newest snapshot as a hard link, which copies no data. The store deletes its own link as usual. */
static int snapshot_keep(const char *data_dir, struct disk *disk, struct archived_files *files,
                         const struct log_archive_bounds *bounds, uint64_t wall_ms, struct err *err) {
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    char from[PATH_MAX + DISK_NAME_MAX], to[PATH_MAX];
    size_t n = 0;
    int rc = archive_list(disk, rows, &n, err);
    if (rc || n == 0 || !log_archive_snapshot_due(files, rows[0].index, bounds, wall_ms)) return rc;
    (void)snprintf(from, sizeof from, "%s/%s", data_dir, rows[0].name);
    rc = directory_make(data_dir, err);
    if (rc == 0 && link(from, log_archive_path(data_dir, rows[0].name, to)) != 0 && errno != ENOENT && errno != EEXIST)
        rc = err_sys(err, errno, "link %.150s", to);
    return rc ? rc : log_archive_list(data_dir, files, err);
}

/* Makes room for `size` more bytes. ERR_LIMIT: even an empty archive has none. */
static int trim(const char *data_dir, const struct archived_files *files, struct log_archive_bounds bounds, size_t size,
                uint64_t free_bytes, uint64_t wall_ms, uint64_t *ret_bytes, struct err *err) {
    bounds.bytes = bounds.bytes > size ? bounds.bytes - size : 0;
    bounds.reserve_bytes += size;
    size_t surplus = log_archive_surplus(files, &bounds, free_bytes, wall_ms);
    int rc = 0;
    *ret_bytes = 0;
    for (size_t i = 0; i < files->count; i++) {
        const struct archived_file *file = &files->items[i];
        if (i < surplus && rc == 0) rc = file_delete(data_dir, file->name, err);
        if (i >= surplus || rc)
            *ret_bytes += file->bytes;
        else if (!file->shared)
            free_bytes += file->bytes;
    }
    if (rc == 0 && size > 0 && free_bytes < bounds.reserve_bytes)
        rc = err_set(err, ERR_LIMIT, "not enough disk space for the log archive");
    return rc;
}

int log_archive_keep(const char *data_dir, const uint8_t cluster_id[16], struct log_chunk *chunk,
                     const struct log_archive_bounds *bounds, uint64_t wall_ms, uint64_t *ret_bytes, struct err *err) {
    struct archived_files files = {0};
    struct disk *disk = NULL;
    uint64_t free_bytes = 0, lock_bytes;
    size_t size = chunk ? log_chunk_seal(chunk, cluster_id) : 0;
    int rc = disk_file_open_readonly(data_dir, &disk, err), linked = 0;
    if (rc) return rc;
    rc = disk_size(disk, DISK_LOCK_FILE, &lock_bytes, err); /* a directory that somebody has emptied stays empty */
    if (rc == 0) rc = disk_free_space(disk, &free_bytes, err);
    if (rc == 0) rc = log_archive_list(data_dir, &files, err);
    if (rc == 0 && !chunk && free_bytes >= bounds->reserve_bytes)
        linked = snapshot_keep(data_dir, disk, &files, bounds, wall_ms, err);
    if (rc == 0) rc = trim(data_dir, &files, *bounds, size, free_bytes, wall_ms, ret_bytes, err);
    if (rc == 0 && chunk) rc = chunk_write(data_dir, chunk, size, err);
    if (rc == 0) *ret_bytes += size;
    free(files.items);
    disk_close(disk);
    return rc ? rc : linked;
}
