/* SPDX-License-Identifier: Apache-2.0
 * Opens, verifies, packs and measures a restore point. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#include "agent/common/disk_usage.h"
#include "agent/common/mount_calls.h"
#include "agent/volumes/copier/point_modes.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/copier/tree_copy.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/disk/loop_device.h"

#define ARENA_BYTES_MAX (256u << 10)

/* ---- images ---- */

/* The mount is attached nowhere, so it ends with the returned descriptor. */
static int device_mount(const char *device, bool writable, struct err *err) {
    int fs = sys_fsopen("ext4", FSOPEN_CLOEXEC), mount_fd = -1;
    if (fs >= 0 && sys_fsconfig(fs, FSCONFIG_SET_STRING, "source", device) == 0 &&
        sys_fsconfig(fs, FSCONFIG_SET_FLAG, writable ? "noinit_itable" : "ro", NULL) == 0 &&
        sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) == 0)
        mount_fd = sys_fsmount(fs, FSMOUNT_CLOEXEC, MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOATIME);
    int sys = errno;
    dir_close(fs);
    if (mount_fd >= 0) return mount_fd;
    if (sys == EINVAL || sys == EUCLEAN || sys == EBADMSG)
        return err_set(err, ERR_CORRUPT, "the file system in its image cannot be mounted");
    return err_sys(err, sys, "mounting the image");
}

/* The loop device keeps the file, and with it the lock, until the file system is unmounted. */
static int image_mount_as(int entry_fd, bool writable, struct err *err) {
    char device[LOOP_PATH_BYTES];
    int fd = openat(entry_fd, POINT_IMAGE, (writable ? O_RDWR : O_RDONLY) | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || flock(fd, writable ? LOCK_EX : LOCK_SH) != 0) return err_sys(err, errno, "opening the image");
    int loop = loop_device_attach(fd, device, err);
    int root = loop < 0 ? loop : device_mount(device, writable, err);
    dir_close(loop);
    (void)close(fd);
    return root;
}

/* Readers share the image, unless its journal must be replayed or a seed finished first. */
static int image_mount(int entry_fd, struct err *err) {
    int root = image_mount_as(entry_fd, false, NULL);
    if (root >= 0 && !dir_has(root, POINT_NOTES "/" NOTE_SEED)) return root;
    dir_close(root);
    return image_mount_as(entry_fd, true, err);
}

/* ---- any point ---- */

int point_source_open(int dir_fd, const char *path, struct point_source *ret, struct err *err) {
    ret->entry_fd = dir_open(dir_fd, path);
    if (ret->entry_fd < 0) return err_sys(err, errno, "opening the restore point");
    ret->root_fd = dir_has(ret->entry_fd, POINT_IMAGE) ? image_mount(ret->entry_fd, err) : ret->entry_fd;
    if (ret->root_fd < 0) return ret->root_fd;
    ret->data_fd = dir_open(ret->root_fd, POINT_DATA);
    ret->notes_fd = ret->data_fd < 0 ? -1 : dir_open(ret->root_fd, POINT_NOTES);
    if (ret->notes_fd < 0 && errno == ENOENT) return err_set(err, ERR_CORRUPT, "one of its directories is missing");
    if (ret->notes_fd < 0) return err_sys(err, errno, "opening the restore point");
    if (dir_has(ret->notes_fd, NOTE_RESTORING))
        return err_set(err, ERR_CORRUPT, "the volume was removed during a restore");
    return volume_seed_finish(ret->notes_fd, ret->data_fd, err);
}

int point_source_verify(const struct point_source *source, struct err *err) {
    struct arena arena;
    struct buf file;
    arena_init(&arena, ARENA_BYTES_MAX);
    buf_init(&file, POINT_FILE_BYTES_MAX);
    int rc = file_load(source->entry_fd, POINT_METADATA, &file, err);
    const Conclave__Points__Point *point = rc ? NULL : point_file_decode(file.data, file.len, &arena);
    if (rc == 0 && !point) rc = err_set(err, ERR_CORRUPT, "its metadata is invalid");
    if (point && (point->kind == CONCLAVE__POINTS__KIND__SNAPSHOT || dir_has(source->entry_fd, POINT_MANIFEST)))
        rc = tree_verify(source->entry_fd, source->data_fd, err);
    buf_done(&file);
    arena_done(&arena);
    return rc;
}

int point_pack(bool with_notes, struct err *err) {
    struct point_source source;
    int rc = point_source_open(COPIER_FD_DIRECTORY, ".", &source, err);
    if (rc == 0) rc = point_source_verify(&source, err);
    return rc ? rc : tar_pack(with_notes ? source.root_fd : source.data_fd, false, err);
}

/* ---- sizes ---- */

static bool always(void *ctx) {
    (void)ctx;
    return true;
}

struct tree_usage tree_usage_of(int directory_fd) {
    struct disk_walk *walk = disk_walk_new(directory_fd, ".", 0);
    struct tree_usage usage = {0};
    if (walk && disk_walk_run(walk, always, NULL))
        usage = (struct tree_usage){disk_walk_bytes(walk), disk_walk_entries(walk)};
    disk_walk_free(walk);
    return usage;
}

/* Counts the files that are not hard links to the same path in the previous snapshot, whose descriptor may be -1. */
static uint64_t unshared_bytes(int fd, int previous_fd, unsigned depth) {
    DIR *dir = depth < TAR_DEPTH_MAX ? dir_list(fd, ".") : NULL;
    uint64_t bytes = 0;
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;) {
        struct stat own, old;
        if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) continue;
        if (fstatat(fd, e->d_name, &own, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (fstatat(previous_fd, e->d_name, &old, AT_SYMLINK_NOFOLLOW) == 0 && old.st_ino == own.st_ino) continue;
        bytes += (uint64_t)own.st_blocks * S_BLKSIZE;
        if (!S_ISDIR(own.st_mode)) continue;
        int child = dir_open(fd, e->d_name), previous_child = dir_open(previous_fd, e->d_name);
        bytes += unshared_bytes(child, previous_child, depth + 1);
        dir_close(child);
        dir_close(previous_child);
    }
    if (dir) (void)closedir(dir);
    return bytes;
}

int point_measure(const char *previous, struct err *err) {
    char path[64];
    struct point_source source;
    struct stat image;
    int rc = point_source_open(COPIER_FD_DIRECTORY, ".", &source, err);
    if (rc) return rc;
    struct point_sizes sizes = {.bytes = tree_usage_of(source.data_fd).bytes, .own_bytes = UINT64_MAX};
    (void)snprintf(path, sizeof path, "../%.16s/" POINT_DATA, previous);
    int previous_fd = dir_open(source.entry_fd, path);
    if (previous_fd >= 0) sizes.own_bytes = unshared_bytes(source.data_fd, previous_fd, 0);
    if (fstatat(source.entry_fd, POINT_IMAGE, &image, 0) == 0) sizes.own_bytes = (uint64_t)image.st_blocks * S_BLKSIZE;
    if (fwrite(&sizes, sizeof sizes, 1, stdout) == 1 && fflush(stdout) == 0) return 0;
    return err_set(err, ERR_CLOSED, "the agent disconnected");
}
