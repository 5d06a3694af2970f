/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/host_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/prepare/mount_guard.h"
#include "agent/prepare/paths.h"
#include "wire/task_labels.h"

/* ---- a missing directory ---- */

static bool is_missing(const char *path) {
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* Returns a missing directory at or above the path that must not be made, or NULL. */
static const char *unmade_find(const struct job *job, const char *path) {
    char *rest = text_of("%s", job->order->unmade_paths);
    if (!strcmp(rest, LABEL_NONE)) return path;
    for (const char *one; (one = strsep(&rest, ":")) != NULL;)
        if (*one && path_within(path, one) && is_missing(one)) return one;
    return NULL;
}

/* Links are followed only as far as the path exists, and the permission is judged by where they lead. Returns the last
 * directory that exists, or -1 if the path is not permitted. */
static int parent_open(const struct job *job, const char *path, const char **ret_rest) {
    char *known = text_of("%s", path);
    int parent = -1;
    for (char *slash; parent < 0 && (slash = strrchr(known, '/')) != NULL;) {
        *slash = '\0';
        parent = path_open(AT_FDCWD, *known ? known : "/", O_PATH | O_DIRECTORY, 0);
    }
    const char *rest = path + strlen(known), *real = parent < 0 ? "" : path_of(parent);
    if (!*real || !host_path_permitted(job, text_of("%s%s", strcmp(real, "/") ? real : "", rest))) return -1;
    *ret_rest = rest;
    return parent;
}

/* The path is made below an open directory, so nobody can swap a part meanwhile. As under Docker, root owns it. */
static int directory_make(const struct job *job, const char *path, struct err *err) {
    const char *rest = NULL;
    int parent = parent_open(job, path, &rest);
    if (parent < 0) return 0;
    mode_t mask = umask(0);
    int fd = path_make(parent, rest, false, &(struct job_user){.uid = geteuid(), .gid = getegid()}), sys = errno;
    (void)umask(mask);
    (void)close(parent);
    if (fd < 0) return err_sys(err, sys, "creating the directory %.150s on this agent", path);
    (void)close(fd);
    return 0;
}

/* ---- a missing disk ---- */

static bool list_covers(const char *list, const char *path) {
    char *rest = text_of("%s", list);
    for (const char *one; (one = strsep(&rest, ":")) != NULL;)
        if (*one && path_within(path, one)) return true;
    return false;
}

static bool would_create(const struct job *job, const char *path) {
    return job->order->unmade_paths && is_missing(path) && !unmade_find(job, path);
}

/* A reader cannot write data to the wrong disk, and its disk may be optional, so it starts if it can. A one-off command
 * mounts everything read-only by default, but it is of no use without the data that its service has written. */
static bool starts_without_disk(const struct job *job, const struct container_volume *v) {
    const char *written = job->order->unmade_paths;
    if (!v->read_only) return false;
    if (is_missing(v->source)) return would_create(job, v->source);
    return !job_is_one_off(job) || !written || !list_covers(written, v->source);
}

int host_mounts_await(struct job *job, struct err *err) {
    const struct container_request *r = &job->request;
    const char *points[sizeof r->volumes / sizeof *r->volumes] = {0};
    int rc = 0;
    /* Several paths may be on one disk, so all are examined before the first wait ends. */
    for (size_t i = 0; i < r->volume_n; i++)
        if (r->volumes[i].kind == VOLUME_HOST && !starts_without_disk(job, &r->volumes[i]))
            points[i] = mount_guard_missing(job, r->volumes[i].source);
    for (size_t i = 0; rc == 0 && i < r->volume_n; i++) {
        const char *path = r->volumes[i].source;
        bool accepted = false;
        for (const char *point = points[i]; rc == 0 && point; point = mount_guard_missing(job, path)) {
            job->step = text_of("mount the volume %.150s", r->volumes[i].target);
            rc = mount_guard_await(job, point, &accepted, err);
        }
        if (rc || r->volumes[i].kind != VOLUME_HOST || !is_missing(path)) continue;
        if (accepted || mount_guard_released(job, path)) rc = directory_make(job, path, err);
    }
    return rc;
}

int host_mount_open(const struct job *job, const char *path, struct err *err) {
    int fd = host_path_open(job, path, err);
    if (fd >= 0 || !job->order->unmade_paths || !is_missing(path)) return fd;
    const char *unmade = unmade_find(job, path);
    if (unmade && fd == ERR_FORBIDDEN) return fd;
    if (unmade)
        return err_set(err, ERR_NOT_FOUND,
                       "%.70s is missing on this agent: restore it, or, if it appears in conclave volume ls, use "
                       "volume abandon to start without its data",
                       unmade);
    int rc = directory_make(job, path, err);
    return rc ? rc : host_path_open(job, path, err);
}

/* All paths are examined, so that one accept-mount releases them all. */
int host_mounts_check_disks(struct job *job, struct err *err) {
    const struct container_request *r = &job->request;
    int rc = 0;
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++) {
        if (v->kind != VOLUME_HOST || starts_without_disk(job, v) || !mount_guard_check(job, v->source, err)) continue;
        job->step = text_of("mount the volume %.150s", v->target);
        rc = err->code;
    }
    return rc;
}

int host_mount_check(const struct job *job, const char *path, struct err *err) {
    const char *rest;
    bool creates = would_create(job, path) || (is_missing(path) && mount_guard_released(job, path));
    if (creates && parent_open(job, path, &rest) >= 0) return 0;
    int fd = creates ? host_path_open(job, path, err) : host_mount_open(job, path, err);
    return fd < 0 ? fd : 0;
}

/* ---- whose files they are ---- */

/* The values of f_type in statfs(2). */
static const uint32_t remote_types[] = {
    0x00006969, /* NFS */
    0x0000517b, /* SMB */
    0xff534d42, /* CIFS */
    0xfe534d42, /* SMB 2 */
    0x65735546, /* FUSE, and so GlusterFS, SSHFS and virtiofs */
    0x00c36400, /* CephFS */
    0x01021997, /* 9P */
    0x5346414f, /* OpenAFS */
    0x6b414653, /* the kernel's AFS */
    0x73757245, /* Coda */
    0x7461636f, /* OCFS2 */
    0x01161970, /* GFS2 */
    0x61636673, /* ACFS */
    0x0bd00bd0, /* Lustre */
    0x47504653, /* GPFS */
    0x19830326, /* BeeGFS */
    0x20030528, /* OrangeFS */
    0xaad7aaea, /* PanFS */
    0xbeefdead, /* StorNext */
    0x786f4256, /* shared folders of VirtualBox */
};

static bool is_remote(const char *path) {
    struct statfs fs;
    struct stat st;
    if (stat(path, &st) != 0 || statfs(path, &fs) != 0) return false;
    for (size_t i = 0; i < sizeof remote_types / sizeof *remote_types; i++)
        if ((uint32_t)fs.f_type == remote_types[i]) return true;
    if (fs.f_type == TMPFS_MAGIC && path_within(path, "/run")) return true;
    return !S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode);
}

/* A path for which the list has no space counts as local, which loses no data. */
int host_mounts_report(const struct job *job, struct err *err) {
    const struct container_request *r = &job->request;
    const char *list = "";
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++)
        if (v->kind == VOLUME_HOST && !is_remote(v->source)) mount_guard_record(job, v->source);
    if (!job->order->unmade_paths) return 0;
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++)
        if (v->kind == VOLUME_HOST && strlen(list) + strlen(v->source) + 2 <= HOST_PATHS_BYTES && is_remote(v->source))
            list = text_of("%s%s%s", list, *list ? ":" : "", v->source);
    return file_replace(job->dir_fd, PREPARER_HOST_PATHS, list, strlen(list), false, err);
}
