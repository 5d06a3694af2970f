/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/disk/replica_place.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/restore.h"
#include "agent/volumes/point_space.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define TABLE_MAX       (4 * (size_t)CONCLAVE__POINT_LINK__REPORT__LIMIT__POINTS_MAX) /* more stay on disk, unlisted */
#define ARENA_BYTES_MAX (256u << 10)

/* ---- the table ---- */

static size_t position_of(const struct points *p, uint64_t id) {
    size_t low = 0, high = p->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (p->table[middle]->metadata->id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct stored_point *points_find(const struct volumes *v, uint64_t id) {
    const struct points *p = v->points;
    size_t at = position_of(p, id);
    return at < p->count && p->table[at]->metadata->id == id ? p->table[at] : NULL;
}

static bool table_insert(struct points *p, struct stored_point *point) {
    if (p->count == TABLE_MAX) return false;
    if (p->count == p->capacity) {
        size_t capacity = p->capacity ? 2 * p->capacity : 16;
        struct stored_point **table = realloc(p->table, capacity * sizeof *table);
        if (!table) return false;
        p->table = table;
        p->capacity = capacity;
    }
    size_t at = position_of(p, point->metadata->id);
    memmove(p->table + at + 1, p->table + at, (p->count++ - at) * sizeof *p->table);
    p->table[at] = point;
    return true;
}

static void point_free(struct stored_point *point) {
    arena_done(&point->arena);
    free(point);
}

/* The next snapshot now owns the files that it shared with this one. */
static void table_remove(struct points *p, struct stored_point *point) {
    struct stored_point *next = points_neighbor(p, point, true);
    size_t at = position_of(p, point->metadata->id);
    if (next) {
        Conclave__Points__Point *m = next->metadata;
        m->own_bytes += point->metadata->own_bytes; /* an upper bound, until it is measured */
        if (m->own_bytes > m->bytes) m->own_bytes = m->bytes;
        next->measured = false;
    }
    memmove(p->table + at, p->table + at + 1, (--p->count - at) * sizeof *p->table);
    point_free(point);
}

static bool is_snapshot_of(const Conclave__Points__Point *m, const char *role, const char *name) {
    return m->kind == CONCLAVE__POINTS__KIND__SNAPSHOT && strcmp(m->volume, name) == 0 && strcmp(m->role, role) == 0;
}

struct stored_point *points_latest_snapshot(const struct volume *volume) {
    const struct points *p = volume->owner->points;
    struct stored_point *latest = NULL;
    for (size_t i = 0; i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        if (m->damaged || !is_snapshot_of(m, volume->role, volume->name)) continue;
        if (!latest || m->wall_ms > latest->metadata->wall_ms) latest = p->table[i];
    }
    return latest;
}

struct stored_point *points_neighbor(const struct points *p, const struct stored_point *point, bool newer) {
    const Conclave__Points__Point *own = point->metadata;
    struct stored_point *nearest = NULL;
    int64_t least_ms = INT64_MAX;
    for (size_t i = 0; own->kind == CONCLAVE__POINTS__KIND__SNAPSHOT && i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        int64_t distance_ms = (int64_t)(newer ? m->wall_ms - own->wall_ms : own->wall_ms - m->wall_ms);
        if (distance_ms <= 0 || distance_ms >= least_ms || !is_snapshot_of(m, own->role, own->volume)) continue;
        nearest = p->table[i];
        least_ms = distance_ms;
    }
    return nearest;
}

bool points_is_in_use(const struct volumes *v, const struct stored_point *point) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    uint64_t id = point->metadata->id;
    for (size_t i = 0; orders && i < orders->n_sources; i++)
        if (orders->sources[i]->point == id) return true;
    for (size_t i = 0; orders && i < orders->n_restores; i++)
        if (orders->restores[i]->point == id || orders->restores[i]->replaced == id) return true;
    return point->pins || (v->unfinished_restores && point->metadata->kind != CONCLAVE__POINTS__KIND__SNAPSHOT);
}

/* ---- reading the disk ---- */

static int point_load(struct volumes *v, int entry_fd, const char *path, uint64_t id, struct err *err) {
    struct stored_point *point = calloc(1, sizeof *point);
    struct buf file;
    if (!point) return err_set(err, ERR_NOMEM, "out of memory");
    arena_init(&point->arena, ARENA_BYTES_MAX);
    buf_init(&file, POINT_FILE_BYTES_MAX);
    int rc = file_load(entry_fd, POINT_METADATA, &file, err);
    if (rc == 0) point->metadata = point_file_decode(file.data, file.len, &point->arena);
    buf_done(&file);
    if (rc == 0 && (!point->metadata || point->metadata->id != id))
        rc = err_set(err, ERR_CORRUPT, "the metadata is damaged");
    if (rc == 0 && !table_insert(v->points, point)) rc = err_set(err, ERR_LIMIT, "too many restore points");
    if (rc) {
        point_free(point);
        return rc;
    }
    (void)snprintf(point->path, sizeof point->path, "%s", path);
    point->is_image = !dir_has(entry_fd, POINT_DATA);
    point->on_work_disk = disk_is_same(entry_fd, v->options.store->work_fd);
    point->is_sealed = dir_has(entry_fd, POINT_MANIFEST);
    point->loaded_ms = clock_mono_ms();
    point_rescue_begin(point, disk_room_of(entry_fd), v->level);
    point->measured = point->metadata->has_bytes;
    point->seen = true;
    return 0;
}

static void entry_discard(struct volumes *v, const char *path) {
    (void)point_directory_discard(v->options.store->work_fd, path, NULL);
    v->deletion_waits = true;
}

/* An entry without data is left over from a crash, unless its creator holds the lock or a restore will fill it. */
static void entry_scan(struct volumes *v, const char *path, uint64_t id, bool recover) {
    struct stored_point *known = points_find(v, id);
    struct err err = {0};
    if (known) {
        known->seen = true;
        return;
    }
    int fd = dir_open(v->options.store->work_fd, path);
    if (!point_has_data(fd)) {
        if (!v->unfinished_restores && flock(fd, LOCK_EX | LOCK_NB) == 0 && !point_has_data(fd)) entry_discard(v, path);
    } else if (point_load(v, fd, path, id, &err) != 0) {
        v->points->incomplete |= err.code != ERR_CORRUPT && err.code != ERR_NOT_FOUND;
        if (recover)
            log_event(LOG_ERROR, "point_unreadable", "directory=%s %s; the files are kept until you delete them", path,
                      err.text);
    }
    dir_close(fd);
}

static bool staging_is_abandoned(const struct volumes *v, const char *name, const char *path, bool recover) {
    const struct queue *all = &v->points->restores;
    if (strncmp(name, POINT_NEW_PREFIX, strlen(POINT_NEW_PREFIX)) == 0) return recover;
    if (strncmp(name, POINT_RESTORE_PREFIX, strlen(POINT_RESTORE_PREFIX)) != 0) return false;
    for (const struct queue *at = all->next; at != all; at = at->next)
        if (strcmp(QUEUE_ENTRY(at, struct restore, in_all)->staged, path) == 0) return false;
    return v->points->orders && !v->unfinished_restores;
}

static DIR *listing_open(struct volumes *v, const char *path) {
    DIR *dir = dir_list(v->options.store->work_fd, path);
    if (!dir && errno != ENOENT && errno != ENOTDIR && errno != EACCES) v->points->incomplete = true;
    return dir;
}

static void parent_scan(struct volumes *v, const char *parent, bool recover) {
    char path[VOLUME_PATH_BYTES];
    uint64_t id;
    (void)snprintf(path, sizeof path, "%.300s/" POINTS_DIRECTORY, parent);
    DIR *dir = listing_open(v, path);
    if (!dir) return;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        (void)snprintf(path, sizeof path, "%.300s/" POINTS_DIRECTORY "/%.100s", parent, e->d_name);
        if (point_name_parse(e->d_name, &id))
            entry_scan(v, path, id, recover);
        else if (staging_is_abandoned(v, e->d_name, path, recover))
            entry_discard(v, path);
    }
    (void)closedir(dir);
    v->deletion_waits |= recover; /* The previous agent may not have finished a deletion. */
}

void points_scan(struct volumes *v, bool recover) {
    struct points *p = v->points;
    char parent[VOLUME_PATH_BYTES];
    p->incomplete = false;
    for (size_t i = 0; i < p->count; i++)
        p->table[i]->seen = false;
    DIR *dir = listing_open(v, VOLUMES_DIRECTORY);
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;) {
        (void)snprintf(parent, sizeof parent, VOLUMES_DIRECTORY "/%s", e->d_name);
        if (e->d_name[0] != '.') parent_scan(v, parent, recover);
    }
    if (dir) (void)closedir(dir);
    parent_scan(v, REPLICAS_DIRECTORY, recover);
    for (size_t i = p->count; !p->incomplete && i-- > 0;)
        if (!p->table[i]->seen && !p->table[i]->pins) table_remove(p, p->table[i]);
}

/* ---- changes ---- */

Conclave__Points__Point points_describe(struct volume *volume, uint64_t id, Conclave__Points__Kind kind,
                                        Conclave__Points__Cause cause) {
    Conclave__Points__Point m = CONCLAVE__POINTS__POINT__INIT;
    m.id = id;
    m.kind = kind;
    m.cause = cause;
    m.role = volume->role;
    m.volume = (char *)(uintptr_t)volume->name;
    m.has_mark = volume->state.marked;
    m.mark = (ProtobufCBinaryData){.data = volume->state.mark.id, .len = sizeof volume->state.mark.id};
    m.wall_ms = clock_wall_ms();
    return m;
}

int points_entry_open(const struct volumes *v, const struct stored_point *point, struct err *err) {
    int fd = dir_open(v->options.store->work_fd, point->path);
    return fd < 0 ? err_sys(err, errno, "opening %s", point->path) : fd;
}

void points_unstage(const struct volume *volume, uint64_t id) {
    char path[VOLUME_PATH_BYTES];
    entry_discard(volume->owner, point_path(volume->place.parent, POINT_NEW_PREFIX, id, path));
}

int points_stage(const struct volume *volume, uint64_t id, struct err *err) {
    char path[VOLUME_PATH_BYTES];
    points_unstage(volume, id);
    point_path(volume->place.parent, POINT_NEW_PREFIX, id, path);
    int fd = point_directory_make(volume->place.work_fd, path, err);
    if (fd < 0 || (mkdirat(fd, POINT_DATA, 0700) == 0 && mkdirat(fd, POINT_NOTES, 0700) == 0)) return fd;
    int rc = err_sys(err, errno, "creating the directories in %s", path);
    (void)close(fd);
    return rc;
}

static int metadata_write(int entry_fd, const Conclave__Points__Point *metadata, struct err *err) {
    struct point_file file;
    int rc = point_file_encode(metadata, &file, err);
    return rc ? rc : file_replace(entry_fd, POINT_METADATA, file.bytes, file.len, true, err);
}

int points_publish(const struct volume *volume, const Conclave__Points__Point *metadata, struct err *err) {
    char from[VOLUME_PATH_BYTES], to[VOLUME_PATH_BYTES];
    const struct volume_place *p = &volume->place;
    if (points_find(volume->owner, metadata->id))
        return err_set(err, ERR_EXISTS, "restore point " POINT_NAME_FORMAT " already exists", metadata->id);
    int fd = dir_open(p->work_fd, point_path(p->parent, POINT_NEW_PREFIX, metadata->id, from));
    if (fd < 0) return err_sys(err, errno, "opening %s", from);
    point_path(p->parent, "", metadata->id, to);
    int rc = metadata_write(fd, metadata, err);
    if (rc == 0) rc = dir_rename("point publish", p->work_fd, from, p->work_fd, to, err);
    if (rc == 0) rc = point_load(volume->owner, fd, to, metadata->id, err);
    (void)close(fd);
    return rc;
}

void points_metadata_save(const struct volumes *v, const struct stored_point *point) {
    int fd = points_entry_open(v, point, NULL);
    if (fd >= 0) (void)metadata_write(fd, point->metadata, NULL);
    dir_close(fd);
}

void points_mark_damaged(const struct volumes *v, struct stored_point *point, const char *why) {
    log_event(LOG_ERROR, "point_damaged", "directory=%s %s", point->path, why);
    point->metadata->has_damaged = point->metadata->damaged = true;
    points_metadata_save(v, point);
}

int points_delete(struct volumes *v, struct stored_point *point, struct err *err) {
    CHECK(!point->pins);
    int rc = point_directory_discard(v->options.store->work_fd, point->path, err);
    v->deletion_waits = true;
    if (rc) return rc;
    log_event(LOG_INFO, "point_deleted", "directory=%s volume=%s", point->path, point->metadata->volume);
    table_remove(v->points, point);
    return 0;
}

/* ---- opening and closing ---- */

static bool has_reflinks(int work_fd) {
    const char *path = dir_has(work_fd, VOLUMES_DIRECTORY) ? VOLUMES_DIRECTORY : ".";
    int fd = openat(work_fd, path, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    int clone = openat(work_fd, path, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    bool cloned = fd >= 0 && clone >= 0 && ioctl(clone, FICLONE, fd) == 0;
    dir_close(fd);
    dir_close(clone);
    return cloned;
}

struct points *points_new(int work_fd) {
    struct points *p = calloc(1, sizeof *p);
    if (!p) return NULL;
    queue_init(&p->restores);
    p->reflinks = has_reflinks(work_fd);
    return p;
}

void points_free(struct points *p) {
    if (!p) return;
    for (size_t i = 0; i < p->count; i++)
        point_free(p->table[i]);
    if (p->order_arena) arena_done(p->order_arena);
    free(p->order_arena);
    free(p->mirrors);
    free(p->table);
    free(p);
}
