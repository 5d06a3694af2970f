/* SPDX-License-Identifier: Apache-2.0
 * A data directory that begins with a snapshot. See archive.h. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/owner.h"
#include "base/rng.h"
#include "consensus/log/archive_private.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/file_moves.h"
#include "consensus/log/identity.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/vote.h"

#define ASIDE "before-" /* begins the names of directories with files of before, also those of recover apply */

static bool look(const char *dir, const char *name, struct stat *ret) {
    char path[PATH_MAX + 300];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return lstat(path, ret) == 0;
}

static bool exists(const char *dir, const char *name) {
    struct stat st;
    return look(dir, name, &st);
}

/* ---- what may be in the directory ---- */

/* The files of a directory that is being made. */
static bool is_part(const char *name) {
    struct snapshot_id id;
    return !strcmp(name, VOTE_FILE) || !strcmp(name, KNOWN_NODES_FILE) || !strcmp(name, IDENTITY_FILE) ||
           !strncmp(name, DISK_TEMP_PREFIX, strlen(DISK_TEMP_PREFIX)) || snapshot_name_parse(name, &id);
}

static bool is_neutral(const char *name) {
    return !strcmp(name, ".") || !strcmp(name, "..") || !strcmp(name, DISK_LOCK_FILE) ||
           !strcmp(name, IDENTITY_UNFINISHED) || !strcmp(name, DISK_TEMP_PREFIX IDENTITY_UNFINISHED) ||
           !strcmp(name, DISK_KEY_FILE) || !strcmp(name, DISK_BACKUP_DIRECTORY) || !strcmp(name, "lost+found") ||
           !strncmp(name, ASIDE, strlen(ASIDE));
}

static int expect_free(const char *path, struct err *err) {
    bool unfinished = exists(path, IDENTITY_UNFINISHED);
    DIR *d = opendir(path);
    if (!d) return errno == ENOENT ? 0 : err_sys(err, errno, "open %.150s", path);
    int rc = 0;
    for (const struct dirent *e; rc == 0 && (e = readdir(d));)
        if (!is_neutral(e->d_name) && !(unfinished && is_part(e->d_name)))
            rc = err_set(err, ERR_EXISTS, "%.120s already exists and is not empty (%.40s): %s", path, e->d_name,
                         exists(path, IDENTITY_FILE) ? "add --set-aside to move this master's files to a subdirectory"
                                                     : "specify an empty directory");
    (void)closedir(d);
    return rc;
}

/* ---- making it ---- */

static void remove_part(void *data, const char *name) {
    struct err ignored;
    if (is_part(name)) (void)disk_remove(data, name, &ignored);
}

static int fill(struct disk *disk, const struct identity *identity, const struct archive *archive, struct err *err) {
    struct vote vote = {0};
    bool repair = false;
    struct fault fault;
    int rc = identity_format(disk, identity, err);
    if (rc == 0) rc = vote_read(disk, identity, &vote, &repair, &fault, err);
    if (rc) return rc;
    vote.version++;
    vote.term = archive->term;
    rc = vote_write(disk, identity, &vote, err);
    return rc == 0 ? archive_put(disk, identity->cluster_id, archive, err) : rc;
}

static int unfinished_end(struct disk *disk, struct err *err) {
    int rc = disk_remove(disk, IDENTITY_UNFINISHED, err);
    return rc == 0 ? disk_sync_dir(disk, err) : rc;
}

/* If it fails, what it has made is removed again. A directory that was unfinished before stays so. */
static int make(struct disk *disk, const struct identity *identity, const struct archive *archive, struct err *err) {
    struct err ignored;
    struct fault fault;
    bool before = identity_unfinished(disk, &fault);
    int rc = disk_replace(disk, IDENTITY_UNFINISHED, "", 0, err);
    if (rc == 0) rc = disk_list(disk, remove_part, disk, err);
    if (rc == 0) rc = disk_sync_dir(disk, err);
    if (rc == 0) rc = fill(disk, identity, archive, err);
    if (rc == 0) return unfinished_end(disk, err);
    if (disk_list(disk, remove_part, disk, &ignored) == 0 && disk_sync_dir(disk, &ignored) == 0 && !before)
        (void)unfinished_end(disk, &ignored);
    return rc;
}

/* Calls one of the functions below with the directory locked. */
static int locked(const char *path, int (*work)(struct disk *disk, void *ctx, struct err *err), void *ctx,
                  struct err *err) {
    uv_loop_t loop;
    struct disk *disk = NULL;
    CHECK(uv_loop_init(&loop) == 0);
    int rc = disk_file_open(path, &loop, &disk, err);
    if (rc == 0) rc = work(disk, ctx, err);
    if (disk) disk_close(disk);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return rc;
}

struct founding {
    const char *path;
    struct identity identity;
    const struct archive *archive;
};

static int found(struct disk *disk, void *ctx, struct err *err) {
    const struct founding *f = ctx;
    int rc = expect_free(f->path, err); /* once more: a master may have run here meanwhile */
    return rc == 0 ? make(disk, &f->identity, f->archive, err) : rc;
}

int archive_found(const char *path, const uint8_t cluster_id[16], uint64_t node_id, const struct archive *archive,
                  struct err *err) {
    struct founding f = {
        .path = path, .identity = {.node_id = node_id, .created_ms = clock_wall_ms()}, .archive = archive};
    struct owner owner;
    struct rng rng;
    char lock[PATH_MAX + 8];
    memcpy(f.identity.cluster_id, cluster_id, 16);
    rng_seed_system(&rng);
    while (f.identity.directory == 0)
        f.identity.directory = rng_next(&rng);
    int rc = expect_free(path, err); /* before anything is made there, even a lock */
    if (rc) return rc;
    (void)snprintf(lock, sizeof lock, "%s/" DISK_LOCK_FILE, path);
    owner_become(lock, &owner);
    bool made = mkdir(path, 0700) == 0;
    if (!made && errno != EEXIST) rc = err_sys(err, errno, "make %.150s", path);
    if (rc == 0) rc = locked(path, found, &f, err);
    if (rc && made) {
        (void)unlink(lock);
        (void)rmdir(path);
    }
    owner_leave(&owner);
    return rc;
}

/* ---- setting aside ---- */

struct aside {
    const char *path;
    char *name; /* DISK_NAME_MAX bytes */
};

/* Tells whether an interrupted call was moving files there. It has the identity then, and the vote is missing or still
 * has its name in both places. */
static bool is_begun(const char *path, const char *aside) {
    char identity[DISK_NAME_MAX + 16], vote[DISK_NAME_MAX + 16];
    struct stat here, there;
    (void)snprintf(identity, sizeof identity, "%s/" IDENTITY_FILE, aside);
    (void)snprintf(vote, sizeof vote, "%s/" VOTE_FILE, aside);
    if (exists(path, IDENTITY_FILE) || !exists(path, identity)) return false;
    return !look(path, vote, &there) || (look(path, VOTE_FILE, &here) && here.st_ino == there.st_ino);
}

static void name_choose(const struct aside *a) {
    char path[PATH_MAX + 100];
    for (unsigned k = 1;; k++) {
        (void)snprintf(a->name, DISK_NAME_MAX, ASIDE "restore-%u", k);
        (void)snprintf(path, sizeof path, "%s/%s", a->path, a->name);
        (void)rmdir(path); /* if it is empty, an interrupted call has made it */
        if (!exists(a->path, a->name) || is_begun(a->path, a->name)) return;
    }
}

/* The vote goes last, and IDENTITY_UNFINISHED is there before it has gone. So there is no moment at which a master
 * takes the directory for an empty one. */
static int vote_set_aside(struct disk *disk, const char *path, const char *aside, struct err *err) {
    char from[PATH_MAX + 300], to[PATH_MAX + 300];
    (void)snprintf(from, sizeof from, "%s/" VOTE_FILE, path);
    (void)snprintf(to, sizeof to, "%s/" VOTE_FILE, aside);
    if (link(from, to) != 0 && errno != EEXIST && errno != ENOENT) return err_sys(err, errno, "link %.150s", to);
    int rc = directory_sync(aside, err);
    if (rc == 0) rc = disk_replace(disk, IDENTITY_UNFINISHED, "", 0, err);
    if (rc == 0) rc = disk_remove(disk, VOTE_FILE, err);
    return rc == 0 ? disk_sync_dir(disk, err) : rc;
}

static int set_aside(struct disk *disk, void *ctx, struct err *err) {
    const struct aside *a = ctx;
    char aside[PATH_MAX + 100];
    if (exists(a->path, IDENTITY_UNFINISHED)) return 0; /* an interrupted call has done it */
    name_choose(a);
    (void)snprintf(aside, sizeof aside, "%s/%s", a->path, a->name);
    int rc = files_set_aside(a->path, aside, err);
    return rc == 0 ? vote_set_aside(disk, a->path, aside, err) : rc;
}

static bool has_data(const char *path) {
    struct disk *disk = NULL;
    struct identity identity;
    struct err err;
    if (disk_file_open_readonly(path, &disk, &err)) return false;
    bool found = identity_read(disk, &identity, &err) != ERR_NOT_FOUND;
    disk_close(disk);
    return found;
}

int archive_set_aside(const char *path, char ret_name[DISK_NAME_MAX], struct err *err) {
    struct aside a = {.path = path, .name = ret_name};
    struct owner owner;
    char lock[PATH_MAX + 8];
    *ret_name = '\0';
    if (!has_data(path)) return 0; /* and nothing is made there */
    (void)snprintf(lock, sizeof lock, "%s/" DISK_LOCK_FILE, path);
    owner_become(lock, &owner);
    int rc = locked(path, set_aside, &a, err);
    owner_leave(&owner);
    return rc;
}
