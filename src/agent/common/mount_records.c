/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/mount_records.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "base/hash.h"
#include "base/text_file.h"

#define NAME_BYTES    64
#define REJECTED_FILE "rejected"
#define REJECTED_MAX  256 /* A further path replaces the oldest one. */

bool mount_point_holds_data(const char *point, bool in_memory) {
    if (!strcmp(point, "/") || !strcmp(point, "/tmp") || !strcmp(point, "/var/tmp")) return false;
    return !in_memory || (strcmp(point, "/run") != 0 && strncmp(point, "/run/", strlen("/run/")) != 0);
}

void mount_table_find(const char *path, struct mount_entry *ret) {
    char line[2 * PATH_MAX];
    struct mntent entry;
    *ret = (struct mount_entry){0};
    FILE *table = fopen("/proc/self/mounts", "re");
    if (!table) return;
    while (getmntent_r(table, &entry, line, sizeof line)) {
        size_t len = strlen(entry.mnt_dir);
        if (strncmp(path, entry.mnt_dir, len) != 0 || (path[len] && path[len] != '/')) continue;
        if (len < strlen(ret->point) || !strcmp(entry.mnt_type, "autofs")) continue;
        (void)snprintf(ret->point, sizeof ret->point, "%s", entry.mnt_dir);
        (void)snprintf(ret->type, sizeof ret->type, "%s", entry.mnt_type);
    }
    (void)fclose(table);
}

bool mount_table_has(const char *point) {
    struct mount_entry entry;
    mount_table_find(point, &entry);
    return !strcmp(entry.point, point);
}

bool mount_path_ascend(char *path) {
    char *slash = strrchr(path, '/');
    if (!slash || slash == path) return false;
    *slash = '\0';
    return true;
}

static uint64_t key_of(const char *path) {
    return hash64_of(path, strlen(path));
}

static const char *name_of(const char *prefix, const char *point, const char *suffix, char ret[NAME_BYTES]) {
    (void)snprintf(ret, NAME_BYTES, "%s%016" PRIx64 "%s", prefix, key_of(point), suffix);
    return ret;
}

bool mount_record_load(int work_fd, const char *point, char ret[MOUNT_RECORD_BYTES]) {
    char name[NAME_BYTES];
    return text_file_read(work_fd, name_of(MOUNT_RECORDS "/", point, "", name), ret, MOUNT_RECORD_BYTES) > 0;
}

/* Concurrent writers would share one temporary file, so they lock the directory. */
static int records_lock(int work_fd, struct err *err) {
    (void)mkdirat(work_fd, MOUNT_RECORDS, 0700);
    int fd = openat(work_fd, MOUNT_RECORDS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening " MOUNT_RECORDS);
    (void)flock(fd, LOCK_EX);
    return fd;
}

int mount_record_save(int work_fd, const char *point, const char *text, struct err *err) {
    char name[NAME_BYTES];
    int fd = records_lock(work_fd, err);
    if (fd < 0) return fd;
    int rc = file_replace(fd, name_of("", point, "", name), text, strlen(text), true, err);
    (void)close(fd);
    return rc;
}

/* ---- rejected paths ---- */

struct rejected_path {
    uint64_t path_key, point_key; /* point_key is 0 once the path is released */
};

struct rejected_paths {
    struct rejected_path items[REJECTED_MAX + 1]; /* The extra item takes the NUL of text_file_read. */
    size_t count;
};

static void rejected_load(int work_fd, struct rejected_paths *ret) {
    size_t size = REJECTED_MAX * sizeof *ret->items + 1;
    ret->count =
        text_file_read(work_fd, MOUNT_RECORDS "/" REJECTED_FILE, (char *)ret->items, size) / sizeof *ret->items;
}

static int rejected_save(int records_fd, const struct rejected_paths *list, struct err *err) {
    return file_replace(records_fd, REJECTED_FILE, list->items, list->count * sizeof *list->items, true, err);
}

static struct rejected_path *rejected_find(struct rejected_paths *list, const char *path) {
    const uint64_t key = key_of(path);
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].path_key == key) return &list->items[i];
    return NULL;
}

static void rejected_remove(struct rejected_paths *list, struct rejected_path *item) {
    list->count--;
    memmove(item, item + 1, (size_t)(list->items + list->count - item) * sizeof *item);
}

void mount_path_reject(int work_fd, const char *point, const char *path) {
    struct rejected_paths list;
    int fd = records_lock(work_fd, NULL);
    if (fd < 0) return;
    rejected_load(work_fd, &list);
    struct rejected_path *known = rejected_find(&list, path);
    if (!known || known->point_key != key_of(point)) {
        if (known || list.count == REJECTED_MAX) rejected_remove(&list, known ? known : list.items);
        list.items[list.count++] = (struct rejected_path){key_of(path), key_of(point)};
        (void)rejected_save(fd, &list, NULL);
    }
    (void)close(fd);
}

int mount_paths_release(int work_fd, const char *point, struct err *err) {
    struct rejected_paths list;
    bool changed = false;
    int fd = records_lock(work_fd, err);
    if (fd < 0) return fd;
    rejected_load(work_fd, &list);
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].point_key != key_of(point)) continue;
        list.items[i].point_key = 0;
        changed = true;
    }
    int rc = changed ? rejected_save(fd, &list, err) : 0;
    (void)close(fd);
    return rc;
}

bool mount_path_is_released(int work_fd, const char *path) {
    struct rejected_paths list;
    rejected_load(work_fd, &list);
    const struct rejected_path *known = rejected_find(&list, path);
    return known && known->point_key == 0;
}

void mount_path_forget(int work_fd, const char *path) {
    struct rejected_paths list;
    rejected_load(work_fd, &list);
    int fd = rejected_find(&list, path) ? records_lock(work_fd, NULL) : -1;
    if (fd < 0) return;
    rejected_load(work_fd, &list); /* Another task may have changed the list before the lock was taken. */
    struct rejected_path *known = rejected_find(&list, path);
    if (known) {
        rejected_remove(&list, known);
        (void)rejected_save(fd, &list, NULL);
    }
    (void)close(fd);
}

/* ---- notes ---- */

static bool note_lock(const char *point, const char *kind, short type) {
    char name[NAME_BYTES];
    struct flock range = cache_lock_range(name_of("", point, kind, name), type);
    return fcntl(PREPARER_FD_LOCKS, F_OFD_SETLK, &range) == 0;
}

void mount_note_unlock(const char *point, const char *kind) {
    (void)note_lock(point, kind, F_UNLCK);
}

bool mount_note_is_locked(int work_fd, const char *name) {
    struct flock range = cache_lock_range(name, F_WRLCK);
    int fd = openat(work_fd, CACHE_DIRECTORY "/" CACHE_LOCKS, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    bool locked = fcntl(fd, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
    (void)close(fd);
    return locked;
}

int mount_note_open(int work_fd, const char *point, const char *kind) {
    char name[NAME_BYTES];
    (void)mkdirat(work_fd, MOUNT_NOTES, 0700);
    int fd = openat(work_fd, name_of(MOUNT_NOTES "/", point, kind, name), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return -1;
    if (dprintf(fd, "%s", point) > 0 && note_lock(point, kind, F_RDLCK)) return fd;
    (void)close(fd);
    return -1;
}

void mount_note_remove(int work_fd, const char *point, const char *kind) {
    char name[NAME_BYTES];
    (void)unlinkat(work_fd, name_of(MOUNT_NOTES "/", point, kind, name), 0);
}
