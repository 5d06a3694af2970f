/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/mount_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "agent/common/mount_records.h"
#include "agent/prepare/paths.h"
#include "base/text_file.h"
#include "wire/system_paths.h"

#define POLL_MS               250
#define LINKS_MAX             40
#define WALK_FDS              16
#define EMPTY_DIRECTORIES_MAX 1000 /* a larger tree counts as data */
#define ZFS_MAGIC             0x2fc12fc1
#define SEPARATE              " separate" /* ends the record of a mount point that is_separate */
#define IN_MEMORY             "tmpfs "
#define MISSING_TEXT                                                                                                   \
    "the disk at %.100s is not mounted: mount it, or start without its data with conclave agent accept-mount"

/* ---- paths ---- */

/* Like realpath, but the path and the targets of its links may be missing. Returns NULL for a loop of links. */
static const char *path_resolve(const char *path) {
    char real[PATH_MAX], target[PATH_MAX], *known = text_of("%s", path);
    const char *rest = "";
    for (unsigned links = 0; !realpath(*known ? known : "/", real);) {
        ssize_t len = readlink(known, target, sizeof target);
        char *slash = strrchr(known, '/');
        if (!slash || (len > 0 && ++links > LINKS_MAX)) return NULL;
        if (len <= 0) rest = text_of("%s%s", slash, rest);
        *slash = '\0';
        if (len > 0) known = text_of("%s/%.*s", *target == '/' ? "" : known, (int)len, target);
    }
    return path_normalise(text_of("%s%s", real, rest), target) ? text_of("%s", target) : NULL;
}

/* Returns the resolved path, or NULL if the path is exempt. */
static const char *guarded_path(const struct job *job, const char *path) {
    char *shared = text_of("%s", job->order->shared_paths ? job->order->shared_paths : "");
    for (char *one, tidy[PATH_MAX]; (one = strsep(&shared, ":")) != NULL;)
        if (*one && path_normalise(one, tidy) && path_within(path, tidy)) return NULL;
    const char *real = host_path_is_system(path) ? NULL : path_resolve(path);
    if (!real || host_path_is_system(real)) return NULL;
    return real;
}

static bool is_mount_point(const char *path) {
    struct statx st;
    return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &st) == 0 && st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static unsigned directories_seen;

/* Administrators mark bare mount points with empty files such as .keep or not-mounted. */
static bool is_marker(const char *name, const struct stat *st) {
    return S_ISREG(st->st_mode) && st->st_size == 0 && (*name == '.' || strcasestr(name, "mount"));
}

static int on_entry(const char *path, const struct stat *st, int kind, struct FTW *place) {
    if (kind == FTW_F) return !is_marker(path + place->base, st);
    return kind != FTW_D || ++directories_seen > EMPTY_DIRECTORIES_MAX;
}

/* Empty directories are not data: packages and other containers create them while the disk is missing. */
static bool has_files(const char *path) {
    directories_seen = 0;
    return nftw(path, on_entry, WALK_FDS, FTW_PHYS) > 0;
}

/* ---- a missing disk ---- */

static int work_open(const struct job *job) {
    return path_open(AT_FDCWD, job->order->work, O_PATH | O_DIRECTORY, 0);
}

static bool is_expected(int work_fd, const char *point) {
    char record[MOUNT_RECORD_BYTES];
    return mount_record_load(work_fd, point, record) && strcmp(record, MOUNT_ACCEPTED) != 0;
}

/* Whether the file system at the mount point is neither that of its parent directory nor the root file system. */
static bool is_separate(const char *point) {
    char above[PATH_MAX + sizeof "/.."];
    struct stat own, parent, root;
    (void)snprintf(above, sizeof above, "%s/..", point);
    if (stat(point, &own) != 0 || stat(above, &parent) != 0 || stat("/", &root) != 0) return true;
    return own.st_dev != parent.st_dev && own.st_dev != root.st_dev;
}

/* A bind mount from a missing disk still succeeds, but it shows a directory of the underlying file system. */
static bool is_mounted(int work_fd, const char *point) {
    char record[MOUNT_RECORD_BYTES];
    bool was_separate = mount_record_load(work_fd, point, record) && strstr(record, SEPARATE);
    return is_mount_point(point) && (!was_separate || is_separate(point));
}

/* Goes up from the path to its current mount point. Returns true if it stops at a recorded one before that. */
static bool unmounted_find(int work_fd, const char *real, char ret_point[PATH_MAX]) {
    (void)snprintf(ret_point, PATH_MAX, "%s", real);
    while (!is_mounted(work_fd, ret_point)) {
        if (is_expected(work_fd, ret_point)) return true;
        if (!mount_path_ascend(ret_point)) {
            memcpy(ret_point, "/", sizeof "/");
            break;
        }
    }
    return false;
}

struct nested_search {
    const struct job *job;
    int work_fd;
    const char *path, *real; /* the host path as it is given, and resolved */
    const char *missing;
};

/* x-shared-paths names a disk by the path that the task uses, which may contain links. */
static bool nested_is_guarded(const struct nested_search *s, const char *point) {
    return guarded_path(s->job, text_of("%s%s", s->path, point + strlen(s->real))) != NULL;
}

/* A mount point that is gone was removed on purpose, as after ejecting a removable disk or destroying a dataset. */
static bool nested_is_bare(const struct nested_search *s, const char *point) {
    struct stat st;
    if (!is_expected(s->work_fd, point) || is_mounted(s->work_fd, point)) return false;
    return lstat(point, &st) == 0 && S_ISDIR(st.st_mode) && nested_is_guarded(s, point);
}

static void nested_missing_find(void *ctx, const char *point) {
    struct nested_search *s = ctx;
    if (s->missing && strcmp(s->missing, point) < 0) return; /* An outer disk must be mounted first. */
    if (nested_is_bare(s, point) && !has_files(point)) s->missing = text_of("%s", point);
}

const char *mount_guard_missing(const struct job *job, const char *path) {
    char point[PATH_MAX];
    const char *real = job->order->guards_mounts ? guarded_path(job, path) : NULL;
    if (!real || !host_path_permitted(job, real)) return NULL;
    struct nested_search search = {job, work_open(job), path, real, NULL};
    if (unmounted_find(search.work_fd, real, point) && !has_files(real))
        search.missing = text_of("%s", point);
    else
        mount_nested_visit(search.work_fd, real, nested_missing_find, &search);
    (void)close(search.work_fd);
    return search.missing;
}

int mount_guard_check(const struct job *job, const char *path, struct err *err) {
    const char *point = mount_guard_missing(job, path);
    if (!point) return 0;
    int work_fd = work_open(job);
    mount_path_remember(work_fd, point, path);
    (void)close(work_fd);
    return err_set(err, ERR_NOT_FOUND, MISSING_TEXT, point);
}

bool mount_guard_released(const struct job *job, const char *path) {
    int work_fd = work_open(job);
    bool released = mount_path_is_released(work_fd, path);
    (void)close(work_fd);
    return released;
}

static bool is_removed(int fd) {
    struct stat st;
    return fd >= 0 && fstat(fd, &st) == 0 && st.st_nlink == 0;
}

/* Files that appear meanwhile do not end the wait, because they may be the first part of a restore. */
int mount_guard_await(const struct job *job, const char *point, bool *ret_accepted, struct err *err) {
    int work_fd = work_open(job), note = -1;
    bool is_rebound = is_mount_point(point) && !is_mounted(work_fd, point);
    const char *kind = is_rebound ? MOUNT_NOTE_REBOUND : MOUNT_NOTE_MISSING;
    job_progress(job, text_of("Waiting because " MISSING_TEXT, point));
    while (is_expected(work_fd, point) && !is_removed(note) && !is_mounted(work_fd, point)) {
        if (note < 0) note = mount_note_open(work_fd, point, kind);
        (void)poll(NULL, 0, POLL_MS);
    }
    *ret_accepted = !is_expected(work_fd, point) || (is_rebound && !is_separate(point) && is_mounted(work_fd, point));
    mount_note_unlock(point, kind);
    if (note >= 0) (void)close(note);
    (void)close(work_fd);
    if (*ret_accepted || is_mount_point(point)) return 0;
    return err_set(err, ERR_IO,
                   "%.100s is mounted now, but this host's mount propagation is private, so only a new task can use it",
                   point);
}

/* ---- another file system ---- */

/* Device numbers change between boots, and most file systems derive f_fsid from them. The birth time of the root
 * directory is stable where it is stored on disk. Returns NULL if the mount point needs no record. */
static const char *identity_of(const char *point) {
    struct statfs fs;
    struct statx st;
    unsigned long long id = 0;
    if (statfs(point, &fs) != 0 || statx(AT_FDCWD, point, 0, STATX_TYPE | STATX_INO | STATX_BTIME, &st) != 0)
        return NULL;
    uint32_t type = (uint32_t)fs.f_type;
    if (!S_ISDIR(st.stx_mode) || !mount_point_holds_data(point, type == TMPFS_MAGIC)) return NULL;
    if (type == EXT4_SUPER_MAGIC || type == TMPFS_MAGIC) memcpy(&id, &fs.f_fsid, sizeof id);
    if (type == TMPFS_MAGIC) {
        char boot[40];
        (void)text_file_read(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot, sizeof boot);
        return text_of(IN_MEMORY "%.36s:%llx", boot, id);
    }
    if (type != EXT4_SUPER_MAGIC && type != XFS_SUPER_MAGIC && type != BTRFS_SUPER_MAGIC && type != ZFS_MAGIC)
        return text_of("%x", type);
    return text_of("%x %llx %llu %lld.%u", type, id, (unsigned long long)st.stx_ino, (long long)st.stx_btime.tv_sec,
                   st.stx_btime.tv_nsec);
}

/* A tmpfs is expected to be new after each boot. */
static bool may_replace(const char *record, const char *identity) {
    if (!*record || !strcmp(record, MOUNT_ACCEPTED) || !strcmp(record, MOUNT_UNIDENTIFIED)) return true;
    return !strncmp(record, IN_MEMORY, strlen(IN_MEMORY)) && strncmp(record, identity, strcspn(record, ":")) != 0;
}

/* The original identity is kept, so that the return of the original disk causes no warning. A task does not fail for a
 * record that cannot be saved, and the next task tries again. */
static bool identity_matches(int work_fd, const char *point) {
    char record[MOUNT_RECORD_BYTES];
    const char *identity = identity_of(point);
    if (!identity) return true;
    if (is_separate(point)) identity = text_of("%s" SEPARATE, identity);
    (void)mount_record_load(work_fd, point, record);
    if (!may_replace(record, identity)) return !strcmp(record, identity);
    (void)mount_record_save(work_fd, point, identity, NULL);
    return true;
}

static void change_note(const struct nested_search *s, const char *point, const char *kind) {
    int note = s->job->order->guards_mounts ? mount_note_open(s->work_fd, point, kind) : -1;
    if (note >= 0) (void)close(note);
}

static void nested_record(void *ctx, const char *point) {
    const struct nested_search *s = ctx;
    if (!nested_is_guarded(s, point) || !is_mounted(s->work_fd, point) || !identity_of(point)) return;
    mount_nested_add(s->work_fd, point);
    if (!identity_matches(s->work_fd, point)) change_note(s, point, MOUNT_NOTE_CHANGED);
}

static void nested_bare_note(void *ctx, const char *point) {
    if (nested_is_bare(ctx, point)) change_note(ctx, point, MOUNT_NOTE_BARE);
}

/* A path that a task mounts without its original disk exists already, so accepting that state must not release it. */
void mount_guard_record(const struct job *job, const char *path) {
    char point[PATH_MAX];
    const char *real = guarded_path(job, path);
    if (!real) return;
    struct nested_search search = {job, work_open(job), path, real, NULL};
    bool is_bare = unmounted_find(search.work_fd, real, point);
    bool is_original = !is_bare && identity_matches(search.work_fd, point);
    if (!is_original) change_note(&search, point, is_bare ? MOUNT_NOTE_BARE : MOUNT_NOTE_CHANGED);
    if (is_original && is_expected(search.work_fd, point))
        mount_path_remember(search.work_fd, point, path);
    else
        mount_path_forget(search.work_fd, path);
    mount_table_visit_below(real, job->order->work, nested_record, &search);
    mount_nested_visit(search.work_fd, real, nested_bare_note, &search);
    (void)close(search.work_fd);
}
