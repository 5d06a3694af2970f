/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/archive_source.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/log/snapshot_fetch.h"

#define LIST_MS 3000

/* ---- listing ---- */

static void files_take(struct archive_source *a, const Conclave__Tools__ArchiveFiles *list, size_t master) {
    for (size_t i = 0; i < list->n_files && i <= LOG_ARCHIVE_FILES_MAX; i++) {
        struct archived_file file;
        if (!archived_file_parse(list->files[i]->name, &file)) continue;
        file.bytes = list->files[i]->bytes;
        file.owner = master;
        CHECK(archived_files_add(&a->files, &file));
    }
}

/* A master that has applied the same election as the first one has the same history. Any other is left out. */
static int masters_list(struct archive_source *a, struct err *err) {
    struct answer answers[MASTERS_MAX];
    uint64_t led_since_ms = 0;
    int rc = 0;
    api_send_all(&a->o, API(read_archive, NULL), &(struct request){.timeout_ms = LIST_MS}, answers);
    for (size_t i = 0; i < a->o.master_count; i++) {
        struct arena arena;
        const Conclave__Tools__ArchiveFiles *list = NULL;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        if (api_parse(API(read_archive, &list), &answers[i], &arena, NULL) == 0) {
            if (i == 0) led_since_ms = list->led_since_ms;
            if (rc == 0 && list->led_since_ms == led_since_ms) files_take(a, list, i);
        } else if (i == 0) {
            rc = err_set(err, ERR_IO, "%s did not return the archive listing; try again", a->o.masters[0]);
        }
        arena_done(&arena);
        answer_done(&answers[i]);
    }
    archived_files_sort(&a->files);
    return rc;
}

void archive_source_list(struct archive_source *a, const struct options *o) {
    struct err err;
    a->o = *o;
    a->files.count = 0;
    if ((o->data_dir ? log_archive_list(o->data_dir, &a->files, &err) : masters_list(a, &err)) != 0)
        fprintf(stderr, "conclave: note: skipping the log archive: %s\n", err.text);
}

void archive_source_done(struct archive_source *a) {
    free(a->files.items);
    log_chunk_free(a->chunk);
}

/* ---- reading ---- */

struct local_file {
    char path[PATH_MAX];
    int fd; /* of the copy of a master's file; negative: none */
};

static int local_open(const struct archive_source *a, const struct archived_file *file, struct local_file *ret,
                      struct err *err) {
    ret->fd = -1;
    if (a->o.data_dir) {
        (void)log_archive_path(a->o.data_dir, file->name, ret->path);
        return 0;
    }
    ret->fd = file_fetch(a->o.masters[file->owner], API(read_archive, NULL, .file = file->name), file->bytes, err);
    (void)snprintf(ret->path, sizeof ret->path, "/proc/self/fd/%d", ret->fd);
    return ret->fd < 0 ? ret->fd : 0;
}

/* Returns `rc`, whose text then names the file. */
static int local_close(const struct archive_source *a, const struct archived_file *file, const struct local_file *local,
                       int rc, struct err *err) {
    if (local->fd >= 0) (void)close(local->fd);
    if (rc == 0) return 0;
    const struct err why = *err;
    return err_set(err, rc, LOG_ARCHIVE_DIRECTORY "/%s of %.70s: %.*s%s", file->name,
                   a->o.data_dir ? a->o.data_dir : a->o.masters[file->owner], rc == ERR_CORRUPT ? 90 : 128, why.text,
                   rc == ERR_CORRUPT ? "; you can safely delete this file" : "");
}

int archive_source_snapshot(const struct archive_source *a, const struct archived_file *file, struct archive *ret,
                            struct err *err) {
    struct local_file local;
    struct fault fault;
    uint8_t cluster_id[16];
    int rc = local_open(a, file, &local, err);
    if (rc == 0) rc = archive_file_read(local.path, cluster_id, ret, &fault, err);
    if (rc == ERR_CORRUPT) (void)err_set(err, rc, "the file is damaged");
    if (rc == 0 && (ret->index != file->last || memcmp(cluster_id, a->cluster_id, 16) != 0)) {
        archive_done(ret);
        rc = err_set(err, ERR_CORRUPT, "snapshot log index or cluster ID mismatch");
    }
    return local_close(a, file, &local, rc, err);
}

static int chunk_read(struct archive_source *a, const struct archived_file *file, struct err *err) {
    struct local_file local;
    int rc = local_open(a, file, &local, err);
    if (rc == 0) rc = log_chunk_read(a->chunk, local.path, a->cluster_id, err);
    if (rc == 0 && (a->chunk->first != file->first || a->chunk->last != file->last))
        rc = err_set(err, ERR_CORRUPT, "the log entry range does not match the file name");
    return local_close(a, file, &local, rc, err);
}

/* Loads the chunk that has the entry and reaches furthest, or else another one. Returns 1 if no file has the entry. */
static int chunk_find(struct archive_source *a, uint64_t index, struct err *err) {
    if (!a->chunk) a->chunk = log_chunk_new();
    if (!a->chunk) return err_set(err, ERR_NOMEM, "out of memory");
    int rc = a->chunk->first <= index && index <= a->chunk->last ? 0 : 1;
    for (size_t i = a->files.count; rc != 0 && i-- > 0;) {
        const struct archived_file *file = &a->files.items[i];
        if (!file->snapshot && file->first <= index && index <= file->last) rc = chunk_read(a, file, err);
    }
    return rc;
}

int archive_source_entries(struct archive_source *a, uint64_t *from, uint64_t to, log_entry_cb cb, void *ctx,
                           struct err *err) {
    while (*from <= to && *from != UINT64_MAX) {
        int rc = chunk_find(a, *from, err);
        if (rc) return rc < 0 ? rc : 0;
        uint64_t last = a->chunk->last < to ? a->chunk->last : to;
        *from = log_chunk_walk(a->chunk, *from, last, cb, ctx) ? last + 1 : UINT64_MAX;
    }
    return 0;
}
