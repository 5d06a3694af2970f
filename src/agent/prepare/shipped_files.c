/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/shipped_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/image_defaults.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/secret_files.h"
#include "agent/prepare/subpaths.h"
#include "agent/volumes/disk/place.h"
#include "agent/volumes/disk/shipped.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/text_file.h"
#include "wire/secrets/tree.h"

#define NOTE_INCOMING "incoming" /* a file on its way into the volume */

struct shipment {
    const struct job *job;
    const Conclave__Secrets__Item *item;
    int notes, directory;
    uid_t uid;
    gid_t gid;
    Shipped before, wanted;
    bool per_file, one_off;
};

const Conclave__Secrets__Item *shipped_item(const struct job *job, const struct container_volume *v) {
    const Conclave__Secrets__Item *file = secret_find(job, ITEM_USE(MOUNT), v->target);
    return file ? file : secret_find(job, ITEM_USE(SEED), v->target);
}

static void *grown(void *list, size_t count) {
    list = realloc(list, (count + 1) * sizeof(void *));
    CHECK(list);
    return list;
}

static void entry_add(Shipped *to, ShippedEntry *e) {
    to->entries = grown(to->entries, to->n_entries);
    to->entries[to->n_entries++] = e;
}

/* ---- what is wanted ---- */

static int wanted_read(struct shipment *s, struct err *err) {
    if (s->item->directory) {
        const Conclave__Secrets__Tree *tree = secret_tree_read(s->item->value.data, s->item->value.len, NULL);
        if (!tree) return err_set(err, ERR_CORRUPT, "the file list is malformed");
        s->wanted.entries = tree->entries;
        s->wanted.n_entries = tree->n_entries;
        s->per_file = tree->per_file;
        shipped_sort(&s->wanted);
        return 0;
    }
    ShippedEntry *file = malloc(sizeof *file);
    CHECK(file);
    conclave__secrets__tree__entry__init(file);
    file->path = (char *)SHIPPED_FILE;
    file->mode = s->item->has_mode ? s->item->mode : 0644;
    file->has_content = true;
    file->content = s->item->value;
    entry_add(&s->wanted, file);
    return 0;
}

static void mount_point_add(Shipped *to, char *path) {
    for (size_t i = 0; i < to->n_mount_points; i++)
        if (!strcmp(to->mount_points[i], path)) return;
    to->mount_points = grown(to->mount_points, to->n_mount_points);
    to->mount_points[to->n_mount_points++] = path;
}

static void way_add(struct shipment *s, const char *target) {
    if (!path_within(target, s->item->target) || !strcmp(target, s->item->target)) return;
    const char *below = target + strlen(s->item->target) + 1;
    for (size_t len = 1; len <= strlen(below); len++)
        if (!below[len] || below[len] == '/') mount_point_add(&s->before, text_of("%.*s", (int)len, below));
}

/* Returns whether this task has any that the note lacks. */
static bool mount_points_add(struct shipment *s) {
    const struct container_request *r = &s->job->request;
    size_t known = s->before.n_mount_points;
    for (size_t i = 0; i < r->volume_n; i++)
        way_add(s, r->volumes[i].target);
    const char *path;
    for (size_t cursor = 0; s->job->order->docker_process && (path = temporary_volume_next(s->job, &cursor));)
        way_add(s, path);
    s->wanted.mount_points = s->before.mount_points;
    s->wanted.n_mount_points = s->before.n_mount_points;
    return s->before.n_mount_points > known;
}

/* ---- changing the directory ---- */

/* Returns the directory that has the entry, and sets *ret_name to its last part. */
static int parent_open(const struct shipment *s, const ShippedEntry *e, const char **ret_name) {
    const char *slash = strrchr(e->path, '/');
    *ret_name = slash ? slash + 1 : e->path;
    return shipped_open(s->directory, dirname(text_of("%s", e->path)), O_RDONLY | O_DIRECTORY);
}

/* A directory that is not empty has a mount point, or what a copy has written just now. It stays. */
static int entry_remove(const struct shipment *s, const ShippedEntry *e) {
    if (s->per_file && !shipped_path_is_unchanged(s->directory, &s->before, e->path)) return 0;
    if (s->per_file && !e->has_content && subpath_was_mounted(s->notes, e->path)) return 0;
    const char *name;
    int parent = parent_open(s, e, &name);
    int rc = parent < 0 ? -1 : CRASH_POINT("shipped files", unlinkat(parent, name, e->has_content ? 0 : AT_REMOVEDIR));
    int sys = rc ? errno : 0;
    if (parent >= 0) (void)close(parent);
    return sys == ENOENT || sys == ENOTDIR || sys == EISDIR || sys == ENOTEMPTY ? 0 : sys;
}

static int file_put(const struct shipment *s, const ShippedEntry *e, int parent, const char *name,
                    const struct stat *st) {
    int fd = openat(s->notes, NOTE_INCOMING, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return errno;
    ssize_t n = CRASH_POINT("shipped files", write(fd, e->content.data, e->content.len));
    if (n >= 0) errno = ENOSPC; /* if it was short */
    bool done = n == (ssize_t)e->content.len && fchown(fd, st->st_uid, st->st_gid) == 0 &&
                fchmod(fd, st->st_mode & 0777) == 0 && CRASH_POINT("shipped files", fsync(fd)) == 0 &&
                CRASH_POINT("shipped files", renameat(s->notes, NOTE_INCOMING, parent, name)) == 0;
    int sys = done ? 0 : errno;
    (void)close(fd);
    return sys;
}

static int directory_put(int parent, const char *name, const struct stat *st) {
    if (CRASH_POINT("shipped files", mkdirat(parent, name, 0700)) != 0 && errno != EEXIST) return errno;
    int fd = shipped_open(parent, name, O_RDONLY | O_DIRECTORY);
    int sys = fd >= 0 && fchown(fd, st->st_uid, st->st_gid) == 0 && fchmod(fd, st->st_mode & 07777) == 0 ? 0 : errno;
    if (fd >= 0) (void)close(fd);
    return sys;
}

/* A path is missing without a copy's doing if this edit has just removed it to change its type. */
static bool entry_may_be_put(const struct shipment *s, const ShippedEntry *e) {
    static const Shipped nothing;
    const ShippedEntry *old = shipped_find(&s->before, e->path);
    bool is_new = !old || !old->has_content != !e->has_content;
    return shipped_path_is_unchanged(s->directory, is_new ? &nothing : &s->before, e->path);
}

/* An entry keeps the owner that a copy has given it, and the mode too unless the edit has another one. */
static int entry_put(const struct shipment *s, const ShippedEntry *e) {
    const ShippedEntry *old = s->before.changing ? NULL : shipped_find(&s->before, e->path);
    const char *name;
    struct stat st;
    if (old && shipped_entries_equal(old, e) && old->mode == e->mode) return 0;
    if (s->per_file && !entry_may_be_put(s, e)) return 0;
    int parent = parent_open(s, e, &name);
    if (parent < 0) return s->per_file && (errno == ENOENT || errno == ENOTDIR) ? 0 : errno;
    if ((!old && !s->per_file) || fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        if (!s->per_file || fstat(parent, &st) != 0) st = (struct stat){.st_uid = s->uid, .st_gid = s->gid};
        st.st_mode = e->mode;
    }
    if (old && old->mode != e->mode) st.st_mode = e->mode;
    int sys = e->has_content ? file_put(s, e, parent, name, &st) : directory_put(parent, name, &st);
    if (!sys && CRASH_POINT("shipped files", fsync(parent)) != 0) sys = errno;
    (void)close(parent);
    return sys;
}

/* Meanwhile the note allows both the old entries and the new ones. */
static int files_change(struct shipment *s, struct err *err) {
    Shipped both = s->wanted;
    both.has_changing = both.changing = true;
    both.entries = NULL, both.n_entries = 0;
    for (size_t i = 0; i < s->wanted.n_entries; i++)
        entry_add(&both, s->wanted.entries[i]);
    for (size_t i = 0; i < s->before.n_entries; i++)
        if (!shipped_entries_equal(s->before.entries[i], shipped_find(&s->wanted, s->before.entries[i]->path)))
            entry_add(&both, s->before.entries[i]);
    shipped_sort(&both);
    int rc = shipped_save(s->notes, &both, err), sys = 0;
    free(both.entries);
    if (rc) return rc;
    for (size_t i = s->before.n_entries; i-- > 0;) {
        const ShippedEntry *e = s->before.entries[i], *next = shipped_find(&s->wanted, e->path);
        if (!next || !next->has_content != !e->has_content) sys = entry_remove(s, e);
        if (sys) return err_sys(err, sys, "removing %.100s from the volume", e->path);
    }
    for (size_t i = 0; i < s->wanted.n_entries; i++) {
        sys = entry_put(s, s->wanted.entries[i]);
        if (sys) return err_sys(err, sys, "copying %.100s into the volume", s->wanted.entries[i]->path);
    }
    if (s->before.n_entries && CRASH_POINT("shipped files", syncfs(s->directory)) != 0)
        return err_sys(err, errno, "syncing the files");
    return shipped_save(s->notes, &s->wanted, err);
}

/* ---- deciding ---- */

static int top_give(const struct shipment *s, struct err *err) {
    mode_t mode = s->item->directory && s->item->has_mode ? s->item->mode & 0777 : 0755;
    if (fchown(s->directory, s->uid, s->gid) != 0 || fchmod(s->directory, mode) != 0)
        return err_sys(err, errno, "setting the volume owner");
    return 0;
}

/* Returns the last variable that starts with `prefix` as NAME=VALUE, or "". */
static const char *variable_find(const struct job *job, const char *prefix) {
    const char *found = "";
    for (size_t i = 0; i < job->order->n_env; i++)
        if (!strncmp(job->order->env[i], prefix, strlen(prefix))) found = job->order->env[i];
    return found;
}

static const char *brought_note(const struct job *job) {
    const char *service = variable_find(job, "CONCLAVE_SERVICE=");
    return text_of(NOTE_BROUGHT "%016" PRIx64, hash64_of(service, strlen(service)));
}

static bool upload_differs(const struct shipment *s) {
    if (s->before.n_entries != s->wanted.n_entries) return true;
    for (size_t i = 0; i < s->wanted.n_entries; i++) {
        const ShippedEntry *e = s->wanted.entries[i], *old = shipped_find(&s->before, e->path);
        if (!old || !shipped_entries_equal(old, e) || old->mode != e->mode) return true;
    }
    return false;
}

static bool has_file_within(const Shipped *files, const char *directory) {
    for (size_t i = 0; i < files->n_entries; i++)
        if (files->entries[i]->has_content && path_within(files->entries[i]->path, directory)) return true;
    return false;
}

struct change_search {
    const char *directory;
    bool found;
};

static bool change_match(void *ctx, const char *path) {
    struct change_search *search = ctx;
    search->found |= path_within(path, search->directory);
    return !search->found;
}

/* A fresh checkout lacks the files that once populated a data directory. If a copy has changed that nested mount, the
 * unchanged files are part of its data too. So they stop counting as uploaded, and are not removed. */
static void emptied_mounts_release(struct shipment *s) {
    Shipped *before = &s->before;
    for (size_t i = 0; i < before->n_entries; i++) {
        struct change_search search = {before->entries[i]->path, false};
        if (before->entries[i]->has_content || !subpath_was_mounted(s->notes, search.directory) ||
            !has_file_within(before, search.directory) || has_file_within(&s->wanted, search.directory))
            continue;
        const struct shipped_changes changes = {change_match, &search};
        if (shipped_compare(s->directory, before, &changes, &(struct err){0}) >= 0 && !search.found) continue;
        size_t kept = i + 1; /* The contents of a directory are sorted after it. */
        for (size_t k = kept; k < before->n_entries; k++)
            if (!path_within(before->entries[k]->path, search.directory)) before->entries[kept++] = before->entries[k];
        before->n_entries = kept;
    }
}

/* Whether the path in the volume is visible through any mount of this task. */
static bool task_mounts(const struct shipment *s, const char *path) {
    const struct container_volume *all = s->job->request.volumes, *end = all + s->job->request.volume_n;
    const char *name = "";
    for (const struct container_volume *v = all; v < end; v++)
        if (v->kind == VOLUME_NAMED && !strcmp(v->target, s->item->target)) name = v->source;
    for (const struct container_volume *v = all; v < end; v++) {
        if (v->kind != VOLUME_NAMED || strcmp(v->source, name) != 0) continue;
        const char *subpath = subpath_of(s->job, v->target);
        if (!subpath || path_within(path, subpath)) return true;
    }
    return false;
}

/* Whether the upload has this path, or a file in place of one of its parents. */
static bool upload_replaces(const Shipped *upload, const char *path) {
    for (size_t i = 0; i < upload->n_entries; i++)
        if (upload->entries[i]->has_content && path_within(path, upload->entries[i]->path)) return true;
    return shipped_find(upload, path) != NULL;
}

/* An upload may contain only the nested paths of a directory. So a task removes files only from the paths that it
 * mounts. The other files still count as uploaded, and a task that mounts them can update or remove them. */
static void unmounted_entries_keep(struct shipment *s) {
    size_t uploaded = s->wanted.n_entries;
    for (size_t i = 0; i < s->before.n_entries; i++) {
        ShippedEntry *e = s->before.entries[i];
        const Shipped upload = {.entries = s->wanted.entries, .n_entries = uploaded};
        const Shipped alone = {.entries = &e, .n_entries = 1};
        if (task_mounts(s, e->path) || upload_replaces(&upload, e->path)) continue;
        /* After an interrupted edit, only the volume shows which of the entries it has. */
        if (!s->before.changing || shipped_path_is_unchanged(s->directory, &alone, e->path)) entry_add(&s->wanted, e);
    }
    shipped_sort(&s->wanted);
}

/* Returns 1 if the volume has the wanted files afterwards, 0 if a copy has changed it, or an error. A directory without
 * a note was moved, loaded, or filled by an older agent, so the wanted files are all that it can be compared with. */
static int edit_put(struct shipment *s, bool noted, struct err *err) {
    int rc = 0;
    if (subpath_of(s->job, s->item->target)) unmounted_entries_keep(s);
    if (s->per_file)
        emptied_mounts_release(s);
    else
        rc = noted ? shipped_compare(s->directory, &s->before, NULL, err) : 1;
    if (rc == 0 && s->one_off && upload_differs(s)) rc = file_replace(s->notes, NOTE_DRAFT, "", 0, true, err);
    if (rc == 0) return (rc = files_change(s, err)) ? rc : 1;
    if (rc > 0) rc = shipped_compare(s->directory, &s->wanted, NULL, err);
    if (rc < 0 || (rc > 0 && noted)) return rc < 0 ? rc : 0;
    int saved = shipped_save(s->notes, &s->wanted, err);
    return saved ? saved : !rc;
}

int shipped_files_put(const struct job *job, const Conclave__Secrets__Item *item, int notes, int directory,
                      struct err *err) {
    static struct shipment s;
    Shipped *note = NULL;
    char brought[40] = "", hash[33];
    s = (struct shipment){.job = job, .item = item, .notes = notes, .directory = directory};
    s.uid = item->has_uid ? item->uid : job->user.uid;
    s.gid = item->has_gid ? item->gid : job->user.gid;
    s.one_off = job_is_one_off(job);
    conclave__secrets__shipped__init(&s.before);
    conclave__secrets__shipped__init(&s.wanted);
    int rc = shipped_load(notes, &note, err);
    if (rc && rc != ERR_NOT_FOUND) return rc;
    if (note) s.before = *note;
    rc = wanted_read(&s, err);
    if (rc == 0 && !subpath_of(job, item->target) && mount_points_add(&s) && note)
        rc = shipped_save(notes, &s.before, err);
    bool is_new = !note && faccessat(notes, NOTE_BLANK, F_OK, 0) == 0 && directory_is_empty(directory);
    if (rc == 0 && is_new && !s.per_file) rc = top_give(&s, err);
    hash128_hex(hash128_of(item->value.len ? item->value.data : (const uint8_t *)"", item->value.len), hash);
    const char *stamp = text_of("%s %o", hash, item->mode);
    (void)text_file_read(notes, brought_note(job), brought, sizeof brought);
    bool has_draft = faccessat(notes, NOTE_DRAFT, F_OK, 0) == 0;
    if (rc || (note && !note->changing && !has_draft && !strcmp(brought, stamp))) return rc;
    if (s.per_file && faccessat(notes, NOTE_UNOWNED, F_OK, 0) == 0 && subpaths_begin(notes, err)) return err->code;
    rc = edit_put(&s, note || is_new, err);
    if (rc < 0) return rc;
    (void)unlinkat(notes, NOTE_UNOWNED, 0);
    (void)unlinkat(notes, NOTE_BLANK, 0);
    if (rc == 0 || s.one_off) return 0;
    /* A task with a nested mount has replaced only its own part of the draft. */
    if (!subpath_of(job, item->target)) (void)unlinkat(notes, NOTE_DRAFT, 0);
    return file_replace(notes, brought_note(job), stamp, strlen(stamp), true, err);
}

int shipped_file_open(int directory, struct err *err) {
    struct stat st;
    int fd = shipped_open(directory, SHIPPED_FILE, O_PATH);
    if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) return fd;
    return err_set(err, ERR_NOT_FOUND,
                   "the volume has no regular file named '" SHIPPED_FILE
                   "'; load an archive that contains it, or remove the volume to reset it to the deployed file");
}
