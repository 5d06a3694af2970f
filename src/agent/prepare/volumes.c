/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/common/mount_calls.h"
#include "agent/prepare/host_mounts.h"
#include "agent/prepare/named_volume.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/secret_files.h"
#include "agent/prepare/storage.h"
#include "base/check.h"
#include "wire/secrets/job_identity.h"
#include "wire/overlay/proxy_file.h"
#include "wire/uri.h"

/* That is how the GPU of another task is mounted. crun would lift "nodev" unless it is told it again. */
static bool is_barred(int fd) {
    struct statvfs st;
    return fstatvfs(fd, &st) == 0 && st.f_flag & ST_NODEV && st.f_flag & ST_RDONLY;
}

static int mount_keep(struct mounts *mounts, int fd, const char *target, uint64_t attributes, struct err *err) {
    struct mount_attr attr = {.attr_set = attributes};
    struct stat st;
    CHECK(mounts->n < sizeof mounts->items / sizeof *mounts->items);
    if (fd < 0 || fstat(fd, &st) != 0 || sys_mount_setattr(fd, "", AT_EMPTY_PATH | AT_RECURSIVE, &attr) != 0)
        return err_sys(err, errno, "creating the mount");
    if (S_ISCHR(st.st_mode) && is_barred(fd)) attributes |= MOUNT_ATTR_NODEV;
    mounts->items[mounts->n++] = (struct mounted){fd, target, S_ISDIR(st.st_mode), attributes};
    return 0;
}

int mounts_add(struct mounts *mounts, int source, const char *target, uint64_t attributes, struct err *err) {
    int fd = sys_open_tree(source, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE);
    return mount_keep(mounts, fd, target, attributes, err);
}

static int tmpfs_make(const struct container_volume *v) {
    const char *const options[][2] = {
        {"size", v->bytes ? text_of("%" PRIu64, v->bytes) : NULL}, {"mode", v->mode}, {"uid", v->uid}, {"gid", v->gid}};
    int fs = sys_fsopen("tmpfs", FSOPEN_CLOEXEC);
    if (fs < 0) return -1;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (options[i][1] && sys_fsconfig(fs, FSCONFIG_SET_STRING, options[i][0], options[i][1]) != 0) return -1;
    return sys_fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL) == 0 ? sys_fsmount(fs, FSMOUNT_CLOEXEC, 0) : -1;
}

static int source_open(const struct job *job, const struct container_volume *v, struct err *err) {
    if (v->kind == VOLUME_HOST) return host_mount_open(job, v->source, err);
    if (v->kind == VOLUME_DEVICE) return host_path_open(job, v->source, err);
    const char *sandbox = v->of_parent ? job->order->parent_sandbox : job->order->sandbox;
    if (!sandbox) return err_set(err, ERR_INVALID, "the container has no parent");
    int parent = path_open(AT_FDCWD, sandbox, O_PATH, 0);
    int fd = parent < 0 ? -1 : path_make(parent, v->source, false, &job->user);
    if (fd < 0 && errno == ELOOP) return err_set(err, ERR_INVALID, "path %.150s contains a symbolic link", v->source);
    return fd >= 0 ? fd : err_sys(err, errno, "making %.150s", v->source);
}

static int volume_open(const struct job *job, const struct container_volume *v, const char *image,
                       struct mounts *mounts, struct err *err) {
    bool devices = v->kind == VOLUME_DEVICE || job->request.privileged;
    uint64_t attributes = (v->read_only ? MOUNT_ATTR_RDONLY : 0) | (v->no_exec ? MOUNT_ATTR_NOEXEC : 0) |
                          (devices ? 0 : MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID);
    if (v->kind == VOLUME_TMPFS) return mount_keep(mounts, tmpfs_make(v), v->target, attributes, err);
    if (v->kind == VOLUME_SECRET) {
        const Conclave__Secrets__Item *item = secret_find(job, ITEM_USE(MOUNT), v->target);
        int fd = item ? secret_mount_make(job, item, err) : err_set(err, ERR_NOT_FOUND, "the secret was not received");
        return fd < 0 ? fd : mount_keep(mounts, fd, v->target, attributes, err);
    }
    if (v->no_copy) image = NULL;
    int source = storage_of(job, v)        ? storage_open(job, v, image, err)
                 : v->kind == VOLUME_NAMED ? named_volume_open(job, v, image, err)
                                           : source_open(job, v, err);
    return source < 0 ? source : mounts_add(mounts, source, v->target, attributes, err);
}

static int by_target(const void *a, const void *b) {
    return strcmp(((const struct container_volume *)a)->target, ((const struct container_volume *)b)->target);
}

/* The runtime cannot create mount points in a read-only mount. An uploaded directory is the task's private copy, so
 * they are added here. The runtime reports one that could not be created. */
static int mount_points_add(const struct job *job, const struct mounted *parent, const struct mounted *end,
                            struct err *err) {
    struct mount_attr writable = {.attr_clr = MOUNT_ATTR_RDONLY}, original = {.attr_set = parent->attributes};
    for (const struct mounted *m = parent + 1; parent->directory && m < end; m++) {
        if (!path_within(m->target, parent->target) || sys_mount_setattr(parent->fd, "", AT_EMPTY_PATH, &writable) != 0)
            continue;
        (void)close(path_make(parent->fd, m->target + strlen(parent->target), !m->directory, &job->user));
        if (sys_mount_setattr(parent->fd, "", AT_EMPTY_PATH, &original) != 0)
            return err_sys(err, errno, "making %.150s read-only", parent->target);
    }
    return 0;
}

static int proxy_file_mount(struct job *job, struct mounts *mounts, struct err *err) {
    job->step = "mount the proxy's configuration";
    int source = path_open(AT_FDCWD, job->order->proxy_directory, O_PATH | O_DIRECTORY, 0);
    if (source < 0) return err_sys(err, errno, "opening %.150s", job->order->proxy_directory);
    return mounts_add(mounts, source, PROXY_FILE_MOUNT,
                      MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOEXEC | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID, err);
}

/* A container may change its user, so every user in it can read the token. The task's directory is first closed to
 * the users of the host. */
static int identity_mount(struct job *job, struct mounts *mounts, struct err *err) {
    job->step = "mount the job's identity";
    int source = path_open(AT_FDCWD, job->order->identity_directory, O_PATH | O_DIRECTORY, 0);
    if (source < 0 || fchmodat(source, "..", 0700, 0) != 0 ||
        (fchmodat(source, JOB_TOKEN_FILE, 0444, 0) != 0 && errno != ENOENT))
        return err_sys(err, errno, "opening %.150s", job->order->identity_directory);
    return mounts_add(mounts, source, JOB_IDENTITY_MOUNT,
                      MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOEXEC | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID, err);
}

int mounts_open(struct job *job, const char *image, struct mounts *mounts, struct err *err) {
    struct container_request *r = &job->request;
    const struct mounted *opened = mounts->items + mounts->n;
    int rc = host_mounts_await(job, err);
    if (rc == 0) rc = named_volumes_lock(job, err);
    qsort(r->volumes, r->volume_n, sizeof *r->volumes, by_target);
    for (size_t i = 0; rc == 0 && i < r->volume_n; i++) {
        job->step = text_of("mount the volume %.150s", r->volumes[i].target);
        rc = volume_open(job, &r->volumes[i], image, mounts, err);
    }
    for (size_t i = 0; rc == 0 && i < r->volume_n; i++)
        if (r->volumes[i].kind == VOLUME_SECRET) rc = mount_points_add(job, &opened[i], opened + r->volume_n, err);
    if (rc == 0 && job->order->proxy_directory) rc = proxy_file_mount(job, mounts, err);
    if (rc == 0 && job->order->identity_directory) rc = identity_mount(job, mounts, err);
    return rc ? rc : host_mounts_report(job, err);
}

static int attach(const struct mounted *m, int target, struct err *err) {
    if (target >= 0 && sys_move_mount(m->fd, "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) == 0)
        return 0;
    return err_sys(err, errno, "attaching a %s there", m->directory ? "directory" : "file");
}

int mount_attach_below(const struct job *job, const struct mounted *m, int dir_fd, const char *path, struct err *err) {
    return attach(m, path_make(dir_fd, path, !m->directory, &job->user), err);
}

/* The shim shares the mounts of a plain command and runs as root, so the paths that it uses must stay as they are. */
static int attach_absolute(const struct job *job, const struct mounted *m, struct err *err) {
    const char *const kept[] = {"/proc", "/sys", "/dev/null", job->order->work};
    int target = path_open(AT_FDCWD, m->target, O_PATH, 0);
    if (target < 0) return err_sys(err, errno, "for a task without an image, the path must exist on the agent");
    const char *real = path_of(target);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        if (!*real || path_within(real, kept[i]) || path_within(kept[i], real))
            return err_set(err, ERR_FORBIDDEN, "a task without an image cannot mount a volume over or inside %.150s",
                           kept[i]);
    return attach(m, target, err);
}

int mounts_attach(struct job *job, const struct mounts *mounts, struct err *err) {
    int sandbox = path_open(AT_FDCWD, job->order->sandbox, O_PATH, 0), rc = 0;
    for (size_t i = 0; rc == 0 && i < mounts->n; i++) {
        const struct mounted *m = &mounts->items[i];
        job->step = text_of("mount the volume %.150s", m->target);
        if (*m->target == '/')
            rc = attach_absolute(job, m, err);
        else if (uri_is_output(m->target))
            rc = err_set(err, ERR_FORBIDDEN, "the path is reserved for the task's output");
        else
            rc = mount_attach_below(job, m, sandbox, m->target, err);
    }
    return rc;
}
