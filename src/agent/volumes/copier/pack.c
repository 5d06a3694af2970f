/* SPDX-License-Identifier: Apache-2.0 */
#include <archive.h>
#include <archive_entry.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "agent/volumes/copier/attributes.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/copier/tree_walk.h"
#include "wire/volume_stream.h"

#define BLOCK_BYTES    (256u << 10)
#define SPARSE_NAME    "GNU.sparse.name="
#define COMMENT        "comment="
#define PATH_BYTES_MAX ((TAR_DEPTH_MAX + 2) * (NAME_MAX + 1))

struct packer {
    bool live;
    bool plain;            /* see tar_pack_entry */
    bool in_sparse_header; /* that of a file with holes is being written */
    struct archive *tar, *disk;
    struct archive_entry_linkresolver *links;
    /* libarchive keeps an entry until it has seen all of its links, and a snapshot's files have links elsewhere. */
    bool surveyed, knows_links;
    struct link_set inner_links;
    struct hash_stream *hash;
    uint64_t bytes;
    char path[PATH_BYTES_MAX];  /* of the entry at hand: "./a/b" */
    DIR *open[TAR_DEPTH_MAX];   /* the directories that lead to it, */
    size_t ends[TAR_DEPTH_MAX]; /* and the lengths of their paths */
    size_t depth;
    uint8_t block[BLOCK_BYTES];
};

static bool output_put(struct packer *p, const char *data, size_t len) {
    hash_stream_add(p->hash, data, len);
    p->bytes += len;
    return fwrite(data, 1, len, stdout) == len;
}

/* Returns where the keyword stands, if the bytes are records of pax: "LENGTH KEYWORD=VALUE\n". Otherwise NULL. */
static const char *keyword_find(const char *records, size_t len, const char *keyword) {
    for (size_t at = 0, length; at < len; at += length) {
        size_t i = at;
        for (length = 0; i < len && length < len && records[i] >= '0' && records[i] <= '9'; i++)
            length = length * 10 + (size_t)(records[i] - '0');
        if (length > len - at || i >= at + length || records[i++] != ' ') return NULL;
        if (at + length - i >= strlen(keyword) && !memcmp(records + i, keyword, strlen(keyword))) return records + i;
    }
    return NULL;
}

/* If a file with holes needs the keyword `path`, libarchive gives SPARSE_NAME the path as it has cut it for the old
 * header, and all readers prefer that. So that record becomes a comment of the same length. */
static la_ssize_t on_output(struct archive *tar, void *ctx, const void *bytes, size_t len) {
    struct packer *p = ctx;
    const char *data = bytes;
    const char *wrong =
        p->in_sparse_header && keyword_find(data, len, "path=") ? keyword_find(data, len, SPARSE_NAME) : NULL;
    size_t done = wrong ? (size_t)(wrong - data) + strlen(COMMENT) : 0;
    (void)tar;
    if (wrong && (!output_put(p, data, (size_t)(wrong - data)) || !output_put(p, COMMENT, strlen(COMMENT)))) return -1;
    return output_put(p, data + done, len - done) ? (la_ssize_t)len : -1;
}

/* The end of a long path tells most. */
static const char *shown(const struct packer *p) {
    size_t len = strlen(p->path);
    return p->path + (len > 80 ? len - 80 : 0);
}

static int fail(const struct packer *p, struct archive *a, struct err *err) {
    const char *why = archive_error_string(a);
    if (ferror(stdout)) return err_set(err, ERR_CLOSED, "the receiver disconnected");
    return err_set(err, ERR_IO, "reading %s: %s", shown(p), why ? why : "cannot add the file to a tar archive");
}

/* ---- one entry ---- */

/* Without a file it gives zeros, which the tar leaves out where its entry has a hole. */
static int range_pack(struct packer *p, int fd, int64_t from, int64_t to, struct err *err) {
    if (fd < 0 && from < to) memset(p->block, 0, to - from < BLOCK_BYTES ? (size_t)(to - from) : BLOCK_BYTES);
    while (from < to) {
        size_t wanted = to - from < BLOCK_BYTES ? (size_t)(to - from) : BLOCK_BYTES;
        ssize_t n = fd < 0 ? (ssize_t)wanted : pread(fd, p->block, wanted, from);
        if (n < 0) return err_sys(err, errno, "reading %s", shown(p));
        if (n == 0 && !p->live) return err_set(err, ERR_IO, "%s shrank while being read", shown(p));
        if (n == 0) memset(p->block, 0, (size_t)(n = (ssize_t)wanted));
        if (archive_write_data(p->tar, p->block, (size_t)n) < 0) return fail(p, p->tar, err);
        from += n;
    }
    return 0;
}

static int data_pack(struct packer *p, int fd, struct archive_entry *entry, struct err *err) {
    la_int64_t at = 0, offset, len, size = archive_entry_size(entry);
    int rc = 0;
    if (archive_entry_sparse_reset(entry) == 0) return range_pack(p, fd, 0, size, err);
    while (rc == 0 && archive_entry_sparse_next(entry, &offset, &len) == ARCHIVE_OK) {
        rc = range_pack(p, -1, at, offset, err);
        if (rc == 0) rc = range_pack(p, fd, offset, offset + len, err);
        at = offset + len;
    }
    return rc ? rc : range_pack(p, -1, at, size, err);
}

/* `handle` is the entry as O_PATH, and `fd` is open for reading if it is a file or a directory. */
static int entry_describe(struct packer *p, int handle, int fd, const struct stat *st, struct archive_entry *entry,
                          struct err *err) {
    char text[PATH_MAX];
    archive_entry_copy_pathname(entry, p->path);
    if (S_ISLNK(st->st_mode)) {
        ssize_t n = readlinkat(handle, "", text, sizeof text - 1);
        if (n < 0) return err_sys(err, errno, "reading %s", shown(p));
        text[n] = '\0';
        archive_entry_copy_stat(entry, st);
        archive_entry_copy_symlink(entry, text);
    } else {
        (void)snprintf(text, sizeof text, "/proc/self/fd/%d", handle);
        archive_entry_copy_sourcepath(entry, text);
        int status = archive_read_disk_entry_from_file(p->disk, entry, fd, st);
        if (status < (p->live ? ARCHIVE_WARN : ARCHIVE_OK)) return fail(p, p->disk, err);
    }
    (void)snprintf(text, sizeof text, "/proc/self/fd/%d", handle);
    int sys = p->plain ? 0 : attributes_read(text, entry);
    if (sys == E2BIG) return err_set(err, ERR_LIMIT, "%s has too many extended attributes for a tar archive", shown(p));
    if (sys) return err_sys(err, sys, "reading the extended attributes of %s", shown(p));
    archive_entry_unset_ctime(entry);
    return 0;
}

static bool may_have_inner_link(struct packer *p, const struct stat *st) {
    if (!p->live && !p->surveyed) p->knows_links = link_set_read(dirfd(p->open[0]), &p->inner_links) == 0;
    p->surveyed = true;
    return !p->knows_links || link_set_has(&p->inner_links, st);
}

static int entry_write(struct packer *p, int handle, int fd, const struct stat *st, struct err *err) {
    struct archive_entry *entry = archive_entry_new(), *spare = NULL;
    int rc = entry ? entry_describe(p, handle, fd, st, entry, err) : err_set(err, ERR_NOMEM, "out of memory");
    if (rc == 0 && st->st_nlink > 1 && !S_ISDIR(st->st_mode) && may_have_inner_link(p, st))
        archive_entry_linkify(p->links, &entry, &spare);
    p->in_sparse_header = rc == 0 && archive_entry_sparse_count(entry) > 0;
    /* A name that is no UTF-8 gives a warning, and is stored as it is. */
    if (rc == 0 && archive_write_header(p->tar, entry) < ARCHIVE_WARN) rc = fail(p, p->tar, err);
    p->in_sparse_header = false;
    if (rc == 0 && S_ISREG(st->st_mode) && !archive_entry_hardlink(entry)) rc = data_pack(p, fd, entry, err);
    if (rc == 0 && archive_write_finish_entry(p->tar) != ARCHIVE_OK) rc = fail(p, p->tar, err);
    archive_entry_free(entry);
    return rc;
}

/* Takes the descriptor. */
static int directory_enter(struct packer *p, int fd, struct err *err) {
    if (p->depth == TAR_DEPTH_MAX)
        return err_set(err, ERR_LIMIT, "%s is nested more than %d directories deep", shown(p), TAR_DEPTH_MAX);
    p->open[p->depth] = fdopendir(fd);
    if (!p->open[p->depth]) return err_sys(err, errno, "reading %s", shown(p));
    p->ends[p->depth++] = strlen(p->path);
    return 0;
}

static bool is_kernel_file(int handle) {
    struct statfs fs;
    return fstatfs(handle, &fs) == 0 && (fs.f_type == PROC_SUPER_MAGIC || fs.f_type == SYSFS_MAGIC);
}

/* Takes `handle`, the result of an open with O_PATH. Nothing is opened for reading before its type is known. */
static int entry_pack(struct packer *p, int handle, struct err *err) {
    char again[32];
    struct stat st;
    int fd = -1;
    if (handle < 0 && errno == ENOENT && p->live) return 0;
    if (handle < 0 || fstat(handle, &st) != 0) return err_sys(err, errno, "reading %s", shown(p));
    if (p->plain && is_kernel_file(handle)) {
        (void)close(handle);
        return 0;
    }
    (void)snprintf(again, sizeof again, "/proc/self/fd/%d", handle);
    if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) {
        fd = open(again, O_RDONLY | O_NOATIME | O_CLOEXEC);
        if (fd < 0 && errno == EPERM) fd = open(again, O_RDONLY | O_CLOEXEC);
        if (fd < 0) return err_sys(err, errno, "reading %s", shown(p));
    }
    int rc = tar_carries(st.st_mode, st.st_rdev) ? entry_write(p, handle, fd, &st, err) : 0;
    (void)close(handle);
    if (rc == 0 && S_ISDIR(st.st_mode)) return directory_enter(p, fd, err);
    if (fd >= 0) (void)close(fd);
    return rc;
}

/* ---- the walk ---- */

static int tree_pack(struct packer *p, int handle, const char *name, struct err *err) {
    (void)snprintf(p->path, NAME_MAX + 1, "%s", name);
    int rc = entry_pack(p, handle, err);
    while (rc == 0 && p->depth > 0) {
        DIR *dir = p->open[p->depth - 1];
        char *end = p->path + p->ends[p->depth - 1];
        *end = '\0';
        errno = 0;
        const struct dirent *e = readdir(dir);
        if (!e && errno) return err_sys(err, errno, "reading %s", shown(p));
        if (!e) {
            (void)closedir(p->open[--p->depth]);
        } else if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            (void)snprintf(end, NAME_MAX + 2, "/%s", e->d_name);
            rc = entry_pack(p, openat(dirfd(dir), e->d_name, O_PATH | O_NOFOLLOW | O_CLOEXEC), err);
        }
    }
    return rc;
}

static int packer_open(struct packer *p, struct err *err) {
    static char output[BLOCK_BYTES / 4];
    (void)setvbuf(stdout, output, _IOFBF, sizeof output);
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* Otherwise every name beyond ASCII gets a keyword that GNU tar warns of. */
    p->tar = archive_write_new();
    p->disk = archive_read_disk_new();
    p->links = archive_entry_linkresolver_new();
    p->hash = hash_stream_new();
    if (!p->tar || !p->disk || !p->links || !p->hash) return err_set(err, ERR_NOMEM, "out of memory");
    archive_entry_linkresolver_set_strategy(p->links, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    (void)archive_read_disk_set_symlink_logical(p->disk); /* The only links that it sees are those of /proc/self/fd. */
    (void)archive_read_disk_set_behavior(p->disk, ARCHIVE_READDISK_NO_FFLAGS | ARCHIVE_READDISK_NO_XATTR);
    if (archive_write_set_format_pax(p->tar) != ARCHIVE_OK ||
        archive_write_set_format_option(p->tar, "pax", "xattrheader", "SCHILY") != ARCHIVE_OK ||
        archive_write_set_bytes_per_block(p->tar, 0) != ARCHIVE_OK ||
        archive_write_open(p->tar, p, NULL, on_output, NULL) != ARCHIVE_OK)
        return fail(p, p->tar, err);
    return 0;
}

int tar_pack_entry(int handle, const char *name, struct err *err) {
    static struct packer p;
    struct stat st;
    if (fstat(handle, &st) != 0 || !tar_carries(st.st_mode, st.st_rdev) || is_kernel_file(handle))
        return err_set(err, ERR_INVALID, "cannot copy %s: it is a device, a socket, or part of /proc or /sys", name);
    p.live = p.plain = true;
    int rc = packer_open(&p, err);
    if (rc == 0) rc = tree_pack(&p, handle, name, err);
    if (rc == 0 && (archive_write_close(p.tar) != ARCHIVE_OK || fflush(stdout) != 0)) rc = fail(&p, p.tar, err);
    return rc;
}

int tar_pack(int directory_fd, bool live, struct err *err) {
    static struct packer p;
    uint8_t end[VOLUME_END_BYTES];
    char hash[33];
    p.live = live;
    int rc = packer_open(&p, err);
    if (rc == 0) rc = tree_pack(&p, openat(directory_fd, ".", O_PATH | O_CLOEXEC), ".", err);
    if (rc == 0 && archive_write_close(p.tar) != ARCHIVE_OK) rc = fail(&p, p.tar, err);
    if (rc == 0) {
        hash128_hex(hash_stream_sum(p.hash), hash);
        volume_end_whole(p.bytes, hash, end);
    } else {
        volume_end_failed(err->text, end);
    }
    bool sent = fwrite(end, 1, sizeof end, stdout) == sizeof end && fflush(stdout) == 0;
    return rc || sent ? rc : err_set(err, ERR_CLOSED, "the receiver disconnected");
}
