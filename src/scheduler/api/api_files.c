/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/...: the API of back-ups. libuv's pool reads the files, one page a request, so the state thread does not
 * wait for the disk.
 *
 *   GET  read                                a linearizable position: what this master has applied after replica_read
 *   GET  snapshots                           the snapshot files of this master's directory, newest first; if somebody
 *                                            has deleted it, the one that is held open (kept_snapshot.h)
 *   GET  snapshot?index=I&term=T&offset=O    up to FILE_PAGE bytes of one of them, raw; 404 when it is no longer there
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conclave/tools.pb-c.h"
#include "consensus/log/archive.h"
#include "consensus/log/disk_file.h"
#include "scheduler/api/file_reads.h"
#include "scheduler/api/handlers.h"
#include "wire/json.h"

/* ---- read ---- */

struct read_wait {
    struct leader *lead;
    struct http_exchange *x;
};

static void reply_leader(struct leader *lead, struct http_exchange *x) {
    const char *leader = NULL;
    char location[REPLICA_ADDRESS_MAX + 64];
    if (!leader_known(lead, &leader, NULL)) {
        reply_no_leader(x);
        return;
    }
    (void)snprintf(location, sizeof location, "//%s/conclave/v1/read", leader);
    const struct http_field field = {"Location", location};
    http_reply(x, 307, &field, 1, NULL, 0);
}

static void read_done(void *ctx, int status) {
    struct read_wait *w = ctx;
    struct leader *lead = w->lead;
    struct replica_status r;
    char text[160];
    if (status == ERR_NOT_LEADER) {
        reply_leader(lead, w->x);
    } else if (status) {
        reply_unavailable_code(w->x, status);
    } else {
        const struct http_field type = {"Content-Type", "application/json"};
        replica_status(lead->replica, &r);
        int n = snprintf(text, sizeof text, "{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"node\":%" PRIu64 "}",
                         r.applied_index, r.term, r.node_id);
        http_reply(w->x, 200, &type, 1, text, (size_t)n);
    }
    free(w);
}

void serve_get_read_index(struct call *call) {
    struct read_wait *w = malloc(sizeof *w);
    if (!w) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    *w = (struct read_wait){.lead = call->lead, .x = call->x};
    replica_read(call->lead->replica, read_done, w);
}

/* ---- files ---- */

struct file_read {
    uv_work_t work;
    const struct leader *lead;
    struct file_reads *reads;
    struct http_exchange *x;
    const char *dir;
    bool list;
    uint64_t index, term, offset;
    struct kept_file kept; /* ours to close */
    int status;
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    size_t n_rows;
    uint8_t *page;
    size_t len;
};

/* `disk` is NULL when the directory is gone. */
static int page_read(struct file_read *f, struct disk *disk, struct err *err) {
    if (!disk) {
        if (f->index != f->kept.row.index || f->term != f->kept.row.term) return ERR_NOT_FOUND;
        f->page = malloc(FILE_PAGE);
        ssize_t n = f->page ? pread(f->kept.fd, f->page, FILE_PAGE, (off_t)f->offset) : 0;
        f->len = n > 0 ? (size_t)n : 0;
        return f->page == NULL ? ERR_NOMEM : n < 0 ? ERR_IO : 0;
    }
    for (size_t i = 0; i < f->n_rows; i++) {
        if (f->rows[i].index != f->index || f->rows[i].term != f->term) continue;
        if (f->offset > f->rows[i].bytes) return ERR_INVALID;
        f->page = malloc(FILE_PAGE);
        return f->page ? disk_read(disk, f->rows[i].name, f->offset, f->page, FILE_PAGE, &f->len, err) : ERR_NOMEM;
    }
    return ERR_NOT_FOUND;
}

static void file_work(uv_work_t *work) {
    struct file_read *f = work->data;
    struct disk *disk = NULL;
    struct err err;
    f->status = disk_file_open_readonly(f->dir, &disk, &err);
    if (f->status == 0) f->status = archive_list(disk, f->rows, &f->n_rows, &err);
    bool gone = f->status != 0 || f->n_rows == 0; /* the newest snapshot is never removed */
    if (gone && f->kept.fd >= 0) {
        f->rows[0] = f->kept.row;
        f->n_rows = 1;
        f->status = f->list ? 0 : page_read(f, NULL, &err);
    } else if (gone && f->list && f->status == ERR_NOT_FOUND) {
        f->status = 0; /* there is none yet: the log has everything */
    } else if (f->status == 0 && !f->list) {
        f->status = page_read(f, disk, &err);
    }
    if (disk) disk_close(disk);
    if (f->kept.fd >= 0) (void)close(f->kept.fd);
}

static void list_reply(const struct file_read *f) {
    Conclave__Tools__SnapshotFile files[ARCHIVE_DIRECTORY_FILES], *pointers[ARCHIVE_DIRECTORY_FILES];
    Conclave__Tools__SnapshotFiles out = CONCLAVE__TOOLS__SNAPSHOT_FILES__INIT;
    out.node = f->lead->config->replica.node_id;
    out.snapshots = pointers;
    for (; out.n_snapshots < f->n_rows; out.n_snapshots++) {
        const struct archive_row *row = &f->rows[out.n_snapshots];
        Conclave__Tools__SnapshotFile *file = pointers[out.n_snapshots] = &files[out.n_snapshots];
        *file = (Conclave__Tools__SnapshotFile)CONCLAVE__TOOLS__SNAPSHOT_FILE__INIT;
        file->index = row->index;
        file->term = row->term;
        file->bytes = row->bytes;
        file->file = (char *)(uintptr_t)row->name;
    }
    reply_message(f->x, &out.base);
}

static void file_done(uv_work_t *work, int status) {
    struct file_read *f = work->data;
    const struct http_field type = {"Content-Type", "application/octet-stream"};
    (void)status; /* nobody cancels it */
    file_read_end(f->reads);
    if (f->status == ERR_NOT_FOUND)
        http_reply_text(f->x, 404, "Snapshot not found on this master; it may have been deleted");
    else if (f->status)
        http_reply_text(f->x, err_http_status(f->status), err_text(f->status));
    else if (f->list)
        list_reply(f);
    else
        http_reply(f->x, 200, &type, 1, f->page, f->len);
    free(f->page);
    free(f);
}

static void file_queue(struct call *call, const struct file_read *wanted) {
    struct file_reads *reads = call->modules->file_reads;
    struct file_read *f = file_reads_full(reads) ? NULL : malloc(sizeof *f);
    if (!f) {
        reply_unavailable(call->x, "Too many concurrent snapshot reads");
        return;
    }
    *f = *wanted;
    f->lead = call->lead;
    f->reads = reads;
    f->x = call->x;
    f->dir = call->lead->config->replica.data_dir;
    f->kept = kept_snapshot_share(&call->parts->kept);
    f->work.data = f;
    file_read_begin(reads);
    if (uv_queue_work(call->parts->loop, &f->work, file_work, file_done)) file_done(&f->work, 0);
}

void serve_list_snapshots(struct call *call) {
    static const struct file_read wanted = {.list = true};
    file_queue(call, &wanted);
}

void serve_read_snapshot(struct call *call) {
    const struct api_args *args = call->args;
    file_queue(call, &(struct file_read){.index = args->index, .term = args->term, .offset = args->offset});
}

void serve_create_snapshot(struct call *call) {
    replica_snapshot_wanted(call->lead->replica, call->args->index);
    call_reply_text(call, 202, "This master will write a snapshot when it applies the next log entry");
}
