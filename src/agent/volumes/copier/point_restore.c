/* SPDX-License-Identifier: Apache-2.0
 * The actions of a restore (enum restore_action). */
#include <errno.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/volumes/copier/point_modes.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/copier/tree_copy.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/disk/replica_place.h"
#include "base/err_cause.h"
#include "base/files/tree.h"

#define SPARE_BYTES  (256u << 10) /* in a replica, for its notes and extent trees */
#define SPARE_INODES 32

static uint64_t megabytes(uint64_t bytes) {
    return (bytes + (1u << 20) - 1) >> 20;
}

static int file_system_sync(int fd, struct err *err) {
    return CRASH_POINT("restore copy", syncfs(fd)) == 0 ? 0 : err_sys(err, errno, "writing the files");
}

static int target_reserve(const struct restore_request *request, uint64_t bytes, struct err *err) {
    char notice[DISK_NOTICE_BYTES];
    int fd = dir_open(COPIER_FD_DIRECTORY, request->target);
    if (fd < 0) return err_sys(err, errno, "opening %s", request->target);
    /* Below the reserve, the agent would evict other restore points for the sake of running tasks. */
    uint64_t needed = bytes + disk_room_of(fd).reserve;
    if (disk_space_await(COPIER_FD_CACHE, fd, needed, DISK_OPTIONAL)) return 0;
    return err_with_cause(err, ERR_CAUSE_DISK_FULL,
                          err_set(err, ERR_LIMIT,
                                  "not enough disk space: the restore needs %" PRIu64 " MB, and %" PRIu64
                                  " MB are free; free some space and try again%s",
                                  megabytes(needed), disk_room_of(fd).bytes >> 20,
                                  disk_notice_get(COPIER_FD_CACHE, notice)));
}

/* `root_fd` is an entry or a replica, with an empty data directory. */
static int content_copy(int data_fd, int notes_fd, int root_fd, struct err *err) {
    int data = dir_open(root_fd, POINT_DATA), notes = data < 0 ? -1 : dir_open(root_fd, POINT_NOTES);
    if (notes < 0) return err_sys(err, errno, "opening the target directory");
    int rc = point_notes_copy(notes_fd, notes, err);
    return rc ? rc : tree_copy(data_fd, data, err);
}

static uint64_t source_bytes(const struct restore_request *request, struct tree_usage usage) {
    return MAX(request->bytes, usage.bytes); /* The walk counts only a part of the files that snapshots share. */
}

/* The source is verified first, so that nothing is evicted for a damaged one. */
static int stage(const struct restore_request *request, struct err *err) {
    struct point_source source;
    int rc = point_source_open(COPIER_FD_DIRECTORY, request->source, &source, err);
    if (rc == 0) rc = point_source_verify(&source, err);
    if (rc || request->action == RESTORE_VERIFY) return rc;
    rc = target_reserve(request, request->reflinks ? 0 : source_bytes(request, tree_usage_of(source.data_fd)), err);
    int target = dir_open(COPIER_FD_DIRECTORY, request->target);
    if (rc == 0) rc = content_copy(source.data_fd, source.notes_fd, target, err);
    return rc ? rc : file_system_sync(target, err);
}

static int admit(const struct restore_request *request, struct err *err) {
    int target = dir_open(COPIER_FD_DIRECTORY, request->target);
    if (target < 0) return err_sys(err, errno, "opening %s", request->target);
    int rc = point_download_check(target, err);
    return rc ? rc : file_system_sync(target, err);
}

static int seal(const struct restore_request *request, struct err *err) {
    int target = dir_open(COPIER_FD_DIRECTORY, request->target);
    if (target < 0) return err_sys(err, errno, "opening %s", request->target);
    if (!dir_has(target, POINT_DATA) || !dir_has(target, POINT_NOTES) || dir_has(target, POINT_IMAGE))
        return err_set(err, ERR_IO, "the source has not sent the directories of a restore point");
    (void)unlinkat(target, POINT_MANIFEST, 0); /* It describes the inodes of the source. */
    (void)unlinkat(target, POINT_METADATA, 0);
    int rc = tree_seal(target, NULL, err);
    return rc ? rc : file_system_sync(target, err);
}

/* ---- replicated volumes ---- */

static int fit(const struct restore_request *request, const struct volume_place *replica, struct err *err) {
    struct point_source source;
    struct statvfs st;
    int rc = point_source_open(COPIER_FD_DIRECTORY, request->source, &source, err);
    if (rc) return rc;
    const struct tree_usage usage = tree_usage_of(source.data_fd);
    const struct tree_usage current = tree_usage_of(volume_directory_open(replica));
    if (fstatvfs(replica->work_fd, &st) != 0) return err_sys(err, errno, "querying the file system");
    if (!st.f_favail) /* The intent needs one before anything is deleted. */
        return err_set(err, ERR_LIMIT, "the volume has no free inodes; delete a file in it, or increase x-size");
    uint64_t capacity = (uint64_t)(st.f_blocks - (st.f_bfree - st.f_bavail)) * st.f_frsize;
    uint64_t needed = source_bytes(request, usage);
    needed += needed / 200 + SPARE_BYTES;
    if (needed <= capacity && usage.inodes + SPARE_INODES <= st.f_files)
        return target_reserve(request, current.bytes, err);
    return err_with_cause(err, ERR_CAUSE_DISK_FULL,
                          err_set(err, ERR_LIMIT,
                                  "the restore point (%" PRIu64 " MB, %" PRIu64 " files) does not fit into the volume "
                                  "(%" PRIu64 " MB, %" PRIu64 " files); increase x-size, or restore with --as",
                                  megabytes(needed), usage.inodes, capacity >> 20, (uint64_t)st.f_files));
}

/* Half-restored data is worthless, and the restore that left it has already kept the data before it. */
static int set_aside(const struct restore_request *request, const struct volume_place *replica, int notes_fd,
                     struct err *err) {
    struct tree_size size;
    if (faccessat(notes_fd, NOTE_RESTORING, F_OK, 0) == 0) return 0;
    int data = volume_directory_open(replica), target = dir_open(COPIER_FD_DIRECTORY, request->target);
    if (data < 0 || target < 0) return err_sys(err, errno, "opening the directory");
    int rc = volume_seed_finish(notes_fd, data, err);
    if (rc == 0) rc = target_reserve(request, tree_usage_of(data).bytes, err);
    if (rc == 0) rc = content_copy(data, notes_fd, target, err);
    if (rc == 0) rc = tree_seal(target, &size, err);
    return rc ? rc : file_system_sync(target, err);
}

/* The first sync makes the deleted blocks available again. */
static int install(const struct restore_request *request, const struct volume_place *replica, int notes_fd,
                   struct err *err) {
    struct point_source source;
    if (restore_intent_is_finished(replica, &request->intent)) return file_system_sync(notes_fd, err);
    if (request->action == RESTORE_PROBE) return err_set(err, ERR_NOT_FOUND, "the restore has not finished");
    int rc = point_source_open(COPIER_FD_DIRECTORY, request->source, &source, err);
    if (rc == 0) rc = restore_intent_begin(replica, NULL, err);
    if (rc == 0) rc = tree_remove(notes_fd, NOTE_SEED, err);
    if (rc == 0) rc = CRASH_POINT("restore clear", tree_remove(replica->work_fd, replica->directory, err));
    if (rc == 0) rc = file_system_sync(notes_fd, err);
    if (rc == 0) rc = dir_make_all(replica->work_fd, replica->directory, err);
    if (rc == 0) rc = content_copy(source.data_fd, source.notes_fd, replica->work_fd, err);
    if (rc == 0) rc = file_system_sync(notes_fd, err);
    return rc ? rc : restore_intent_finish(replica, &request->intent, err);
}

/* The copier mounts the replica as a task does, so a demotion kills it. The lock waits for an earlier copier that was
 * killed in the middle of a system call. */
static int replica_act(const struct restore_request *request, struct err *err) {
    struct volume_place replica;
    int rc = replica_namespace_enter(err);
    if (rc == 0) rc = replica_mount_open(request->run, &replica, err);
    if (rc) return rc;
    if (request->action == RESTORE_FIT) return fit(request, &replica, err);
    int notes = volume_notes_open(&replica);
    if (notes < 0 || flock(notes, LOCK_EX) != 0) return err_sys(err, errno, "locking the volume metadata");
    if (request->action == RESTORE_SET_ASIDE) return set_aside(request, &replica, notes, err);
    return install(request, &replica, notes, err);
}

int point_restore(struct err *err) {
    static struct restore_request request;
    if (fread(&request, sizeof request, 1, stdin) != 1) return err_set(err, ERR_CLOSED, "the agent disconnected");
    if (request.action == RESTORE_RESERVE) return target_reserve(&request, request.bytes, err);
    if (request.action == RESTORE_VERIFY || request.action == RESTORE_STAGE) return stage(&request, err);
    if (request.action == RESTORE_ADMIT) return admit(&request, err);
    if (request.action == RESTORE_SEAL) return seal(&request, err);
    return replica_act(&request, err);
}
