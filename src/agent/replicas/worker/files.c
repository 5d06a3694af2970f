/* SPDX-License-Identifier: Apache-2.0
 * Each action mounts the file system in a namespace of its own, so the mount goes with the process. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/replicas/kernel.h"
#include "agent/replicas/worker/worker.h"
#include "agent/volumes/disk/restore_intent.h"

#define EXT4_RESIZE  _IOW('f', 16, uint64_t) /* EXT4_IOC_RESIZE_FS; its argument is the number of blocks */
#define COPY_SECONDS (7 * 24 * 3600)

static int plain_inspect(const struct worker *w, struct volume_place *ret, struct volume_state *ret_state,
                         struct err *err) {
    volume_place_set(ret, w->work_fd, w->job.role_directory, w->job.metadata.order.view.name);
    return volume_inspect(ret, ret_state, err);
}

int plain_discard(const struct worker *w, struct err *err) {
    struct volume_place plain;
    struct volume_state s;
    int rc = plain_inspect(w, &plain, &s, err);
    if (rc || !s.marked || !uuid_same(s.mark.id, w->job.metadata.order.view.mark)) return rc;
    if (volume_condition(&s) == FOUND(REPLACED)) return 0;
    if (w->job.trash.len && volume_has_directory(&s)) {
        /* The device has the same files, so a full disk must not keep the volume from serving. */
        rc = volume_move_to_trash(&plain, &w->job.trash, err);
        if (rc == 0 || !disk_room_lacked(err)) return rc;
    }
    return volume_discard(&plain, err);
}

/* Copies the entry `name` of one directory into another. "." is all of it, with its own owner, mode and times. */
static int copy(int from_fd, const char *name, int to_fd, struct err *err) {
    const char *from = text_of("/proc/%d/fd/%d/%s", (int)getpid(), from_fd, name);
    return program_run(ARGV("cp", "-a", from, text_of("/proc/%d/fd/%d/", (int)getpid(), to_fd)), COPY_SECONDS, err);
}

/* The stamp belongs to one directory. */
static int data_copy(int from_fd, int to_fd, struct err *err) {
    int rc = copy(from_fd, ".", to_fd, err);
    (void)fremovexattr(to_fd, VOLUME_STAMP);
    return rc;
}

/* A preparer that was killed may have left the image's files half moved. */
static int source_open(const struct volume_place *p, int *ret_data, int *ret_notes, struct err *err) {
    int rc = volume_whole_check(p, err);
    if (rc) return rc;
    *ret_notes = volume_notes_open(p);
    *ret_data = *ret_notes < 0 ? -1 : volume_directory_open(p);
    if (*ret_data < 0) return err_sys(err, errno, "opening the directory");
    return volume_seed_finish(*ret_notes, *ret_data, err);
}

static int file_system_sync(int fd, struct err *err) {
    return CRASH_POINT("replica copy", syncfs(fd)) == 0 ? 0 : err_sys(err, errno, "writing the files");
}

/* ---- into the device ---- */

static int plain_open(const struct worker *w, int *ret_data, int *ret_notes, struct err *err) {
    const struct replica_view *view = &w->job.metadata.order.view;
    struct volume_place plain;
    struct volume_state s;
    struct statx st = {0};
    int rc = plain_inspect(w, &plain, &s, err);
    if (rc) return rc;
    if (volume_condition(&s) != FOUND(KEPT) || !volume_has_mark(&s, view->mark, view->generation))
        return err_set(err, ERR_NOT_FOUND, "the volume directory is missing or was replaced");
    rc = source_open(&plain, ret_data, ret_notes, err);
    if (rc == 0 && statx(*ret_data, "", AT_EMPTY_PATH, 0, &st) == 0 && st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
        return err_set(err, ERR_BUSY, "cannot remove %.100s because a disk is mounted on it", plain.directory);
    return rc;
}

/* The usage type is fixed, because that of a small device would not suit it after it has grown. */
static int file_system_make(const struct worker *w, struct volume_place *ret, struct err *err) {
    int rc = program_run(ARGV("mkfs.ext4", "-q", "-F", "-T", "default", "-b", text_of("%d", BLOCK_BYTES), "-m", "0",
                              "-E", "nodiscard,lazy_itable_init=1", text_of("/dev/drbd%s", w->minor)),
                         COPY_SECONDS, err);
    if (rc == 0) rc = replica_namespace_enter(err);
    if (rc == 0) rc = replica_mount(w->place.run, ret, err);
    if (rc == 0 && (mkdirat(ret->work_fd, ret->directory, 0755) != 0 || mkdirat(ret->work_fd, ret->notes, 0700) != 0))
        rc = err_sys(err, errno, "creating the directories");
    return rc;
}

int files_fill(struct worker *w, struct err *err) {
    static const char *const kept[] = {NOTE_BLANK, NOTE_UNOWNED, NOTE_SHIPPED, NOTE_DRAFT, NOTE_ORIGIN};
    struct volume_place inner;
    int data = -1, notes = -1;
    int rc = plain_open(w, &data, &notes, err);
    if (rc == 0) rc = file_system_make(w, &inner, err);
    if (rc) return rc;
    rc = data_copy(data, volume_directory_open(&inner), err);
    for (size_t i = 0; rc == 0 && i < sizeof kept / sizeof *kept; i++)
        if (faccessat(notes, kept[i], F_OK, 0) == 0) rc = copy(notes, kept[i], volume_notes_open(&inner), err);
    if (rc == 0) rc = file_system_sync(inner.work_fd, err);
    struct statvfs st;
    if (rc && fstatvfs(inner.work_fd, &st) == 0 && (st.f_bavail < st.f_blocks / 50 || !st.f_favail))
        return err_set(err, ERR_LIMIT, "the data exceeds the volume size of %" PRIu64 " MiB; increase the size",
                       w->job.metadata.order.view.size >> 20);
    return rc;
}

/* ---- out of it ---- */

int files_empty(struct worker *w, struct err *err) {
    const struct replica_view *view = &w->job.metadata.order.view;
    struct volume_mark mark = {.phase = MARK_KEPT, .generation = view->generation};
    struct volume_place inner, plain;
    struct volume_state s;
    int data = -1, notes = -1;
    memcpy(mark.id, view->mark, sizeof mark.id);
    memcpy(mark.role, view->role, sizeof mark.role);
    int rc = replica_namespace_enter(err);
    if (rc == 0) rc = replica_mount(w->place.run, &inner, err);
    if (rc == 0) rc = source_open(&inner, &data, &notes, err);
    if (rc == 0) rc = plain_discard(w, err);
    if (rc == 0) rc = plain_inspect(w, &plain, &s, err);
    if (rc) return rc;
    if (!volume_is_replaceable(&s, view->mark))
        return err_set(err, ERR_EXISTS, "a conflicting directory exists; remove %.100s", plain.directory);
    int staged = volume_stage(&plain, err);
    rc = staged < 0 ? staged : data_copy(data, staged, err);
    if (rc == 0) rc = file_system_sync(staged, err);
    if (rc == 0) rc = volume_install(&plain, &mark, err);
    if (rc) volume_unstage(&plain);
    return rc;
}

/* ---- beside its users ---- */

static int root_open(const struct worker *w, struct err *err) {
    struct volume_place inner;
    int rc = replica_namespace_enter(err);
    if (rc == 0) rc = replica_mount_open(w->place.run, &inner, err);
    return rc ? rc : inner.work_fd;
}

int files_grow(struct worker *w, struct err *err) {
    uint64_t blocks = kernel_device_bytes(text_of("drbd%s", w->minor)) / BLOCK_BYTES;
    int fd = root_open(w, err);
    if (fd < 0) return fd;
    return ioctl(fd, EXT4_RESIZE, &blocks) == 0 ? file_system_sync(fd, err) : err_sys(err, errno, "ext4 refuses");
}

/* What cannot be written counts as used, so a volume that is full shows its whole size. */
int files_measure(struct worker *w, struct err *err) {
    struct statvfs st;
    int fd = root_open(w, err);
    if (fd < 0) return fd;
    if (fstatvfs(fd, &st) != 0) return err_sys(err, errno, "querying the file system");
    uint64_t available = st.f_favail ? (uint64_t)st.f_bavail * st.f_frsize : 0;
    uint64_t size = kernel_device_bytes(text_of("drbd%s", w->minor));
    (void)dprintf(STDERR_FILENO, "%" PRIu64 "\n", size > available ? size - available : 0);
    return 0;
}
