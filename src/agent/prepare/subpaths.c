/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/subpaths.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/prepare/paths.h"
#include "agent/volumes/disk/place.h"
#include "agent/volumes/disk/shipped.h"
#include "base/text_file.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

#define TOP           "."
#define NOTE_BYTES    65536
#define OPEN_ATTEMPTS 100

static const char *facts_read(int notes) {
    static char text[NOTE_BYTES];
    return text_file_read(notes, NOTE_SUBPATHS, text, sizeof text) ? text : "";
}

static bool facts_have(const char *facts, enum subpath_fact fact, const char *path) {
    return label_list_has(facts, text_of("%c%s", fact, path));
}

static int fact_add(int notes, enum subpath_fact fact, const char *path, struct err *err) {
    const char *facts = facts_read(notes);
    if (notes < 0 || facts_have(facts, fact, path)) return 0;
    facts = text_of("%s%c%s:", facts, fact, path);
    if (strlen(facts) >= NOTE_BYTES)
        return err_set(err, ERR_LIMIT, "the volume has too many nested mounts; use named volumes instead");
    return file_replace(notes, NOTE_SUBPATHS, facts, strlen(facts), true, err);
}

const char *subpath_of(const struct job *job, const char *target) {
    char *rest = job->order->subpaths ? text_of("%s", job->order->subpaths) : NULL;
    while (rest) {
        const char *listed = strsep(&rest, ":"), *path = strsep(&rest, ":");
        if (!strcmp(listed, target)) return path;
    }
    return NULL;
}

int subpaths_begin(int notes, struct err *err) {
    return fact_add(notes, SUBPATH_CREATED, TOP, err);
}

bool subpath_was_mounted(int notes, const char *path) {
    return facts_have(facts_read(notes), SUBPATH_MOUNTED, path);
}

/* ---- ownership ---- */

struct claim {
    const struct job *job;
    int directory;
    const char *path, *facts;
    uid_t previous;
};

static const char *parent_of(const char *path) {
    return dirname(text_of("%s", path));
}

static uid_t owner_of(int directory, const char *path) {
    struct stat st;
    int fd = shipped_open(directory, path, O_PATH);
    uid_t uid = fd >= 0 && fstat(fd, &st) == 0 ? st.st_uid : (uid_t)-1;
    if (fd >= 0) (void)close(fd);
    return uid;
}

static int owner_set(const struct claim *c, const char *path, struct err *err) {
    for (const char *at = path; strcmp(at, c->path) != 0; at = parent_of(at))
        if (!strcmp(at, parent_of(at)) || facts_have(c->facts, SUBPATH_CLAIMED, at)) return 0;
    int fd = owner_of(c->directory, path) == c->previous ? shipped_open(c->directory, path, O_PATH) : -1, rc = 0;
    if (fd < 0) return 0;
    if (fchownat(fd, "", c->job->user.uid, c->job->user.gid, AT_EMPTY_PATH) != 0)
        rc = err_sys(err, errno, "setting the owner of %.100s", path);
    (void)close(fd);
    return rc;
}

/* The path itself changes last, so that an interrupted claim is repeated. */
static int owners_set(const struct claim *c, const Shipped *shipped, struct err *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && shipped && i < shipped->n_entries; i++)
        if (strcmp(shipped->entries[i]->path, c->path) != 0) rc = owner_set(c, shipped->entries[i]->path, err);
    for (char *rest = text_of("%s", c->facts); rc == 0 && rest;) {
        const char *fact = strsep(&rest, ":");
        if (*fact == SUBPATH_CREATED && strcmp(fact + 1, c->path) != 0) rc = owner_set(c, fact + 1, err);
    }
    return rc ? rc : owner_set(c, c->path, err);
}

static int path_claim(const struct job *job, int notes, int directory, const char *path, struct err *err) {
    struct claim c = {job, directory, path, facts_read(notes), .previous = 0};
    Shipped *shipped = NULL;
    if (!*c.facts || facts_have(c.facts, SUBPATH_CLAIMED, path)) return 0;
    if (strcmp(path, TOP) != 0) c.previous = owner_of(directory, parent_of(path));
    (void)shipped_load(notes, &shipped, NULL);
    bool is_ours = facts_have(c.facts, SUBPATH_CREATED, path) || (shipped && shipped_find(shipped, path));
    int rc = is_ours && owner_of(directory, path) == c.previous ? owners_set(&c, shipped, err) : 0;
    shipped_free(shipped);
    return rc ? rc : fact_add(notes, SUBPATH_CLAIMED, path, err);
}

/* ---- opening ---- */

/* If a link contains "..", a concurrent rename or mount anywhere on the host causes EAGAIN. */
static int beneath_open(int directory, const char *path) {
    for (unsigned attempt = 1;; attempt++) {
        int fd = path_open(directory, path, O_PATH, RESOLVE_BENEATH);
        if (fd >= 0 || errno != EAGAIN || attempt == OPEN_ATTEMPTS) return fd;
    }
}

static int open_or_create(int notes, int directory, const char *path, struct err *err) {
    struct stat st;
    int fd = beneath_open(directory, path);
    if (fd >= 0) return fd;
    if (errno == EXDEV)
        return err_set(err, ERR_FORBIDDEN, "%.100s leads out of the volume; remove the symbolic link", path);
    if (errno != ENOENT || !strcmp(path, TOP)) return err_sys(err, errno, "opening %.100s in the volume", path);
    int parent = open_or_create(notes, directory, parent_of(path), err);
    if (parent < 0 || fact_add(notes, SUBPATH_CREATED, path, err)) return err->code;
    if (fstat(parent, &st) == 0)
        fd = path_make(parent, basename(text_of("%s", path)), false,
                       &(struct job_user){.uid = st.st_uid, .gid = st.st_gid});
    if (fd < 0) fd = err_sys(err, errno, "creating %.100s in the volume", path);
    (void)close(parent);
    return fd;
}

int subpath_open(const struct job *job, const struct container_volume *v, int notes, int directory, struct err *err) {
    const char *path = subpath_of(job, v->target);
    int fd = directory;
    if (path) {
        if (*path == '/' || !container_path_valid(path))
            return err_set(err, ERR_INVALID, "the subpath '%.100s' must be relative and cannot contain '..'", path);
        if (faccessat(notes, NOTE_UNOWNED, F_OK, 0) == 0 && subpaths_begin(notes, err)) return err->code;
        fd = open_or_create(notes, directory, path, err);
        if (fd < 0 || fact_add(notes, SUBPATH_MOUNTED, path, err)) return err->code;
    }
    if (v->read_only || job->user.uid == 0) return fd;
    return path_claim(job, notes, directory, path ? path : TOP, err) ? err->code : fd;
}
