/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/tree_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/volumes/copier/file_data.h"
#include "agent/volumes/copier/file_metadata.h"
#include "agent/volumes/copier/manifest.h"
#include "agent/volumes/copier/mirror.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/disk/point_place.h"
#include "base/descriptors.h"
#include "base/map.h"
#include "base/rng.h"
#include "base/files/tree.h"

static const struct tree_path top = {.name = "."};

/* The scratch directory is inside the copy, so its name must be one that the source cannot have. */
int tree_copy(int from_fd, int to_fd, struct err *err) {
    char scratch[37];
    struct link_set links;
    struct mirror *m = NULL;
    struct open_file source = {.fd = from_fd};
    struct mirror_options options = {.from_fd = from_fd, .to_fd = to_fd, .idle_links = &links, .previous_fd = -1};
    random_uuid(scratch);
    (void)descriptors_raise();
    if (fstat(from_fd, &source.st) != 0 || mkdirat(to_fd, scratch, 0700) != 0 ||
        (options.scratch_fd = openat(to_fd, scratch, OPEN_DIRECTORY)) < 0)
        return err_sys(err, errno, "creating a temporary directory");
    int rc = tree_path_fail(&top, "reading", link_set_read(from_fd, &links), err);
    if (rc == 0) rc = mirror_open(&options, &m, err);
    if (rc == 0) rc = mirror_run(m, &(struct mirror_pass){0}, err);
    mirror_close(m);
    link_set_done(&links);
    (void)close(options.scratch_fd);
    (void)fchmod(to_fd, 0700);
    if (rc == 0) rc = tree_remove(to_fd, scratch, err);
    return rc ? rc : tree_path_fail(&top, "copying", file_metadata_copy(&source, to_fd), err);
}

/* ---- sealing and verifying ---- */

struct audit {
    bool verifies;
    bool has_list; /* `expected` must name exactly the entries of the tree */
    struct manifest_reader expected;
    struct manifest_writer sealed;
    struct map counted; /* the inodes with several names that are included in `size` */
    struct tree_size size;
};

static int entry_audit(struct audit *a, int dir_fd, const struct tree_path *path, struct err *err);

static int mismatch(const struct audit *a, const struct tree_path *path, const char *what, struct err *err) {
    char buffer[TREE_PATH_TEXT];
    if (a->expected.damaged) return err_set(err, ERR_CORRUPT, "the manifest is damaged");
    return err_set(err, ERR_CORRUPT, "%s %s", tree_path_text(path, buffer), what);
}

/* Fails if the manifest has an entry before `name`, or any further entry of this directory for NULL. */
static int missing_check(struct audit *a, const struct tree_path *directory, const char *name, struct err *err) {
    const struct tree_path next = {directory, a->expected.name, directory->depth + 1};
    bool missing = manifest_has_sibling(&a->expected, next.depth) && (!name || strcmp(next.name, name) < 0);
    return missing || a->expected.damaged ? mismatch(a, &next, "is missing", err) : 0;
}

static int directory_audit(struct audit *a, int fd, const struct tree_path *path, struct err *err) {
    struct name_list list;
    if (path->depth >= TAR_DEPTH_MAX) return tree_path_fail(path, "reading", EDOM, err);
    int rc = tree_path_fail(path, "reading", name_list_read(fd, &list), err);
    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        rc = missing_check(a, path, list.names[i], err);
        if (rc == 0) rc = entry_audit(a, fd, &(struct tree_path){path, list.names[i], path->depth + 1}, err);
    }
    name_list_done(&list);
    return rc ? rc : missing_check(a, path, NULL, err);
}

static bool is_inode(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return *(const uint64_t *)key == value;
}

static void size_add(struct audit *a, const struct stat *st, const struct file_record *record) {
    uint64_t inode = st->st_ino, bytes = (uint64_t)st->st_blocks * S_BLKSIZE;
    if (record->flags & FILE_LINKED) {
        uint64_t hash = hash64_of(&inode, sizeof inode);
        if (map_get(&a->counted, hash, is_inode, NULL, &inode)) return;
        map_put(&a->counted, hash, inode);
    }
    a->size.bytes += bytes;
    if (!(record->flags & FILE_SHARED)) a->size.own_bytes += bytes;
}

static struct file_record record_of(const struct stat *st) {
    struct file_record record = {.flags = FILE_PRESENT, .size = (uint64_t)st->st_size};
    if (S_ISDIR(st->st_mode)) record.flags |= FILE_DIRECTORY;
    if (S_ISREG(st->st_mode)) record.flags |= FILE_REGULAR;
    if (!S_ISDIR(st->st_mode) && st->st_nlink > 1) record.flags |= FILE_LINKED;
    return record;
}

static int file_audit(struct audit *a, const struct open_file *file, const struct tree_path *path, struct err *err) {
    const struct file_record expected = manifest_find(&a->expected, path->depth, path->name);
    struct file_record found = a->has_list ? expected : record_of(&file->st);
    if (!found.flags) return mismatch(a, path, "was added", err);
    int sys = file_metadata_hash(file, &found.metadata);
    if (!sys && a->verifies && found.metadata != expected.metadata)
        return mismatch(a, path, "has a different size, type, owner, mode or attribute", err);
    if (!sys && S_ISREG(file->st.st_mode) && (a->verifies || !(found.flags & FILE_HASHED))) {
        sys = file_data_hash(file, &found.content);
        found.flags |= FILE_HASHED;
    }
    if (sys == EIO && a->verifies) return mismatch(a, path, "cannot be read: input/output error", err);
    if (sys) return tree_path_fail(path, "reading", sys, err);
    if (a->verifies)
        return hash128_equal(found.content, expected.content) ? 0 : mismatch(a, path, "has different content", err);
    size_add(a, &file->st, &found);
    manifest_write(&a->sealed, path->depth, path->name, &found);
    return 0;
}

static int entry_audit(struct audit *a, int dir_fd, const struct tree_path *path, struct err *err) {
    struct open_file file;
    int rc = tree_path_fail(path, "reading", file_open(dir_fd, path->name, &file), err);
    if (rc) return rc;
    if (tar_carries(file.st.st_mode, file.st.st_rdev)) rc = file_audit(a, &file, path, err);
    if (rc == 0 && S_ISDIR(file.st.st_mode)) rc = directory_audit(a, file.fd, path, err);
    (void)close(file.fd);
    return rc;
}

int tree_seal_draft(int point_fd, FILE *draft, struct tree_size *ret, struct err *err) {
    struct audit a = {.has_list = draft != NULL};
    FILE *manifest = manifest_open(point_fd, POINT_MANIFEST, true);
    if (!manifest) return err_sys(err, errno, "creating the manifest");
    manifest_read_begin(&a.expected, draft);
    manifest_write_begin(&a.sealed, manifest, a.expected.history);
    int fd = openat(point_fd, POINT_DATA, OPEN_DIRECTORY);
    int rc = fd < 0 ? err_sys(err, errno, "opening the copied files") : entry_audit(&a, fd, &top, err);
    int sys = manifest_write_end(&a.sealed);
    if (fclose(manifest) != 0 && !sys) sys = errno;
    if (fd >= 0) (void)close(fd);
    map_done(&a.counted);
    if (rc == 0 && sys) rc = err_sys(err, sys, "writing the manifest");
    if (rc == 0 && ret) *ret = a.size;
    return rc;
}

int tree_seal(int point_fd, struct tree_size *ret, struct err *err) {
    return tree_seal_draft(point_fd, NULL, ret, err);
}

int tree_verify(int point_fd, int tree_fd, struct err *err) {
    struct audit a = {.verifies = true, .has_list = true};
    FILE *manifest = manifest_open(point_fd, POINT_MANIFEST, false);
    if (!manifest && errno == ENOENT) return err_set(err, ERR_CORRUPT, "the manifest is missing");
    if (!manifest) return err_sys(err, errno, "opening the manifest");
    manifest_read_begin(&a.expected, manifest);
    int rc = entry_audit(&a, tree_fd, &top, err);
    (void)fclose(manifest);
    return rc;
}
