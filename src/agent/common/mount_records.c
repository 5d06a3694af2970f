/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/mount_records.h"

#include <dirent.h>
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
#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "base/array.h"
#include "base/hash.h"
#include "base/text_file.h"

#define NAME_BYTES 64
#define PATHS_FILE "rejected" /* The name is that of release 0.5.0. */
#define PATHS_MAX  1024       /* A further path replaces the oldest one. */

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

bool mount_type_is_disk(const char *type) {
    static const char *const types[] = {"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs"};
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (!strcmp(type, types[i])) return true;
    return false;
}

static bool is_below(const char *path, const char *directory) {
    size_t len = strlen(directory);
    return !strncmp(path, directory, len) && path[len] == '/';
}

void mount_table_visit_below(const char *directory, const char *work, mount_point_fn *visit, void *ctx) {
    char line[2 * PATH_MAX];
    struct mntent entry;
    FILE *table = fopen("/proc/self/mounts", "re");
    if (!table) return;
    while (getmntent_r(table, &entry, line, sizeof line)) {
        const char *point = entry.mnt_dir;
        if (!is_below(point, directory) || !strcmp(point, work) || is_below(point, work)) continue;
        if (mount_type_is_disk(entry.mnt_type) && hasmntopt(&entry, MNTOPT_RW)) visit(ctx, point);
    }
    (void)fclose(table);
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

/* ---- mount points below host paths ---- */

void mount_nested_add(int work_fd, const char *point) {
    char name[NAME_BYTES];
    if (faccessat(work_fd, name_of(MOUNT_NESTED "/", point, "", name), F_OK, 0) == 0) return;
    int lock_fd = records_lock(work_fd, NULL);
    if (lock_fd < 0) return;
    if (mkdirat(work_fd, MOUNT_NESTED, 0700) == 0) (void)CRASH_POINT("mount record", fsync(lock_fd));
    int fd = openat(work_fd, MOUNT_NESTED, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)file_replace(fd, name_of("", point, "", name), point, strlen(point), true, NULL);
        (void)close(fd);
    }
    (void)close(lock_fd);
}

void mount_nested_visit(int work_fd, const char *directory, mount_point_fn *visit, void *ctx) {
    char point[PATH_MAX], name[NAME_BYTES];
    int fd = openat(work_fd, MOUNT_NESTED, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    if (!dir) return;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        if (*e->d_name == '.' || !text_file_read(fd, e->d_name, point, sizeof point)) continue;
        if (is_below(point, directory) && !strcmp(e->d_name, name_of("", point, "", name))) visit(ctx, point);
    }
    (void)closedir(dir);
}

/* ---- host paths ---- */

struct disk_path {
    uint64_t path_key, point_key; /* point_key is 0 once the path is released */
};

struct disk_paths {
    struct disk_path items[PATHS_MAX + 1]; /* The extra item takes the NUL of text_file_read. */
    size_t count;
};

static void paths_load(int work_fd, struct disk_paths *ret) {
    size_t size = PATHS_MAX * sizeof *ret->items + 1;
    ret->count = text_file_read(work_fd, MOUNT_RECORDS "/" PATHS_FILE, (char *)ret->items, size) / sizeof *ret->items;
}

static int paths_save(int records_fd, const struct disk_paths *list, struct err *err) {
    return file_replace(records_fd, PATHS_FILE, list->items, list->count * sizeof *list->items, true, err);
}

static struct disk_path *paths_find(struct disk_paths *list, const char *path) {
    const uint64_t key = key_of(path);
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].path_key == key) return &list->items[i];
    return NULL;
}

static void paths_remove(struct disk_paths *list, struct disk_path *item) {
    list->count--;
    memmove(item, item + 1, (size_t)(list->items + list->count - item) * sizeof *item);
}

void mount_path_remember(int work_fd, const char *point, const char *path) {
    struct disk_paths list;
    paths_load(work_fd, &list);
    struct disk_path *known = paths_find(&list, path);
    int fd = known && known->point_key == key_of(point) ? -1 : records_lock(work_fd, NULL);
    if (fd < 0) return;
    paths_load(work_fd, &list); /* Another task may have changed the list before the lock was taken. */
    known = paths_find(&list, path);
    if (known || list.count == PATHS_MAX) paths_remove(&list, known ? known : list.items);
    list.items[list.count++] = (struct disk_path){key_of(path), key_of(point)};
    (void)paths_save(fd, &list, NULL);
    (void)close(fd);
}

int mount_paths_release(int work_fd, const char *point, struct err *err) {
    struct disk_paths list;
    bool changed = false;
    int fd = records_lock(work_fd, err);
    if (fd < 0) return fd;
    paths_load(work_fd, &list);
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].point_key != key_of(point)) continue;
        list.items[i].point_key = 0;
        changed = true;
    }
    int rc = changed ? paths_save(fd, &list, err) : 0;
    (void)close(fd);
    return rc;
}

bool mount_path_is_released(int work_fd, const char *path) {
    struct disk_paths list;
    paths_load(work_fd, &list);
    const struct disk_path *known = paths_find(&list, path);
    return known && known->point_key == 0;
}

void mount_path_forget(int work_fd, const char *path) {
    struct disk_paths list;
    paths_load(work_fd, &list);
    int fd = paths_find(&list, path) ? records_lock(work_fd, NULL) : -1;
    if (fd < 0) return;
    paths_load(work_fd, &list); /* Another task may have changed the list before the lock was taken. */
    struct disk_path *known = paths_find(&list, path);
    if (known) {
        paths_remove(&list, known);
        (void)paths_save(fd, &list, NULL);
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
