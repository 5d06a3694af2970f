/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/point_place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/volumes/disk/directories.h"
#include "base/array.h"
#include "base/check.h"
#include "base/rng.h"

uint64_t point_id_random(void) {
    uint64_t id;
    random_bytes(&id, sizeof id);
    return id % POINT_ID_MASK + 1;
}

const char *point_path(const char *parent, const char *prefix, uint64_t id, char ret[VOLUME_PATH_BYTES]) {
    (void)snprintf(ret, VOLUME_PATH_BYTES, "%.300s/" POINTS_DIRECTORY "/%.20s" POINT_NAME_FORMAT, parent, prefix, id);
    return ret;
}

int point_directory_make(int work_fd, const char *path, struct err *err) {
    int rc = dir_make_all(work_fd, path, err);
    if (rc) return rc;
    int fd = dir_open(work_fd, path);
    return fd < 0 ? err_sys(err, errno, "opening %s", path) : fd;
}

int point_directory_discard(int work_fd, const char *path, struct err *err) {
    char target[VOLUME_PATH_BYTES];
    const char *parent_end = strstr(path, "/" POINTS_DIRECTORY "/");
    CHECK(parent_end);
    (void)snprintf(target, sizeof target, "%.*s/" VOLUME_DISCARDED POINT_NAME_FORMAT, (int)(parent_end - path), path,
                   point_id_random());
    return dir_has(work_fd, path) ? dir_rename("point discard", work_fd, path, work_fd, target, err) : 0;
}

bool point_has_data(int entry_fd) {
    return dir_has(entry_fd, POINT_DATA) || dir_has(entry_fd, POINT_IMAGE);
}

/* ---- notes ---- */

static bool is_content_note(const char *name) {
    static const char *const names[] = {NOTE_UNOWNED, NOTE_BLANK, NOTE_SHIPPED, NOTE_DRAFT, NOTE_SUBPATHS, NOTE_ORIGIN};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (strcmp(name, names[i]) == 0) return true;
    return false;
}

/* A restore keeps these notes. With older ones, the next launch would apply its upload again and undo the restore. */
static bool is_upload_note(const char *name) {
    return strncmp(name, NOTE_BROUGHT, strlen(NOTE_BROUGHT)) == 0 && !strchr(name, '.');
}

static int notes_remove(int notes_fd, struct err *err) {
    DIR *dir = dir_list(notes_fd, ".");
    if (!dir) return err_sys(err, errno, "listing the volume metadata");
    int rc = 0;
    for (const struct dirent *e; rc == 0 && (e = readdir(dir)) != NULL;)
        if (is_content_note(e->d_name) && unlinkat(notes_fd, e->d_name, 0) != 0)
            rc = err_sys(err, errno, "removing the metadata file %s", e->d_name);
    (void)closedir(dir);
    return rc ? rc : dir_sync(notes_fd, ".", err);
}

int point_notes_copy(int from_fd, int to_fd, struct err *err) {
    struct buf note;
    int rc = notes_remove(to_fd, err);
    if (rc || from_fd < 0) return rc;
    DIR *dir = dir_list(from_fd, ".");
    if (!dir) return err_sys(err, errno, "listing the volume metadata");
    buf_init(&note, POINT_NOTE_BYTES_MAX);
    for (const struct dirent *e; rc == 0 && (e = readdir(dir)) != NULL;) {
        if (is_upload_note(e->d_name) ? dir_has(to_fd, e->d_name) : !is_content_note(e->d_name)) continue;
        rc = file_load(from_fd, e->d_name, &note, err);
        if (rc == 0) rc = file_replace(to_fd, e->d_name, note.data, note.len, true, err);
    }
    buf_done(&note);
    (void)closedir(dir);
    return rc;
}

/* ---- entries for data that is renamed ---- */

/* Until the lock is taken, the agent may discard the empty entry. Data that was then moved into it would be lost. */
static bool entry_lock(int work_fd, const char *path, int fd) {
    return flock(fd, LOCK_EX | LOCK_NB) == 0 && faccessat(work_fd, path, F_OK, 0) == 0;
}

int point_entry_make(int work_fd, const char *parent, const struct point_file *file, struct err *err) {
    char path[VOLUME_PATH_BYTES];
    int fd = point_directory_make(work_fd, point_path(parent, "", file->id, path), err), rc;
    if (fd < 0) return fd;
    if (!entry_lock(work_fd, path, fd))
        rc = err_sys(err, errno, "locking %s", path);
    else if (point_has_data(fd))
        rc = err_set(err, ERR_EXISTS, "restore point " POINT_NAME_FORMAT " already exists", file->id);
    else
        rc = file_replace(fd, POINT_METADATA, file->bytes, file->len, true, err);
    if (rc) (void)close(fd);
    return rc ? rc : fd;
}

static int notes_save(const struct volume_place *p, int entry_fd, struct err *err) {
    int from = volume_notes_open(p);
    if (from < 0 && errno != ENOENT) return err_sys(err, errno, "opening %s", p->notes);
    int data = volume_directory_open(p), to = point_directory_make(entry_fd, POINT_NOTES, err);
    int rc = to < 0 ? to : 0;
    /* A seed that cannot be finished has only files from the image, and must not block the removal. */
    if (from >= 0) (void)volume_seed_finish(from, data, NULL);
    if (rc == 0) rc = point_notes_copy(from, to, err);
    dir_close(from);
    dir_close(data);
    dir_close(to);
    return rc;
}

int point_entry_make_for(const struct volume_place *p, const struct point_file *file, struct err *err) {
    int fd = point_entry_make(p->work_fd, p->parent, file, err);
    if (fd < 0) return fd;
    int rc = notes_save(p, fd, err);
    if (rc) (void)close(fd);
    return rc ? rc : fd;
}

int volume_move_to_trash(const struct volume_place *p, const struct point_file *file, struct err *err) {
    int rc = volume_movable_check(p, err);
    if (rc) return rc;
    int fd = point_entry_make_for(p, file, err);
    if (fd < 0) return fd;
    rc = dir_rename("point trash", p->work_fd, p->directory, fd, POINT_DATA, err);
    (void)close(fd);
    return rc ? rc : volume_discard(p, err);
}
