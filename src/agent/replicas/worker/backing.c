/* SPDX-License-Identifier: Apache-2.0
 * The metadata have a file of their own, so growing moves nothing. New files are made under other names, and `meta`
 * gets its name last and loses it first. So a side has its disk if both names exist. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/replicas/kernel.h"
#include "agent/replicas/metadata.h"
#include "agent/replicas/worker/drbd.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/disk/loop_device.h"
#include "base/text_file.h"
#include "base/files/tree.h"

#define BLANK    ".blank"
#define MEBIBYTE (UINT64_C(1) << 20)

static int directory_open(const struct worker *w, struct err *err) {
    int fd = openat(w->work_fd, w->place.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? err_sys(err, errno, "opening %s", w->place.directory) : fd;
}

static int directory_sync(int dir_fd, const char *path, struct err *err) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && CRASH_POINT("replica", fsync(fd)) == 0 ? 0 : err_sys(err, errno, "syncing the directory");
}

/* ---- metadata and heartbeat ---- */

static int metadata_create(const struct worker *w, const uint8_t file[METADATA_FILE_BYTES], struct err *err) {
    const char *const paths[] = {".", REPLICAS_DIRECTORY, w->place.directory};
    for (size_t i = 1; i < sizeof paths / sizeof *paths; i++) {
        if (mkdirat(w->work_fd, paths[i], 0700) != 0 && errno != EEXIST)
            return err_sys(err, errno, "making %s", paths[i]);
        int rc = directory_sync(w->work_fd, paths[i - 1], err);
        if (rc) return rc;
    }
    int dir_fd = directory_open(w, err);
    return dir_fd < 0 ? dir_fd : file_replace(dir_fd, REPLICA_NOTE, file, METADATA_FILE_BYTES, true, err);
}

int metadata_write(struct worker *w, struct err *err) {
    static uint8_t file[METADATA_FILE_BYTES];
    struct stat st;
    metadata_encode(&w->job.metadata, w->job.boot_id, file);
    memcpy(file + METADATA_SLOT_BYTES, file, METADATA_SLOT_BYTES);
    int fd = openat(w->work_fd, text_of("%s/" REPLICA_NOTE, w->place.directory), O_WRONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0 || st.st_size != (off_t)sizeof file) return metadata_create(w, file, err);
    for (off_t at = 0; at < (off_t)sizeof file; at += (off_t)METADATA_SLOT_BYTES) {
        errno = ENOSPC; /* of a short write */
        if (CRASH_POINT("replica note", pwrite(fd, file, METADATA_SLOT_BYTES, at)) != (ssize_t)METADATA_SLOT_BYTES ||
            CRASH_POINT("replica note", fdatasync(fd)) != 0)
            return err_sys(err, errno, "writing to the agent's disk");
    }
    return 0;
}

/* A loop device keeps working after its file was deleted or truncated, so DRBD notices neither. */
static bool image_is_intact(const struct worker *w, int dir_fd) {
    struct stat st;
    if (w->job.metadata.trust != TRUST_COMPLETE) return true;
    if (fstatat(dir_fd, REPLICA_IMAGE, &st, 0) != 0) return errno != ENOENT;
    return (uint64_t)st.st_size >= kernel_device_bytes(text_of("drbd%s", w->minor));
}

int heartbeat_write(struct worker *w, struct err *err) {
    uint8_t file[HEARTBEAT_FILE_BYTES];
    int dir_fd = directory_open(w, err);
    if (dir_fd < 0) return dir_fd;
    if (!image_is_intact(w, dir_fd))
        return err_set(err, ERR_CORRUPT,
                       "the backing file was deleted or truncated; drain this machine with --move-volumes");
    /* A lost update only makes the data appear a few seconds older. */
    if (w->job.has_current_data && utimensat(dir_fd, REPLICA_CURRENT, NULL, 0) != 0)
        (void)mknodat(dir_fd, REPLICA_CURRENT, S_IFREG | 0600, 0);
    heartbeat_encode(&w->job.heartbeat, file);
    int rc = file_overwrite(dir_fd, REPLICA_HEARTBEAT, file, sizeof file, err);
    if (rc != ERR_NOT_FOUND && rc != ERR_INVALID) return rc;
    return file_replace(dir_fd, REPLICA_HEARTBEAT, file, sizeof file, true, err);
}

/* ---- files and loop devices ---- */

static bool is_metadata(const char *name) {
    return strncmp(name, REPLICA_META, strlen(REPLICA_META)) == 0;
}

/* The metadata have 36 KiB and one bit for each block. */
static uint64_t bytes_for(const struct worker *w, const char *name) {
    uint64_t blocks = (w->job.metadata.order.view.size + BLOCK_BYTES - 1) / BLOCK_BYTES;
    return is_metadata(name) ? (blocks / 8 / MEBIBYTE + 2) * MEBIBYTE : blocks * BLOCK_BYTES;
}

static int file_open(int dir_fd, const char *name, int flags, struct err *err) {
    int fd = openat(dir_fd, name, O_RDWR | O_CLOEXEC | flags, 0600);
    return fd < 0 ? err_sys(err, errno, "opening the %s file", name) : fd;
}

static bool space_await(const struct worker *w, int fd, uint64_t bytes, char ret_notice[DISK_NOTICE_BYTES]) {
    disk_requester_set(
        (struct disk_requester){w->job.metadata.order.view.role, w->job.keeps_points ? DISK_FOR_OTHER : DISK_FOR_TASK});
    int cache_fd = openat(w->work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC);
    bool available = disk_space_await(cache_fd, fd, bytes, DISK_OPTIONAL);
    (void)disk_notice_get(cache_fd, ret_notice);
    if (cache_fd >= 0) (void)close(cache_fd);
    return available;
}

/* An attempt that cannot succeed is not made, because it would fill the agent's disk for a moment. The small metadata
 * file needs no margin, so that an undo that reuses its image works on a tight disk, and evicts nothing. */
static int file_grow(const struct worker *w, int fd, const char *name, struct err *err) {
    struct stat st;
    off_t bytes = (off_t)bytes_for(w, name);
    if (fstat(fd, &st) != 0) return err_sys(err, errno, "inspecting the %s file", name);
    if (st.st_size >= bytes) return 0;
    char notice[DISK_NOTICE_BYTES];
    if (!space_await(w, fd, (uint64_t)(bytes - st.st_size) + (is_metadata(name) ? 0 : SPARED_BYTES), notice))
        return err_set(err, ERR_LIMIT, "not enough free space on the agent's disk for an x-size of %" PRIu64 "M%s",
                       w->job.metadata.order.view.size / MEBIBYTE, notice);
    int rc = CRASH_POINT("replica", fallocate(fd, 0, st.st_size, bytes - st.st_size));
    if (rc && errno == EOPNOTSUPP) rc = CRASH_POINT("replica", ftruncate(fd, bytes));
    if (rc == 0 && CRASH_POINT("replica", fsync(fd)) == 0) return 0;
    rc = err_sys(err, errno, "reserving %" PRIu64 " MiB on the agent's disk", (uint64_t)bytes / MEBIBYTE);
    (void)!CRASH_POINT("replica", ftruncate(fd, st.st_size)); /* A failed attempt keeps what it has got. */
    return rc;
}

/* An image can have holes from an earlier release or a sparse copy. Allocating them does not change its content. A
 * failure is ignored, so that the data stay available on a full disk. */
static void holes_reserve(int fd) {
    struct stat st;
    if (fstat(fd, &st) != 0) return;
    off_t missing = st.st_size - st.st_blocks * S_BLKSIZE;
    if (missing > 0 && (uint64_t)missing <= kernel_room(fd, 0))
        (void)CRASH_POINT("replica", fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, st.st_size));
}

/* A loop device turns discard and write-zeroes requests into fallocate(), which releases reserved space and does not
 * always honor the sync attribute. With this limit it rejects both, and the kernel writes zeros where it needs them. */
static bool loop_disable_discard(const char *loop) {
    return text_file_write(text_of("/sys/block/%s/queue/discard_max_bytes", loop), "0") == 0;
}

/* Returns whether each write of a loop device to the file will be on the disk when it completes. */
static bool file_is_synchronous(int fd) {
    int flags = 0;
    return kernel_syncs_loop_writes(fd) && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && flags & FS_SYNC_FL;
}

static bool sync_attribute_set(int fd) {
    int flags = 0;
    if (!kernel_syncs_loop_writes(fd) || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return false;
    flags |= FS_SYNC_FL;
    return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0 && file_is_synchronous(fd);
}

int backing_is_synchronous(const struct worker *w, bool *ret, struct err *err) {
    int dir_fd = directory_open(w, err);
    int fd = dir_fd < 0 ? dir_fd : file_open(dir_fd, REPLICA_IMAGE, 0, err);
    if (fd < 0) return fd;
    *ret = file_is_synchronous(fd);
    return 0;
}

/* A file that exists is attached as it is, so that its data stay in reach when there is no room to grow. */
static int loop_open(const struct worker *w, int dir_fd, const char *name, int flags, struct backing_device *ret,
                     struct err *err) {
    int fd = file_open(dir_fd, name, flags, err);
    if (fd < 0) return fd;
    int rc = flags & O_CREAT ? file_grow(w, fd, name, err) : 0;
    if (rc) return rc;
    holes_reserve(fd);
    bool synchronous = sync_attribute_set(fd);
    char path[LOOP_PATH_BYTES];
    rc = loop_device_attach(fd, path, err);
    if (rc < 0) return rc;
    ret->path = text_of("%s", path);
    bool only_writes = loop_disable_discard(basename(ret->path));
    /* The attribute does not cover what was written before it was set. */
    ret->synchronous = synchronous && only_writes && CRASH_POINT("replica", fsync(fd)) == 0;
    return 0;
}

static int files_delete(int dir_fd, struct err *err) {
    const char *const names[] = {REPLICA_META, REPLICA_IMAGE, REPLICA_META BLANK, REPLICA_IMAGE BLANK, REPLICA_CURRENT};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof names / sizeof *names; i++) {
        if (unlinkat(dir_fd, names[i], 0) == 0)
            rc = directory_sync(dir_fd, ".", err);
        else if (errno != ENOENT)
            rc = err_sys(err, errno, "removing the %s file", names[i]);
    }
    return rc;
}

static int blank_name(int dir_fd, const char *name, struct err *err) {
    if (CRASH_POINT("replica", renameat(dir_fd, text_of("%s" BLANK, name), dir_fd, name)) != 0)
        return err_sys(err, errno, "renaming the %s file", name);
    return directory_sync(dir_fd, ".", err);
}

static int blanks_make(const struct worker *w, int dir_fd, struct backing_device *ret_image,
                       struct backing_device *ret_meta, struct err *err) {
    int rc = files_delete(dir_fd, err);
    if (rc == 0) rc = loop_open(w, dir_fd, REPLICA_META BLANK, O_CREAT | O_EXCL, ret_meta, err);
    if (rc == 0) rc = loop_open(w, dir_fd, REPLICA_IMAGE BLANK, O_CREAT | O_EXCL, ret_image, err);
    if (rc == 0) rc = drbd_create_md(w, ret_meta->path, err);
    if (rc == 0) rc = blank_name(dir_fd, REPLICA_IMAGE, err);
    if (rc == 0) rc = blank_name(dir_fd, REPLICA_META, err);
    if (rc) (void)files_delete(dir_fd, NULL);
    return rc;
}

static bool is_missing(int dir_fd, const char *name) {
    return faccessat(dir_fd, name, F_OK, 0) != 0 && errno == ENOENT;
}

/* ---- a trashed image ---- */

static const char *trashed_entry(const struct worker *w) {
    char path[VOLUME_PATH_BYTES];
    return text_of("%s", point_path(REPLICAS_DIRECTORY, "", w->job.metadata.order.trashed_image, path));
}

static const char *trashed_image(const struct worker *w) {
    return text_of("%s/" POINT_IMAGE, trashed_entry(w));
}

static bool has_trashed_image(const struct worker *w) {
    return w->job.metadata.order.trashed_image && !is_missing(w->work_fd, trashed_image(w));
}

/* Readers of the restore point hold a lock on the image, and must not see it change. */
static int trashed_image_release(const struct worker *w, struct err *err) {
    int fd = file_open(w->work_fd, trashed_image(w), 0, err);
    if (fd < 0) return fd;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) return err_set(err, ERR_BUSY, "its restore point is being read");
    if (CRASH_POINT("replica", unlinkat(w->work_fd, trashed_image(w), 0)) != 0)
        return err_sys(err, errno, "taking the image from the trash");
    int rc = directory_sync(w->work_fd, trashed_entry(w), err);
    if (rc == 0) (void)point_directory_discard(w->work_fd, trashed_entry(w), NULL);
    (void)close(fd);
    return rc;
}

int backing_claim(const struct worker *w, struct err *err) {
    return has_trashed_image(w) ? trashed_image_release(w, err) : 0;
}

/* The restore point keeps its link to the image until the first write, so a restore that fails earlier loses nothing. A
 * secondary exists only once the primary serves, and can give its link up at once. */
static int trashed_image_take(const struct worker *w, int dir_fd, struct err *err) {
    int rc = files_delete(dir_fd, err);
    if (rc) return rc;
    if (CRASH_POINT("replica", linkat(w->work_fd, trashed_image(w), dir_fd, REPLICA_IMAGE, 0)) != 0)
        return err_sys(err, errno, "linking the image from the trash");
    rc = directory_sync(dir_fd, ".", err);
    if (rc == 0 && !side_is_primary(&w->job.metadata, w->job.self)) rc = trashed_image_release(w, err);
    if (rc) return rc;
    struct backing_device meta;
    rc = loop_open(w, dir_fd, REPLICA_META BLANK, O_CREAT | O_EXCL, &meta, err);
    if (rc == 0) rc = drbd_create_md(w, meta.path, err);
    return rc ? rc : blank_name(dir_fd, REPLICA_META, err);
}

static bool may_take_trashed_image(const struct worker *w) {
    const struct replica_metadata *m = &w->job.metadata;
    return has_trashed_image(w) && (side_awaits_trashed_image(m, w->job.self) || side_discards(&m->order, w->job.self));
}

/* ---- attaching, growing and deleting ---- */

/* A minor that has connected without a disk has the primary's size, and rejects a smaller disk. A failure is left for
 * ACT_RESIZE to report. */
static void stale_files_grow(const struct worker *w, int dir_fd) {
    const char *const names[] = {REPLICA_META, REPLICA_IMAGE};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        int fd = file_open(dir_fd, names[i], 0, NULL);
        if (fd < 0 || file_grow(w, fd, names[i], NULL)) return;
    }
}

int backing_open(const struct worker *w, struct backing_device *ret_image, struct backing_device *ret_meta,
                 struct err *err) {
    int dir_fd = directory_open(w, err);
    if (dir_fd < 0) return dir_fd;
    bool lacks_files = is_missing(dir_fd, REPLICA_IMAGE) || is_missing(dir_fd, REPLICA_META);
    if (lacks_files && may_take_trashed_image(w)) {
        int rc = trashed_image_take(w, dir_fd, err);
        if (rc) return rc;
    } else if (lacks_files) {
        if (side_may_be_blank(&w->job.metadata, w->job.self)) return blanks_make(w, dir_fd, ret_image, ret_meta, err);
        return err_set(err, ERR_NOT_FOUND, "the primary's image or meta file is missing; restore it to %.60s/%.60s",
                       w->job.work, w->place.directory);
    }
    if (side_discards(&w->job.metadata.order, w->job.self)) stale_files_grow(w, dir_fd);
    int rc = loop_open(w, dir_fd, REPLICA_META, 0, ret_meta, err);
    if (rc == 0) rc = loop_open(w, dir_fd, REPLICA_IMAGE, 0, ret_image, err);
    return rc ? rc : drbd_apply_activity_log(w, ret_meta->path, err);
}

static int loop_grow(const struct worker *w, int dir_fd, const char *name, struct err *err) {
    char loop[32];
    if (!kernel_loop_find(w->number, name, loop))
        return err_set(err, ERR_NOT_FOUND, "the %s file is not attached", name);
    int fd = file_open(dir_fd, name, 0, err);
    int rc = fd < 0 ? fd : file_grow(w, fd, name, err);
    if (rc) return rc;
    (void)loop_disable_discard(loop); /* An earlier release may have attached it. */
    holes_reserve(fd);
    fd = open(text_of("/dev/%s", loop), O_RDONLY | O_CLOEXEC);
    return fd >= 0 && ioctl(fd, LOOP_SET_CAPACITY, 0UL) == 0 ? 0 : err_sys(err, errno, "growing %s", loop);
}

int backing_grow(const struct worker *w, struct err *err) {
    int dir_fd = directory_open(w, err);
    int rc = dir_fd < 0 ? dir_fd : loop_grow(w, dir_fd, REPLICA_META, err);
    return rc ? rc : loop_grow(w, dir_fd, REPLICA_IMAGE, err);
}

/* If the disk is full, deleting `meta` frees enough space for the next attempt. The image of a restore that has failed
 * is still in the trash. */
static int image_trash(const struct worker *w, int dir_fd, struct err *err) {
    if (!w->job.trash.len || is_missing(dir_fd, REPLICA_IMAGE)) return 0;
    if (has_trashed_image(w) && side_is_primary(&w->job.metadata, w->job.self)) return 0;
    int entry = point_entry_make(w->work_fd, REPLICAS_DIRECTORY, &w->job.trash, err);
    if (unlinkat(dir_fd, REPLICA_META, 0) != 0 && errno != ENOENT) return err_sys(err, errno, "removing the meta file");
    return entry < 0 ? entry : dir_rename("point trash", dir_fd, REPLICA_IMAGE, entry, POINT_IMAGE, err);
}

int backing_delete(const struct worker *w, bool metadata_too, struct err *err) {
    int dir_fd = directory_open(w, err);
    if (dir_fd < 0) return dir_fd == ERR_NOT_FOUND ? 0 : dir_fd;
    int rc = image_trash(w, dir_fd, err);
    if (rc == 0) rc = files_delete(dir_fd, err);
    if (rc || !metadata_too) return rc;
    rc = tree_remove(w->work_fd, w->place.directory, err);
    return rc ? rc : directory_sync(w->work_fd, REPLICAS_DIRECTORY, err);
}
