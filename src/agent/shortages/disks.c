/* SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "agent/common/disk_usage.h"
#include "agent/common/path_open.h"
#include "agent/common/preparer.h"
#include "agent/common/pushed_files.h"
#include "agent/shortages/mounts.h"
#include "agent/store/task_dir.h"
#include "agent/volumes/disk/replica_place.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/map.h"

#define BLOCK_BYTES   512
#define WALK_MS       10000 /* for one directory tree; what was counted until then is a lower bound */
#define RESERVE_PARTS 20    /* By default, ext4 reserves one such part for root. */

struct disk {
    struct survey *survey;
    const struct mounts *mounts;
    const char *device; /* as in struct local_mount */
    dev_t dev;
    bool inodes;                /* They are measured instead of bytes. */
    uint64_t total, free, used; /* `free` excludes what is reserved for root */
    uint64_t threshold;
    uint64_t deadline_ms;
    struct map open_inodes;
};

/* Returns whether the file system is full. An active shortage ends at twice its threshold. */
static bool disk_read(struct disk *d, const char *path, bool active) {
    struct statvfs fs;
    struct stat st;
    uint64_t times = active ? 2 : 1;
    if (statvfs(path, &fs) != 0 || stat(path, &st) != 0) return false;
    d->dev = st.st_dev;
    d->inodes = fs.f_favail < room_inodes_threshold(fs.f_files) * times;
    d->total = d->inodes ? fs.f_files : fs.f_blocks * fs.f_frsize;
    d->free = d->inodes ? fs.f_favail : fs.f_bavail * fs.f_frsize;
    d->used = d->total - (d->inodes ? fs.f_ffree : fs.f_bfree * fs.f_frsize);
    d->threshold = d->inodes ? room_inodes_threshold(d->total) : room_disk_threshold(d->total);
    return d->free < d->threshold * times;
}

static bool may_continue(void *ctx) {
    const struct disk *d = ctx;
    return !*d->survey->closing && clock_mono_ms() < d->deadline_ms;
}

/* disk_walk_new crosses no mount point, so the walk starts from a descriptor of the directory itself. A task
 * can replace parts of a nested host path with links, and each btrfs subvolume has its own st_dev. */
static uint64_t path_measure(struct disk *d, const char *path, bool is_host_path) {
    struct stat st;
    uint64_t amount = 0;
    if (*d->survey->closing) return 0;
    int fd = path_open(d->survey->work_fd, path, O_PATH | O_NOFOLLOW, is_host_path ? RESOLVE_NO_SYMLINKS : 0);
    if (fd < 0) return 0;
    if (fstat(fd, &st) == 0 && (is_host_path || st.st_dev == d->dev)) {
        struct disk_walk *walk = disk_walk_new(fd, ".", UINT64_MAX);
        amount = d->inodes ? 1 : (uint64_t)st.st_blocks * BLOCK_BYTES;
        d->deadline_ms = clock_mono_ms() + WALK_MS;
        if (walk) {
            (void)disk_walk_run(walk, may_continue, d);
            amount += d->inodes ? disk_walk_entries(walk) : disk_walk_bytes(walk);
        }
        disk_walk_free(walk);
    }
    (void)close(fd);
    return amount;
}

/* ---- volumes and host paths ---- */

/* Data that several services or none have mounted is reported under its own name. */
static void data_tally(struct disk *d, const char *path, const char *name, bool has_plain_files) {
    const char *user = NULL;
    for (size_t i = 0; i < d->mounts->written_count; i++) {
        const struct written_path *w = &d->mounts->written[i];
        if (mount_path_within(w->path, path)) user = !user || !strcmp(user, w->user) ? w->user : "";
    }
    bool has_user = user && *user;
    tally_volume(d->survey, has_user ? user : name, has_user ? name : "", has_plain_files ? path : "",
                 path_measure(d, path, false));
}

static void entries_visit(struct disk *d, const char *parent, const char *name,
                          void (*visit)(struct disk *d, const char *parent, const char *name)) {
    char path[PATH_MAX];
    TEXT_SET(path, "%s/%s", parent, name);
    DIR *dir = opendir(path);
    if (!dir) return;
    for (const struct dirent *e; (e = readdir(dir));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) visit(d, path, e->d_name);
    (void)closedir(dir);
}

/* The directory of a replicated volume has a dot and a hash after the volume's name. */
static void volume_tally(struct disk *d, const char *parent, const char *name) {
    char path[PATH_MAX], label[SHORTAGE_USER_BYTES] = "volume snapshots and trash";
    bool replicated = !strcmp(parent + strlen(d->survey->work), "/" REPLICAS_DIRECTORY);
    const char *end = replicated ? strrchr(name, '.') : NULL;
    TEXT_SET(path, "%s/%s", parent, name);
    if (*name != '.') TEXT_SET(label, VOLUME_LABEL "%.*s", end ? (int)(end - name) : NAME_MAX, name);
    data_tally(d, path, label, !replicated && *name != '.');
}

static void role_tally(struct disk *d, const char *parent, const char *name) {
    entries_visit(d, parent, name, volume_tally);
}

/* Returns the innermost path on this disk, other than `except`, that contains `path` and that a task has mounted. */
static const struct written_path *written_around(const struct disk *d, const char *path,
                                                 const struct written_path *except) {
    const struct written_path *innermost = NULL;
    for (size_t i = 0; i < d->mounts->written_count; i++) {
        const struct written_path *w = &d->mounts->written[i];
        if (w == except || strcmp(w->mount->device, d->device) != 0 || !mount_path_within(path, w->path)) continue;
        if (!innermost || mount_path_within(w->path, innermost->path)) innermost = w;
    }
    return innermost;
}

/* A file counts for the innermost host path that contains it, so a service that mounts a whole disk is not blamed for
 * the directories of other services. */
static void host_paths_tally(struct disk *d) {
    const struct written_path *all = d->mounts->written;
    int64_t *amounts = calloc(d->mounts->written_count + 1, sizeof *amounts);
    if (!amounts) return;
    for (size_t i = 0; i < d->mounts->written_count; i++) {
        if (mount_path_within(all[i].path, d->survey->work) || strcmp(all[i].mount->device, d->device) != 0) continue;
        const struct written_path *parent = written_around(d, all[i].path, &all[i]);
        int64_t amount = (int64_t)path_measure(d, all[i].path, true);
        amounts[i] += amount;
        if (parent && parent->mount == all[i].mount) amounts[parent - all] -= amount;
    }
    for (size_t i = 0; i < d->mounts->written_count; i++) {
        char label[MOUNT_PATH_BYTES];
        if (amounts[i] <= 0) continue;
        TEXT_SET(label, "host path %s", all[i].path);
        tally_add(d->survey, *all[i].user ? all[i].user : label, *all[i].user ? label : "", (uint64_t)amounts[i]);
    }
    free(amounts);
}

/* ---- open files that no directory walk finds ---- */

static bool is_same_inode(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return *(const uint64_t *)key == value;
}

static bool inode_is_new(struct disk *d, uint64_t inode) {
    uint64_t hash = hash64_of(&inode, sizeof inode);
    if (!inode || map_get(&d->open_inodes, hash, is_same_inode, NULL, &inode)) return false;
    map_put(&d->open_inodes, hash, inode);
    return true;
}

/* AT_STATX_DONT_SYNC keeps a network file system from asking its server. */
static bool cached_stat(int dir_fd, const char *path, struct statx *ret) {
    unsigned mask = STATX_TYPE | STATX_NLINK | STATX_INO | STATX_BLOCKS | STATX_MNT_ID;
    return statx(dir_fd, path, AT_STATX_DONT_SYNC, mask, ret) == 0;
}

/* The files of a writable layer have the device number of the overlay, but take space beside the task's sandbox. */
static bool is_in_layer(const struct disk *d, const struct open_file *file, const struct statx *st) {
    const struct surveyed_task *task = survey_owner(d->survey, file->process);
    struct statx root;
    struct stat container;
    return task && task->has_image && st->stx_mask & STATX_MNT_ID && cached_stat(file->dir_fd, "../root", &root) &&
           root.stx_mnt_id == st->stx_mnt_id && fstatat(d->survey->work_fd, task->container, &container, 0) == 0 &&
           container.st_dev == d->dev;
}

/* Whether the process is writing to a file of the host that was not counted yet, such as a log. In a task's mount
 * namespace, the same path may mean another file. */
static bool writes_elsewhere(const struct disk *d, const struct open_file *file, const struct statx *st) {
    const struct surveyed_task *task = survey_owner(d->survey, file->process);
    struct stat link;
    struct statx on_host;
    if ((task && task->has_image) || mount_path_within(file->target, d->survey->work)) return false;
    if (fstatat(file->dir_fd, file->name, &link, AT_SYMLINK_NOFOLLOW) != 0 || !(link.st_mode & S_IWUSR)) return false;
    return !written_around(d, file->target, NULL) && cached_stat(AT_FDCWD, file->target, &on_host) &&
           on_host.stx_ino == st->stx_ino;
}

static void on_file(void *ctx, const struct open_file *file) {
    struct disk *d = ctx;
    struct statx st;
    if (*file->target != '/' || !cached_stat(file->dir_fd, file->name, &st) || !S_ISREG(st.stx_mode)) return;
    bool on_disk = makedev(st.stx_dev_major, st.stx_dev_minor) == d->dev, deleted = st.stx_nlink == 0;
    bool counts = deleted ? on_disk || is_in_layer(d, file, &st) : on_disk && writes_elsewhere(d, file, &st);
    if (!counts || !inode_is_new(d, st.stx_ino)) return;
    uint64_t amount = d->inodes ? 1 : st.stx_blocks * BLOCK_BYTES;
    struct surveyed_task *task = survey_owner(d->survey, file->process);
    tally_process(d->survey, file->process, deleted ? "deleted files that are still open" : file->target, amount);
    if (task && !deleted) task->held -= amount; /* The file outlives the task. */
}

/* ---- file systems ---- */

/* What a copy has to free to end the shortage. What is free now does not count, because it may be gone by then. A
 * container that runs as root can also have used root's reserve, which is refilled first. */
static uint64_t relief_needed(const struct disk *d) {
    uint64_t reserve = d->inodes || d->free ? 0 : d->total / RESERVE_PARTS;
    return 2 * d->threshold + reserve - MIN(reserve, d->total - d->used);
}

static void disk_describe(struct disk *d, const char *where, struct shortage *ret) {
    struct survey *s = d->survey;
    unsigned shift = d->inodes ? 0 : 20;
    TEXT_SET(ret->text, "only %" PRIu64 " of %" PRIu64 " %s are free %s", d->free >> shift, d->total >> shift,
             d->inodes ? "inodes" : "MB of disk space", where);
    for (size_t i = 0; i < s->task_count; i++) {
        char path[TASK_PATH_MAX];
        task_dir_path(s->tasks[i].container, s->tasks[i].id, path);
        tally_task(s, &s->tasks[i], "temporary files (writable layer, /tmp and sandbox)", path_measure(d, path, false));
    }
    entries_visit(d, s->work, VOLUMES_DIRECTORY, role_tally);
    entries_visit(d, s->work, REPLICAS_DIRECTORY, volume_tally);
    tally_add(s, "images and cached downloads", "", path_measure(d, CACHE_DIRECTORY, false));
    tally_add(s, "pushed images", "", path_measure(d, PUSHED_DIRECTORY, false));
    host_paths_tally(d);
    for (const struct process *p = NULL; (p = survey_process_next(s, p));)
        survey_open_files(s, p, on_file, d);
    map_done(&d->open_inodes);
    tally_finish(s, (struct tally_terms){.bytes = !d->inodes, .needed = relief_needed(d), .used = d->used}, ret);
}

static const char *work_device(const struct survey *s, const struct mounts *mounts) {
    const struct local_mount *best = NULL;
    for (size_t i = 0; i < mounts->local_count; i++) {
        const struct local_mount *m = &mounts->local[i];
        if (mount_path_within(s->work, m->point) && (!best || strlen(m->point) >= strlen(best->point))) best = m;
    }
    return best ? best->device : "";
}

static bool other_is_full(struct disk *d, const struct local_mount *mount, const char *work) {
    d->device = mount->device;
    return strcmp(mount->device, work) != 0 &&
           disk_read(d, mount->point, d->survey->report.of[SHORTAGE_OTHER_DISK].active);
}

/* Reports the first full file system that a task has mounted for writing. */
static void others_survey(struct disk *d, const char *work) {
    const struct local_mount *full = NULL;
    char where[80];
    for (size_t i = 0; !full && i < d->mounts->written_count; i++)
        if (other_is_full(d, d->mounts->written[i].mount, work)) full = d->mounts->written[i].mount;
    struct shortage *shortage = shortage_set(d->survey, SHORTAGE_OTHER_DISK, full != NULL);
    if (!full) return;
    TEXT_SET(where, "on %s", full->point);
    TEXT_SET(shortage->remedy, "delete files on that file system, or enlarge it");
    disk_describe(d, where, shortage);
}

/* If the path is too long, the alarm keeps its general advice. */
static void work_remedy_set(const struct survey *s, struct shortage *ret) {
    TEXT_SET(ret->remedy, "free up space on the file system of %s (--work-dir)%s", s->work,
             s->lacks[ROOM_DISK] ? "" : ", or move volumes to another machine");
    if (strlen(ret->remedy) == sizeof ret->remedy - 1) *ret->remedy = '\0';
    survey_ascii_force(ret->remedy);
}

void disks_survey(struct survey *s) {
    struct shortage *of_work = shortage_set(s, SHORTAGE_WORK_DISK, s->lacks[ROOM_DISK] || s->lacks[ROOM_WORK]);
    struct mounts mounts;
    struct disk disk = {.survey = s, .mounts = &mounts};
    if (of_work) work_remedy_set(s, of_work);
    if (!s->full) return;
    mounts_read(s, &mounts);
    const char *work = work_device(s, &mounts);
    bool any_full = of_work != NULL;
    for (size_t i = 0; !any_full && i < mounts.local_count; i++)
        any_full = other_is_full(&disk, &mounts.local[i], work);
    if (any_full) mounts_read_written(s, &mounts);
    others_survey(&disk, work);
    if (of_work) {
        disk = (struct disk){.survey = s, .mounts = &mounts, .device = work};
        (void)disk_read(&disk, s->work, true);
        if (disk.total) disk_describe(&disk, "for tasks", of_work);
    }
    mounts_done(&mounts);
}
