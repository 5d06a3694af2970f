/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/archive_scrub.h"

#include <stdio.h>
#include <stdlib.h>

#include "consensus/log/disk_file.h"

#define DAMAGED_SUFFIX ".damaged"

static bool pass_begin(struct archive_scrub *a) {
    char path[PATH_MAX];
    if (log_archive_list(a->data_dir, &a->files, NULL) != 0 || a->files.count == 0) return false;
    for (size_t i = 0; i < a->files.count; i++)
        a->total_bytes += a->files.items[i].bytes;
    return disk_file_open_readonly(log_archive_path(a->data_dir, "", path), &a->disk, NULL) == 0;
}

static enum file_check_result chunk_check(const struct archive_scrub *a, const char *name,
                                          struct archive_scrub_result *ret) {
    struct log_chunk *chunk = log_chunk_new();
    if (!chunk) return FILE_CHECK_RETRY;
    int rc = disk_read_uncached(a->disk, name, 0, chunk->data, LOG_CHUNK_BYTES, &ret->read_bytes, &ret->why);
    if (rc == 0) rc = log_chunk_decode(chunk, ret->read_bytes, a->cluster_id, &ret->why);
    log_chunk_free(chunk);
    if (rc == ERR_BUSY || rc == ERR_NOMEM) return FILE_CHECK_RETRY;
    return rc == 0 ? FILE_CHECK_INTACT : FILE_CHECK_DAMAGED;
}

static enum file_check_result snapshot_check(struct archive_scrub *a, const char *name,
                                             struct archive_scrub_result *ret) {
    struct snapshot_id id = {0};
    (void)snapshot_name_parse(name, &id);
    if (!a->checking) file_check_snapshot(&a->check, name, a->cluster_id, &id);
    a->checking = true;
    enum file_check_result result = file_check_step(&a->check, a->disk);
    ret->read_bytes = a->check.step_bytes;
    ret->why = a->check.why;
    return result;
}

void archive_scrub_step(struct archive_scrub *a, struct archive_scrub_result *ret) {
    char path[PATH_MAX], aside[PATH_MAX + sizeof DAMAGED_SUFFIX];
    *ret = (struct archive_scrub_result){.more = a->disk || pass_begin(a)};
    if (!ret->more) return;
    const struct archived_file *file = &a->files.items[(a->rotation + a->finished) % a->files.count];
    enum file_check_result result =
        file->snapshot ? snapshot_check(a, file->name, ret) : chunk_check(a, file->name, ret);
    if (result == FILE_CHECK_MORE || result == FILE_CHECK_RETRY) return;
    file_check_done(&a->check);
    a->checking = false;
    a->finished++;
    ret->more = a->finished < a->files.count;
    if (result == FILE_CHECK_INTACT || ret->why.code == ERR_NOT_FOUND) return;
    ret->damaged = *file;
    (void)snprintf(aside, sizeof aside, "%s" DAMAGED_SUFFIX, log_archive_path(a->data_dir, file->name, path));
    ret->set_aside = rename(path, aside) == 0;
}

void archive_scrub_done(struct archive_scrub *a) {
    if (a->disk) disk_close(a->disk);
    file_check_done(&a->check);
    free(a->files.items);
    *a = (struct archive_scrub){0};
}
