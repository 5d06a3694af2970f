/* SPDX-License-Identifier: Apache-2.0 */
#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/disk/place.h"
#include "wire/volume_stream.h"

#define BLOCK_BYTES (256u << 10)
#define FLUSH_BYTES (8u << 20) /* The disk begins to write while the rest still arrives. */
#define SAFE                                                                                                           \
    (ARCHIVE_EXTRACT_SECURE_SYMLINKS | ARCHIVE_EXTRACT_SECURE_NODOTDOT | ARCHIVE_EXTRACT_SECURE_NOABSOLUTEPATHS)
#define PRESERVE_METADATA                                                                                              \
    (ARCHIVE_EXTRACT_OWNER | ARCHIVE_EXTRACT_PERM | ARCHIVE_EXTRACT_TIME | ARCHIVE_EXTRACT_ACL | ARCHIVE_EXTRACT_XATTR)

struct unpacker {
    bool privileges;
    struct archive *tar, *disk;
    struct volume_reader reader;
    struct timespec top_times[2]; /* libarchive sets these too early for a directory that it has not made */
    uint8_t block[VOLUME_END_BYTES + BLOCK_BYTES];
};

static la_ssize_t on_input(struct archive *tar, void *ctx, const void **ret) {
    struct unpacker *u = ctx;
    const uint8_t *data = NULL;
    size_t len = 0;
    (void)tar;
    for (ssize_t n; len == 0 && (n = read(STDIN_FILENO, u->block + VOLUME_END_BYTES, BLOCK_BYTES)) > 0;)
        len = volume_reader_take(&u->reader, u->block, (size_t)n, &data);
    *ret = data;
    return (la_ssize_t)len;
}

static int read_fail(const struct unpacker *u, struct err *err) {
    const char *why = archive_error_string(u->tar);
    return err_set(err, ERR_PARSE, "the archive is damaged, or no tar: %s", why ? why : "it ends too early");
}

static int write_fail(const struct unpacker *u, struct archive_entry *entry, struct err *err) {
    const char *why = archive_error_string(u->disk), *name = archive_entry_pathname(entry);
    int sys = archive_errno(u->disk);
    name += strlen(name) > 60 ? strlen(name) - 60 : 0;
    if (sys == ENOSPC || sys == EDQUOT)
        return err_set(err, ERR_FULL, "the disk is full (%s), at %s", strerror(sys), name);
    return err_set(err, ERR_IO, "writing %s: %.100s%s%s", name, why ? why : "it failed", sys > 0 ? ": " : "",
                   sys > 0 ? strerror(sys) : "");
}

/* ---- one entry ---- */

static bool attribute_allowed(const struct unpacker *u, const char *name) {
    return u->privileges ? strcmp(name, VOLUME_STAMP) != 0 : strncmp(name, "user.", 5) == 0;
}

/* Owners are numbers, because the names are those of another machine. */
static void entry_sanitize(const struct unpacker *u, struct archive_entry *entry) {
    const char *name;
    const void *value;
    size_t len;
    archive_entry_set_uname(entry, NULL);
    archive_entry_set_gname(entry, NULL);
    if (!u->privileges && archive_entry_filetype(entry) != AE_IFDIR)
        archive_entry_set_perm(entry, archive_entry_perm(entry) & ~(mode_t)(S_ISUID | S_ISGID));
    if (archive_entry_xattr_count(entry) == 0) return;
    struct archive_entry *all = archive_entry_clone(entry);
    archive_entry_xattr_clear(entry);
    for (archive_entry_xattr_reset(all); archive_entry_xattr_next(all, &name, &value, &len) == ARCHIVE_OK;)
        if (attribute_allowed(u, name)) archive_entry_xattr_add_entry(entry, name, value, len);
    archive_entry_free(all);
}

static int data_unpack(const struct unpacker *u, struct archive_entry *entry, int flush_fd, struct err *err) {
    for (size_t unflushed = 0;;) {
        const void *data;
        size_t len;
        la_int64_t offset;
        int status = archive_read_data_block(u->tar, &data, &len, &offset);
        if (status != ARCHIVE_OK && status != ARCHIVE_EOF) return read_fail(u, err);
        if (status == ARCHIVE_OK && archive_write_data_block(u->disk, data, len, offset) < ARCHIVE_OK)
            return write_fail(u, entry, err);
        if (status == ARCHIVE_EOF || (unflushed += len) >= FLUSH_BYTES) {
            if (flush_fd >= 0) (void)sync_file_range(flush_fd, 0, 0, SYNC_FILE_RANGE_WRITE);
            unflushed = 0;
        }
        if (status == ARCHIVE_EOF) return 0;
    }
}

static int entry_unpack(struct unpacker *u, struct archive_entry *entry, struct err *err) {
    const char *name = archive_entry_pathname(entry), *link = archive_entry_hardlink(entry);
    mode_t mode = archive_entry_mode(entry);
    if (!name) return err_set(err, ERR_PARSE, "the archive has an entry without a name");
    bool top = !name[strspn(name, "./")] && !strstr(name, "..");
    if (top && (!S_ISDIR(mode) || link)) return err_set(err, ERR_PARSE, "the archive's top is no directory");
    if (top) u->top_times[1] = (struct timespec){archive_entry_mtime(entry), archive_entry_mtime_nsec(entry)};
    if (!link && !tar_carries(mode, archive_entry_rdev(entry))) return 0;
    if (link) archive_entry_set_size(entry, 0); /* Data for a link would be written to whatever it names. */
    entry_sanitize(u, entry);
    if (archive_write_header(u->disk, entry) != ARCHIVE_OK) return write_fail(u, entry, err);
    int rc = 0;
    if (S_ISREG(mode) && archive_entry_size(entry) > 0) {
        bool large = archive_entry_size(entry) >= BLOCK_BYTES;
        int flush_fd = large ? open(archive_entry_pathname(entry), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
        rc = data_unpack(u, entry, flush_fd, err);
        if (flush_fd >= 0) (void)close(flush_fd);
    }
    return rc || archive_write_finish_entry(u->disk) == ARCHIVE_OK ? rc : write_fail(u, entry, err);
}

/* ---- the archive ---- */

/* A name that is no ASCII gives a warning in this locale, and is taken as it is. Another locale would normalize it. */
static int entries_unpack(struct unpacker *u, struct err *err) {
    for (;;) {
        struct archive_entry *entry;
        int status = archive_read_next_header(u->tar, &entry);
        if (status == ARCHIVE_EOF) break;
        if (status != ARCHIVE_OK && status != ARCHIVE_WARN) return read_fail(u, err);
        int rc = entry_unpack(u, entry, err);
        if (rc) return rc;
    }
    if (archive_filter_bytes(u->tar, 0) > archive_read_header_position(u->tar)) return 0;
    return err_set(err, ERR_PARSE, "the archive is not whole: it lacks the blocks that end a tar");
}

static int unpacker_open(struct unpacker *u, struct err *err) {
    (void)archive_read_support_filter_gzip(u->tar);
    (void)archive_read_support_filter_bzip2(u->tar);
    (void)archive_read_support_filter_xz(u->tar);
    (void)archive_read_support_filter_zstd(u->tar);
    (void)archive_read_support_format_tar(u->tar);
    (void)archive_write_disk_set_options(u->disk, SAFE | PRESERVE_METADATA);
    (void)archive_write_disk_set_standard_lookup(u->disk); /* GNU tar writes names into ACLs. */
    return archive_read_open(u->tar, u, NULL, on_input, NULL) == ARCHIVE_OK ? 0 : read_fail(u, err);
}

/* A stream that was cut, or whose sender has failed, is damaged too. Its end tells the true reason. */
static int end_judge(struct unpacker *u, int rc, struct err *err) {
    struct err end = {0};
    const void *rest;
    while (on_input(u->tar, u, &rest) > 0) {
    }
    if (volume_reader_end(&u->reader, &end) == 0) return rc;
    return err_set(err, end.code, "%s%s", end.code == ERR_IO ? "the source failed at " : "", end.text);
}

int tar_unpack(int directory_fd, bool privileges, struct err *err) {
    static struct unpacker u;
    (void)umask(022);
    u.privileges = privileges;
    u.top_times[0].tv_nsec = u.top_times[1].tv_nsec = UTIME_OMIT;
    u.tar = archive_read_new();
    u.disk = archive_write_disk_new();
    if (!u.tar || !u.disk || volume_reader_init(&u.reader) != 0) return err_set(err, ERR_NOMEM, "out of memory");
    if (fchdir(directory_fd) != 0) return err_sys(err, errno, "entering the new directory");
    int rc = unpacker_open(&u, err);
    if (rc == 0) rc = entries_unpack(&u, err);
    if (rc == 0 || rc == ERR_PARSE) rc = end_judge(&u, rc, err);
    if (rc) return rc;
    if (archive_write_close(u.disk) != ARCHIVE_OK)
        return err_set(err, ERR_IO, "finishing the directories: %s", archive_error_string(u.disk));
    (void)futimens(directory_fd, u.top_times);
    return CRASH_POINT("volume sync", syncfs(directory_fd)) == 0 ? 0 : err_sys(err, errno, "syncing the files");
}
