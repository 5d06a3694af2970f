/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/copier/file_clone.h"
#include "agent/volumes/copier/file_metadata.h"
#include "agent/volumes/copier/mirror_private.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/copier/tar.h"
#include "base/descriptors.h"

#define LINK_GROUPS_BYTES_MAX (512u << 20)
#define DIRECTORY_BYTES       4096
#define GROWTHS_MAX           8 /* for one entry; a file system also returns ENOSPC for too many attributes */

struct directory {
    const struct tree_path *path; /* NULL above the top */
    unsigned depth;               /* of its entries */
    int from_fd, to_fd, previous_fd;
    bool modified; /* the copy needs its metadata again */
};

static int entry_mirror(struct mirror *m, struct directory *d, const char *name, struct err *err);

static int fail(const struct tree_path *path, int sys, struct err *err) {
    return tree_path_fail(path, "copying", sys == EDQUOT ? ENOSPC : sys, err);
}

/* Without root, the copy of a read-only directory must be made writable first. */
static void directory_modify(struct directory *d) {
    if (!d->modified && geteuid() != 0) (void)fchmod(d->to_fd, 0700);
    d->modified = true;
}

/* Removes the copies whose names sort before `name`, or all the remaining ones for NULL. */
static int vanished_remove(struct mirror *m, struct directory *d, const char *name, struct err *err) {
    while (manifest_has_sibling(&m->last, d->depth) && (!name || strcmp(m->last.name, name) < 0)) {
        struct file_record record = m->last.record;
        int sys = mirror_remove(m, d->to_fd, m->last.name, &record);
        if (sys) return fail(d->path, sys, err);
        manifest_read_next(&m->last);
    }
    return 0;
}

static int listed_entries_mirror(struct mirror *m, struct directory *d, struct err *err) {
    struct name_list list;
    int rc = fail(d->path, name_list_read(d->from_fd, &list), err);
    directory_modify(d);
    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        rc = vanished_remove(m, d, list.names[i], err);
        if (rc == 0) rc = entry_mirror(m, d, list.names[i], err);
    }
    name_list_done(&list);
    return rc ? rc : vanished_remove(m, d, NULL, err);
}

/* An unchanged directory has the names that the last pass recorded. */
static int known_entries_mirror(struct mirror *m, struct directory *d, struct err *err) {
    char name[NAME_MAX + 1];
    int rc = 0;
    while (rc == 0 && manifest_has_sibling(&m->last, d->depth))
        rc = entry_mirror(m, d, memcpy(name, m->last.name, strlen(m->last.name) + 1), err);
    return rc;
}

static int directory_mirror(struct mirror *m, const struct tree_path *path, const struct mirror_entry *e,
                            struct err *err) {
    const struct file_record now = mirror_record_of(m, &e->source.st);
    if (path->depth >= TAR_DEPTH_MAX) return fail(path, EDOM, err);
    struct directory d = {path, path->depth + 1, e->source.fd, openat(e->to_dir_fd, e->name, OPEN_DIRECTORY), -1,
                          false};
    if (d.to_fd < 0) return fail(path, errno, err);
    if (e->previous.flags & FILE_DIRECTORY) d.previous_fd = openat(e->previous_dir_fd, e->name, OPEN_DIRECTORY);
    manifest_write(&m->next, path->depth, e->name, &now);
    int rc = mirror_is_current(m, &e->record, &e->source.st) ? known_entries_mirror(m, &d, err)
                                                             : listed_entries_mirror(m, &d, err);
    if (rc == 0 && d.modified) rc = fail(path, file_metadata_copy(&e->source, d.to_fd), err);
    if (d.previous_fd >= 0) (void)close(d.previous_fd);
    (void)close(d.to_fd);
    return rc;
}

/* Creates, updates or removes the copy, but leaves a new directory empty. Returns 0 or an errno. */
static int node_update(struct mirror *m, struct mirror_entry *e) {
    const struct stat *st = &e->source.st;
    bool carried = e->source.fd >= 0 && tar_carries(st->st_mode, st->st_rdev);
    if (carried && !S_ISDIR(st->st_mode)) return mirror_file_update(m, e);
    int sys = mirror_remove(m, e->to_dir_fd, e->name, &e->record);
    if (sys || !carried) return sys;
    sys = mirror_space_take(m, DIRECTORY_BYTES);
    if (!sys && mkdirat(e->to_dir_fd, e->name, 0700) != 0) sys = errno;
    return sys;
}

static int node_update_with_room(struct mirror *m, struct mirror_entry *e) {
    int sys = node_update(m, e), fd = m->options.to_fd;
    for (unsigned i = 0; sys == ENOSPC && i < GROWTHS_MAX; i++) {
        if (!disk_is_same(COPIER_FD_CACHE, fd) || !disk_room_grow(COPIER_FD_CACHE, fd)) break;
        sys = node_update(m, e);
    }
    return sys;
}

static int entry_mirror(struct mirror *m, struct directory *d, const char *name, struct err *err) {
    const struct tree_path path = {d->path, name, d->depth};
    const struct file_record record = manifest_find(&m->last, d->depth, name);
    struct stat st;
    if ((record.flags & (FILE_SETTLED | FILE_DIRECTORY)) == FILE_SETTLED &&
        fstatat(d->from_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && mirror_is_current(m, &record, &st)) {
        manifest_write(&m->next, d->depth, name, &record);
        return 0;
    }
    struct mirror_entry e = {.to_dir_fd = d->to_fd,
                             .previous_dir_fd = d->previous_fd,
                             .name = name,
                             .record = record,
                             .previous = manifest_find(&m->previous, d->depth, name)};
    int sys = file_open(d->from_fd, name, &e.source), rc = 0;
    if (sys && (sys != ENOENT || !d->path)) return fail(&path, sys, err);
    bool is_directory = !sys && S_ISDIR(e.source.st.st_mode);
    if (d->path && !(is_directory && record.flags & FILE_DIRECTORY)) {
        directory_modify(d);
        rc = fail(&path, node_update_with_room(m, &e), err);
    }
    if (rc == 0 && is_directory) rc = directory_mirror(m, &path, &e, err);
    if (rc == 0 && !is_directory && e.record.flags) manifest_write(&m->next, d->depth, name, &e.record);
    if (!sys) (void)close(e.source.fd);
    return rc;
}

FILE *mirror_manifest(const struct mirror *m) {
    return m->pass_number ? m->manifests[m->pass_number % 2] : NULL;
}

int mirror_run(struct mirror *m, const struct mirror_pass *pass, struct err *err) {
    const struct mirror_options *o = &m->options;
    struct directory above = {.from_fd = o->from_fd, .to_fd = o->to_fd, .previous_fd = o->previous_fd};
    manifest_read_begin(&m->last, mirror_manifest(m));
    manifest_read_begin(&m->previous, m->pass_number ? NULL : o->previous_manifest);
    m->pass = *pass;
    m->pass_number++;
    manifest_write_begin(&m->next, mirror_manifest(m), o->history);
    int rc = entry_mirror(m, &above, ".", err);
    if (rc) return rc;
    int sys = m->last.damaged ? EIO : manifest_write_end(&m->next);
    return sys ? err_sys(err, sys, "updating the list of copied files") : 0;
}

int mirror_open(const struct mirror_options *options, struct mirror **ret, struct err *err) {
    struct stat st;
    if (fstat(options->from_fd, &st) != 0) return err_sys(err, errno, "reading the directory");
    struct mirror *m = calloc(1, sizeof *m);
    if (!m) return err_set(err, ERR_NOMEM, "out of memory");
    (void)descriptors_raise();
    m->options = *options;
    m->device = st.st_dev;
    m->clones = file_clone_works(options->from_fd, options->scratch_fd);
    buf_init(&m->link_groups, LINK_GROUPS_BYTES_MAX);
    for (size_t i = 0; i < 2 && !options->idle_links; i++) {
        m->manifests[i] = manifest_open(options->scratch_fd, i ? "odd-pass" : "even-pass", true);
        if (m->manifests[i]) continue;
        int sys = errno;
        mirror_close(m);
        return err_sys(err, sys, "creating the list of copied files");
    }
    *ret = m;
    return 0;
}

void mirror_close(struct mirror *m) {
    if (!m) return;
    for (size_t i = 0; i < 2; i++)
        if (m->manifests[i]) (void)fclose(m->manifests[i]);
    buf_done(&m->link_groups);
    map_done(&m->link_index);
    free(m);
}
