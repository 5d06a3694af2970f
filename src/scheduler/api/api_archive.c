/* SPDX-License-Identifier: Apache-2.0
 * The archive of this master, for tools. libuv's pool reads it, so the state thread does not wait for the disk.
 *
 *   GET  archive                       its files, oldest first
 *   GET  archive?file=NAME&offset=O    a page of one of them, raw; 404 when it is no longer there */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "scheduler/api/file_reads.h"
#include "scheduler/api/handlers.h"
#include "wire/json_write.h"

#define LIST_BYTES (4u << 20)

struct archive_read {
    uv_work_t work;
    struct file_reads *reads;
    struct http_exchange *x;
    const char *data_dir;
    uint64_t led_since_ms;
    struct archived_file file; /* without a name: the list is wanted */
    uint64_t offset;
    int status;
    struct err err;
    struct buf body;
};

static int list_write(struct archive_read *r) {
    struct archived_files files = {0};
    struct json_writer w;
    int rc = log_archive_list(r->data_dir, &files, &r->err);
    json_writer_init(&w, &r->body);
    json_begin_object(&w);
    json_key(&w, "led_since_ms"), json_u64(&w, r->led_since_ms);
    json_key(&w, "files"), json_begin_array(&w);
    for (size_t i = 0; i < files.count; i++) {
        json_begin_object(&w);
        json_key(&w, "name"), json_string(&w, files.items[i].name);
        json_key(&w, "bytes"), json_u64(&w, files.items[i].bytes);
        json_end_object(&w);
    }
    json_end_array(&w);
    json_end_object(&w);
    free(files.items);
    return r->body.failed ? err_set(&r->err, ERR_NOMEM, "Out of memory") : rc;
}

static int page_read(struct archive_read *r) {
    char path[PATH_MAX];
    uint8_t *page = buf_reserve(&r->body, FILE_PAGE);
    if (!page) return err_set(&r->err, ERR_NOMEM, "Out of memory");
    int fd = open(log_archive_path(r->data_dir, r->file.name, path), O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? -1 : pread(fd, page, FILE_PAGE, (off_t)r->offset);
    int rc = n < 0 ? err_sys(&r->err, errno, "%s", r->file.name) : 0;
    if (n > 0) r->body.len = (size_t)n;
    if (fd >= 0) (void)close(fd);
    return rc;
}

static void read_work(uv_work_t *work) {
    struct archive_read *r = work->data;
    r->status = *r->file.name ? page_read(r) : list_write(r);
}

static void read_done(uv_work_t *work, int status) {
    struct archive_read *r = work->data;
    const struct http_field type = {"Content-Type", *r->file.name ? "application/octet-stream" : "application/json"};
    (void)status; /* nobody cancels it */
    file_read_end(r->reads);
    if (r->status)
        http_reply_text(r->x, err_http_status(r->status), r->err.text);
    else
        http_reply(r->x, 200, &type, 1, r->body.data, r->body.len);
    buf_done(&r->body);
    free(r);
}

void serve_read_archive(struct call *call) {
    struct archive_read wanted = {.reads = call->modules->file_reads,
                                  .x = call->x,
                                  .data_dir = call->lead->config->replica.data_dir,
                                  .led_since_ms = state_leader(call->lead->state)->wall_ms,
                                  .offset = call->args->offset};
    if (call->args->has_file &&
        (!archived_file_parse(call->args->file, &wanted.file) || wanted.offset > INT64_MAX / 2)) {
        call_reply_text(call, 400,
                        "file: specify a file name from GET /conclave/v1/archive and an offset in that file");
        return;
    }
    struct archive_read *r = file_reads_full(wanted.reads) ? NULL : malloc(sizeof *r);
    if (!r) {
        reply_unavailable(call->x, "Too many concurrent file reads");
        return;
    }
    *r = wanted;
    r->work.data = r;
    buf_init(&r->body, LIST_BYTES);
    file_read_begin(r->reads);
    CHECK(uv_queue_work(call->parts->loop, &r->work, read_work, read_done) == 0);
}
