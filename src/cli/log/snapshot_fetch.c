/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/snapshot_fetch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/term/interrupt.h"

#define FETCH_MS       20000
#define FETCH_BUSY     50 /* tries for a page while the master is busy */
#define BUSY_MS        100
#define FRESH_MS       300000 /* for a master to write a snapshot */
#define FRESH_PAUSE_MS 1000
#define ARENA_BYTES    (4u << 20)

static const struct request how = {.timeout_ms = FETCH_MS};

static int rows_take(const struct answer *answer, struct archive_row *ret, size_t *ret_n, struct err *err) {
    struct arena arena;
    const Conclave__Tools__SnapshotFiles *files = NULL;
    arena_init(&arena, ARENA_BYTES);
    int rc = api_parse(API(list_snapshots, &files), answer, &arena, err);
    for (size_t i = 0; rc == 0 && i < files->n_snapshots && i < ARCHIVE_DIRECTORY_FILES; i++) {
        const Conclave__Tools__SnapshotFile *f = files->snapshots[i];
        ret[i] = (struct archive_row){.index = f->index, .term = f->term, .bytes = f->bytes};
        (void)snprintf(ret[i].name, sizeof ret[i].name, "%s", f->file ? f->file : "");
        *ret_n = i + 1;
    }
    arena_done(&arena);
    return rc;
}

int snapshots_fetch(const struct options *o, struct archive_row ret[ARCHIVE_DIRECTORY_FILES], size_t *ret_n,
                    size_t *ret_master, struct err *err) {
    *ret_n = 0;
    int rc = masters_silent(o, "", err);
    for (size_t i = 0; i < o->master_count; i++) {
        struct answer answer;
        if (api_send(o->masters[i], API(list_snapshots, NULL), &how, &answer) == 0 && answer.status == 200) {
            *ret_master = i;
            rc = rows_take(&answer, ret, ret_n, err);
        } else if (answer_refused(&answer, err)) {
            rc = ERR_FORBIDDEN;
        } else if (answer.status == 0) {
            rc = err_set(err, ERR_NO_QUORUM, "%s", answer.err.text);
        } else {
            rc = err_set(err, ERR_IO, "%s cannot read its snapshots: HTTP %d: %.*s", o->masters[i], answer.status,
                         (int)(answer.body.len < 100 ? answer.body.len : 100),
                         answer.body.data ? (const char *)answer.body.data : "");
        }
        answer_done(&answer);
        if (rc == 0) return 0;
    }
    return rc;
}

/* Fetches one page into the file. *ret_len is 0 at the end of the snapshot. */
static int page_fetch(const char *host, const struct api_call *call, int fd, size_t *ret_len, struct err *err) {
    for (int i = 0; i < FETCH_BUSY && !interrupted(); i++) {
        struct answer answer;
        int rc = api_send(host, call, &how, &answer);
        int status = rc ? 0 : answer.status;
        if (rc) (void)err_set(err, ERR_NO_QUORUM, "%s", answer.err.text);
        if (status == 200) {
            *ret_len = answer.body.len;
            if (answer.body.len && write(fd, answer.body.data, answer.body.len) != (ssize_t)answer.body.len)
                rc = err_sys(err, errno, "writing a temporary file");
        } else if (status == 404) {
            rc = err_set(err, ERR_NOT_FOUND, "the file no longer exists on %s: try again", host);
        } else if (status && status != 503) {
            rc = err_set(err, ERR_IO, "%s: HTTP %d", host, status);
        }
        answer_done(&answer);
        if (rc || status != 503) return rc;
        interrupt_sleep_ms(BUSY_MS);
    }
    return err_set(err, interrupted() ? ERR_CLOSED : ERR_BUSY, "%s",
                   interrupted() ? "interrupted" : "the master is busy with other file transfers: try again later");
}

/* Opens a temporary file without a name, which vanishes with the process. */
static int temporary_file(struct err *err) {
    const char *dir = getenv("TMPDIR");
    if (!dir || !*dir) dir = "/tmp";
    int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) { /* the file system cannot do that */
        char path[4096];
        (void)snprintf(path, sizeof path, "%s/conclave-XXXXXX", dir);
        fd = mkostemp(path, O_CLOEXEC);
        if (fd >= 0) (void)unlink(path);
    }
    return fd >= 0 ? fd : err_sys(err, errno, "creating a temporary file in %.100s", dir);
}

int file_fetch(const char *host, struct api_call *call, uint64_t bytes, struct err *err) {
    int fd = temporary_file(err), rc = 0;
    if (fd < 0) return fd;
    for (uint64_t offset = 0; rc == 0 && offset < bytes;) {
        size_t len = 0;
        call->args.offset = offset;
        rc = page_fetch(host, call, fd, &len, err);
        if (rc == 0 && (len == 0 || len > bytes - offset))
            rc = err_set(err, ERR_IO, "the file changed while it was being read: try again");
        offset += len;
    }
    if (rc) (void)close(fd);
    return rc ? rc : fd;
}

int snapshot_fetch(const struct options *o, size_t master, const struct archive_row *row, struct archive *ret,
                   struct err *err) {
    char path[128];
    uint8_t cluster[16];
    struct fault fault;
    struct api_call *call =
        API(read_snapshot, NULL, .index = row->index, .has_index = true, .term = row->term, .has_term = true);
    int fd = file_fetch(o->masters[master], call, row->bytes, err);
    if (fd < 0) return fd;
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int rc = archive_file_read(path, cluster, ret, &fault, err);
    if (rc == ERR_CORRUPT) (void)err_wrap(err, "%s: the snapshot at %" PRIu64, o->masters[master], row->index);
    (void)close(fd);
    return rc;
}

/* A master begins a snapshot only when it applies an entry, and an empty change of the configuration is one. */
static int snapshot_order(const struct options *o, size_t master, uint64_t index, struct err *err) {
    struct answer answer;
    int rc = 0;
    if (api_send(o->masters[master], API(create_snapshot, NULL, .index = index, .has_index = true), &how, &answer))
        rc = err_set(err, ERR_NO_QUORUM, "%s", answer.err.text);
    else if (answer_refused(&answer, err))
        rc = ERR_FORBIDDEN;
    else if (answer.status != 202)
        rc = err_set(err, ERR_IO, "%s failed to create a snapshot: HTTP %d", o->masters[master], answer.status);
    answer_done(&answer);
    if (rc) return rc;
    /* After a failure the caller tries again, until its time is up. */
    (void)api_send(o->masters[master], API(update_config, NULL),
                   &(struct request){.timeout_ms = FETCH_MS, .follow = true}, &answer);
    answer_done(&answer);
    return 0;
}

int snapshot_fetch_fresh(const struct options *o, uint64_t index, struct archive *ret, struct err *err) {
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    for (uint64_t end = clock_mono_ms() + FRESH_MS; clock_mono_ms() < end && !interrupted();) {
        size_t n = 0, master = 0;
        int rc = snapshots_fetch(o, rows, &n, &master, err);
        if (rc == 0 && n > 0 && rows[0].index >= index) return snapshot_fetch(o, master, &rows[0], ret, err);
        if (rc == 0) rc = snapshot_order(o, master, index, err);
        if (rc) return rc;
        interrupt_sleep_ms(FRESH_PAUSE_MS);
    }
    return err_set(err, ERR_TIMEOUT,
                   "no master has written a snapshot that includes entry %" PRIu64 ": check conclave status", index);
}

int read_index_fetch(const struct options *o, uint64_t *ret_index, uint64_t *ret_node, struct err *err) {
    struct arena arena;
    const Conclave__Tools__ReadIndex *read = NULL;
    arena_init(&arena, ARENA_BYTES);
    int rc = api_ask(o, API(get_read_index, &read), &(struct request){.timeout_ms = 5000, .follow = true}, &arena, err);
    if (rc == 0) {
        *ret_index = read->index;
        *ret_node = read->node;
    }
    arena_done(&arena);
    return rc;
}
