/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/storage_fill.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/mount_calls.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/tool.h"
#include "base/files/tree.h"

#define SEED  ".conclave-seed"
#define DRAFT SEED "-" /* and the container's id */

#ifndef MOUNT_ATTR_NOSYMFOLLOW
#define MOUNT_ATTR_NOSYMFOLLOW 0x00200000
#endif

static DIR *listing_open(int dir_fd, const char *name) {
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? NULL : fdopendir(fd);
}

static const char *name_next(DIR *dir) {
    const struct dirent *e;
    while ((e = readdir(dir)) != NULL && (!strcmp(e->d_name, ".") || !strcmp(e->d_name, ".."))) {
    }
    return e ? e->d_name : NULL;
}

static bool is_draft(const char *name) {
    return !strncmp(name, DRAFT, strlen(DRAFT));
}

/* A directory that root may not list belongs to somebody already. */
static bool is_blank(int dir_fd) {
    DIR *dir = listing_open(dir_fd, ".");
    const char *name;
    if (!dir) return false;
    errno = 0;
    while ((name = name_next(dir)) != NULL && is_draft(name)) {
    }
    bool blank = !name && errno == 0;
    (void)closedir(dir);
    return blank;
}

static bool owner_give(int root, const struct stat *image) {
    return fchownat(root, ".", image->st_uid, image->st_gid, 0) == 0 &&
           fchmodat(root, ".", image->st_mode & 07777, 0) == 0;
}

/* A file that is there stays, because a copy may use it already. NFS has no RENAME_NOREPLACE. */
static int seed_unpack(int root, struct err *err) {
    DIR *dir = listing_open(root, SEED);
    struct stat st;
    int rc = 0;
    if (!dir) return 0;
    for (const char *name; rc == 0 && (name = name_next(dir)) != NULL;)
        if (fstatat(root, name, &st, AT_SYMLINK_NOFOLLOW) != 0 &&
            CRASH_POINT("storage seed", renameat(dirfd(dir), name, root, name)) != 0 && errno != ENOENT &&
            errno != ESTALE && errno != EEXIST && errno != ENOTEMPTY)
            rc = err_sys(err, errno, "moving %.100s from the image into the volume", name);
    (void)closedir(dir);
    if (rc || !(dir = listing_open(root, "."))) return rc;
    for (const char *name; (name = name_next(dir)) != NULL;)
        if (is_draft(name)) (void)tree_remove(root, name, NULL);
    (void)closedir(dir);
    (void)tree_remove(root, SEED, NULL);
    return 0;
}

/* Others can write the volume meanwhile. So cp gets a mount on which no link of theirs leads it to the host's files. */
static int draft_make(int root, const char *draft, int source, struct err *err) {
    int guarded = sys_open_tree(root, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
    const struct mount_attr attr = {.attr_set = MOUNT_ATTR_NOSYMFOLLOW | MOUNT_ATTR_NODEV};
    if (guarded < 0 || sys_mount_setattr(guarded, "", AT_EMPTY_PATH, &attr) != 0)
        return err_sys(err, errno, "requires Linux 5.14 or later");
    const char *from = text_of("/proc/%d/fd/%d/.", (int)getpid(), source);
    const char *to = text_of("/proc/%d/fd/%d/%s", (int)getpid(), guarded, draft);
    int rc = tool_run(&(struct tool){.argv = ARGV("cp", "-a", from, to), .seconds = TOOL_SECONDS_LONG}, err);
    int made = rc ? -1 : openat(root, draft, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (rc == 0 && (made < 0 || CRASH_POINT("storage seed", syncfs(made)) != 0))
        rc = err_sys(err, errno, "syncing the files");
    if (made >= 0) (void)close(made);
    (void)close(guarded);
    return rc;
}

static int seed_make(const struct job *job, const char *name, int root, int source, struct err *err) {
    const char *draft = text_of(DRAFT "%s", job->order->container_id);
    job_progress(job, text_of("Populating the new volume %s from the image", name));
    int rc = draft_make(root, draft, source, err);
    if (rc == 0 && is_blank(root) && CRASH_POINT("storage seed", renameat(root, draft, root, SEED)) != 0)
        rc = err_sys(err, errno, "renaming the files");
    (void)tree_remove(root, draft, NULL);
    if (rc == 0 || !is_blank(root)) return 0; /* Another copy may have been quicker. */
    const char *text = text_of("%s", err->text), *cause = strrchr(text, ':');
    return err_set(err, rc, "copying image files into the volume%s%.100s; set the nocopy option to leave it empty",
                   cause ? "" : ": ", cause ? cause : text);
}

int storage_fill(const struct job *job, const struct container_volume *v, const char *image, int root,
                 struct err *err) {
    struct statvfs fs;
    struct stat st;
    int source = image_directory_open(image, v->target), rc = 0;
    if (source < 0) return 0;
    if (fstatvfs(root, &fs) == 0 && !(fs.f_flag & ST_RDONLY) && fstat(source, &st) == 0) {
        bool blank = is_blank(root);
        if (blank) (void)owner_give(root, &st); /* A server that squashes root keeps its own. */
        if (blank && !is_blank(source)) rc = seed_make(job, v->source, root, source, err);
        if (rc == 0) rc = seed_unpack(root, err);
    }
    (void)close(source);
    return rc;
}
