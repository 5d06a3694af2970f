/* SPDX-License-Identifier: Apache-2.0
 * Feeds downloaded files to an intake, so that a restored image gets the limits and digest checks of any other. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/images/private.h"
#include "agent/images/transfer.h"

#define OPEN_FLAGS (O_RDONLY | O_NOFOLLOW | O_CLOEXEC)

struct import {
    const struct image_transfer *transfer;
    int directory_fd;
    struct intake *intake;
    size_t len;
    uint8_t chunk[PUSHED_PIECE_MAX];
};

static void import_free(struct import *m) {
    if (m->intake) intake_free(m->intake);
    if (m->directory_fd >= 0) (void)close(m->directory_fd);
    free(m);
}

/* Follows no symbolic link and opens no device. Returns a descriptor, or an error. */
static int regular_file_open(const struct import *m, const char *kind, const char *digest, struct err *err) {
    const char *name = digest + strlen(IMAGE_DIGEST_PREFIX);
    struct stat st;
    int dir_fd = openat(m->directory_fd, kind, OPEN_FLAGS | O_DIRECTORY);
    if (dir_fd < 0) return err_sys(err, errno, "opening %s in the backup", kind);
    int fd;
    if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode)) {
        fd = openat(dir_fd, name, OPEN_FLAGS);
        if (fd < 0) fd = err_sys(err, errno, "opening %.19s", digest);
    } else {
        fd = err_set(err, ERR_CORRUPT, "%.19s is missing from the backup", digest);
    }
    (void)close(dir_fd);
    return fd;
}

static int chunk_read(struct import *m, const char *kind, const char *digest, uint64_t offset, struct err *err) {
    int fd = regular_file_open(m, kind, digest, err);
    if (fd < 0) return fd;
    ssize_t n = pread(fd, m->chunk, sizeof m->chunk, (off_t)offset);
    int sys = errno;
    (void)close(fd);
    if (n < 0) return err_sys(err, sys, "reading %.19s", digest);
    if (n == 0) return err_set(err, ERR_CORRUPT, "%.19s is truncated in the backup", digest);
    m->len = (size_t)n;
    return 0;
}

static void on_written(void *ctx, struct intake *in);

static int chunk_add(struct import *m, struct err *err) {
    const struct arrival *a = &m->intake->arrival;
    if (m->transfer->cancelled) return err_set(err, ERR_CLOSED, "the import was cancelled");
    int rc = chunk_read(m, "blobs", a->contents->blobs[a->missing[a->arrived]]->digest, a->offset, err);
    return rc ? rc : intake_add(m->intake, m->chunk, m->len, 0, on_written, m, err);
}

static void on_written(void *ctx, struct intake *in) {
    struct import *m = ctx;
    const struct image_transfer *t = m->transfer;
    struct err err = {0};
    if (in->job.rc)
        err = in->job.err;
    else if (strcmp(in->arrival.contents->blobs[0]->digest, t->digest) != 0)
        (void)err_set(&err, ERR_CORRUPT, "the backup contains a different image than %.19s", t->digest);
    else if (!in->arrival.whole && chunk_add(m, &err) == 0)
        return;
    import_free(m);
    t->on_done(t->ctx, &err);
}

int image_import_start(const struct image_transfer *t, const char *directory, struct err *err) {
    struct import *m = calloc(1, sizeof *m);
    if (!m) return err_set(err, ERR_NOMEM, "the agent is out of memory");
    m->transfer = t;
    m->directory_fd = openat(t->images->shelf.work_fd, directory, OPEN_FLAGS | O_DIRECTORY);
    int rc = m->directory_fd < 0 ? err_sys(err, errno, "opening %s", directory) : 0;
    if (rc == 0) rc = chunk_read(m, "images", t->digest, 0, err);
    if (rc == 0) rc = intake_begin(t->images, t->role, m->chunk, m->len, on_written, m, &m->intake, err);
    if (rc) import_free(m);
    return rc;
}
