/* SPDX-License-Identifier: Apache-2.0
 * Writes one image to the shelf, blob by blob. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/common/pushed_files.h"
#include "agent/common/sealed.h"
#include "agent/images/shelf.h"
#include "base/err_cause.h"
#include "net/sha256.h"
#include "wire/protobuf.h"

static int directory_sync(int work_fd, const char *path, struct err *err) {
    int fd = openat(work_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || CRASH_POINT("pushed image", fsync(fd)) != 0 ? err_sys(err, errno, "syncing %s", path) : 0;
    if (fd >= 0) (void)close(fd);
    return rc;
}

/* Makes each directory of a path that ends in a slash. */
static int directories_make(int work_fd, char *path, struct err *err) {
    int rc = 0;
    for (char *slash = path; rc == 0 && (slash = strchr(slash, '/')); *slash++ = '/') {
        *slash = '\0';
        if (mkdirat(work_fd, path, 0700) != 0 && errno != EEXIST) rc = err_sys(err, errno, "making %s", path);
    }
    return rc;
}

/* The directories above are synced each time, because a preparer or a process that crashed may have made them. */
static int image_commit(const struct shelf *shelf, struct arrival *a, struct err *err) {
    static const char *const above[] = {"", "..", "../..", "../../..", "../../../.."};
    char path[SHELF_PATH_BYTES], up[SHELF_PATH_BYTES + 16];
    struct buf bytes;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof above / sizeof *above; i++) {
        (void)snprintf(up, sizeof up, "%s%s", shelf_path(a->contents->role, "blobs", NULL, path), above[i]);
        rc = directory_sync(shelf->work_fd, up, err);
    }
    if (rc) return rc;
    int fd = openat(shelf->work_fd, shelf_path(a->contents->role, "images", NULL, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening %s", path);
    buf_init(&bytes, 2 * CONTENTS_BYTES_MAX);
    rc = protobuf_print(&a->contents->base, &bytes) ? err_set(err, ERR_NOMEM, "out of memory") : 0;
    const char *name = a->contents->blobs[0]->digest + strlen(IMAGE_DIGEST_PREFIX);
    if (rc == 0) rc = file_replace(fd, name, bytes.data, bytes.len, true, err);
    buf_done(&bytes);
    (void)close(fd);
    a->whole = rc == 0;
    return rc;
}

static int disk_check(const struct shelf *shelf, struct arrival *a, struct err *err) {
    const struct disk_room room = disk_room_of(shelf->work_fd);
    a->space_needed = a->lacking && room.bytes < room.reserve + a->lacking ? room.reserve + a->lacking : 0;
    if (!a->space_needed) return 0;
    char notice[DISK_NOTICE_BYTES];
    int cache_fd = openat(shelf->work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC);
    (void)disk_notice_get(cache_fd, notice);
    if (cache_fd >= 0) (void)close(cache_fd);
    return err_with_cause(err, ERR_CAUSE_DISK_FULL,
                          err_set(err, ERR_LIMIT,
                                  "the image requires another %" PRIu64 " MB, but " DISK_NEARLY_FULL "%s",
                                  MB_UP(a->lacking), notice));
}

void arrival_find_missing(const struct shelf *shelf, struct arrival *a) {
    a->lacking = a->missing_count = 0;
    for (size_t i = 0; i < a->contents->n_blobs; i++) {
        if (shelf_has_blob(shelf, a->contents->role, a->contents->blobs[i])) continue;
        a->missing[a->missing_count++] = (uint32_t)i;
        a->lacking += a->contents->blobs[i]->bytes;
    }
}

uint64_t arrival_charge(const struct arrival *a) {
    return a->whole ? 0 : a->offset + a->lacking + (a->missing_count - a->arrived + 1) * SHELF_FILE_BYTES;
}

int arrival_begin(const struct shelf *shelf, struct arrival *a, struct err *err) {
    const char *role = a->contents->role;
    char path[SHELF_PATH_BYTES], partial[] = PUSHED_PARTIAL "/";
    int rc = disk_check(shelf, a, err);
    if (rc == 0) rc = directories_make(shelf->work_fd, partial, err);
    (void)shelf_path(role, "blobs", NULL, path);
    if (rc == 0) rc = directories_make(shelf->work_fd, path, err);
    (void)shelf_path(role, "images", NULL, path);
    if (rc == 0) rc = directories_make(shelf->work_fd, path, err);
    return rc || a->missing_count ? rc : image_commit(shelf, a, err);
}

static int blob_open(const struct shelf *shelf, struct arrival *a, struct err *err) {
    if (!a->hash) a->hash = EVP_MD_CTX_new();
    if (!a->hash || !EVP_DigestInit_ex(a->hash, EVP_sha256(), NULL)) return err_set(err, ERR_NOMEM, "out of memory");
    a->fd = openat(shelf->work_fd, a->partial, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    return a->fd < 0 ? err_sys(err, errno, "creating %s", a->partial) : 0;
}

static int blob_finish(const struct shelf *shelf, struct arrival *a, const char *digest, struct err *err) {
    char found[IMAGE_DIGEST_TEXT], path[SHELF_PATH_BYTES];
    if (!sha256_finish(a->hash, found) || strcmp(found, digest) != 0)
        return err_set(err, ERR_PARSE, "blob %.19s was corrupted in transit", digest);
    (void)shelf_path(a->contents->role, "blobs", digest, path);
    if (CRASH_POINT("pushed image", fsync(a->fd)) != 0 ||
        CRASH_POINT("pushed image", renameat(shelf->work_fd, a->partial, shelf->work_fd, path)) != 0)
        return err_sys(err, errno, "storing the blob %.19s", digest);
    (void)close(a->fd);
    a->fd = -1;
    a->offset = 0;
    return ++a->arrived < a->missing_count ? 0 : image_commit(shelf, a, err);
}

static int piece_write(const struct shelf *shelf, struct arrival *a, const uint8_t *data, size_t len, struct err *err) {
    const Conclave__Images__Contents__Blob *blob = a->contents->blobs[a->missing[a->arrived]];
    if (len == 0 || len > blob->bytes - a->offset)
        return err_set(err, ERR_PARSE, "blob %.19s does not match its declared size", blob->digest);
    int rc = disk_check(shelf, a, err);
    if (rc == 0 && a->fd < 0) rc = blob_open(shelf, a, err);
    if (rc) return rc;
    for (size_t at = 0; at < len;) {
        ssize_t n = CRASH_POINT("pushed image", write(a->fd, data + at, len - at));
        if (n <= 0) return err_sys(err, n ? errno : ENOSPC, "writing the blob %.19s", blob->digest);
        at += (size_t)n;
    }
    /* The disk begins now, so that the sync at the blob's end has little left to do. */
    (void)sync_file_range(a->fd, (off_t)a->offset, (off_t)len, SYNC_FILE_RANGE_WRITE);
    (void)EVP_DigestUpdate(a->hash, data, len);
    a->offset += len;
    a->lacking -= len;
    return a->offset < blob->bytes ? 0 : blob_finish(shelf, a, blob->digest, err);
}

int arrival_add(const struct shelf *shelf, struct arrival *a, const uint8_t *data, size_t len, struct err *err) {
    int rc = piece_write(shelf, a, data, len, err);
    if (rc && !a->space_needed) (void)unlinkat(shelf->work_fd, a->partial, 0);
    return rc;
}

void arrival_done(struct arrival *a) {
    if (a->fd >= 0) (void)close(a->fd);
    EVP_MD_CTX_free(a->hash);
}
