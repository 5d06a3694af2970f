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

#define NAME_BYTES 64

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

static const char *name_of(const char *prefix, const char *point, const char *suffix, char ret[NAME_BYTES]) {
    (void)snprintf(ret, NAME_BYTES, "%s%016" PRIx64 "%s", prefix, hash64_of(point, strlen(point)), suffix);
    return ret;
}

bool mount_record_load(int work_fd, const char *point, char ret[MOUNT_RECORD_BYTES]) {
    char name[NAME_BYTES];
    return text_file_read(work_fd, name_of(MOUNT_RECORDS "/", point, "", name), ret, MOUNT_RECORD_BYTES) > 0;
}

/* Concurrent writers would share one temporary file, so they lock the directory. */
int mount_record_save(int work_fd, const char *point, const char *text, struct err *err) {
    char name[NAME_BYTES];
    (void)mkdirat(work_fd, MOUNT_RECORDS, 0700);
    int fd = openat(work_fd, MOUNT_RECORDS, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening " MOUNT_RECORDS);
    (void)flock(fd, LOCK_EX);
    int rc = file_replace(fd, name_of("", point, "", name), text, strlen(text), true, err);
    (void)close(fd);
    return rc;
}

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
