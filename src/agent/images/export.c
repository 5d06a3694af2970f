/* SPDX-License-Identifier: Apache-2.0
 * An image is backed up only once, so a blob that has decayed on this disk must not enter the backup. Each disk job
 * hashes one chunk, which lets pushes and fetches run in between. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/images/private.h"
#include "agent/images/transfer.h"
#include "net/sha256.h"

struct verification {
    struct disk_job job; /* must be first */
    const struct image_transfer *transfer;
    const Conclave__Images__Contents *contents;
    size_t blob;
    uint64_t offset;
    EVP_MD_CTX *hash;
    struct buf chunk;
};

static int chunk_verify(struct disk_job *job) {
    struct verification *v = (struct verification *)job;
    const struct image_transfer *t = v->transfer;
    const char *digest = v->contents->blobs[v->blob]->digest;
    char found[SHA256_TEXT_BYTES];
    if (!v->hash) v->hash = EVP_MD_CTX_new();
    if (!v->hash || (v->offset == 0 && !EVP_DigestInit_ex(v->hash, EVP_sha256(), NULL)))
        return err_set(&job->err, ERR_NOMEM, "the agent is out of memory");
    buf_clear(&v->chunk);
    int rc = shelf_read(&t->images->shelf, t->role, "blobs", digest, v->offset, &v->chunk, &job->err);
    if (rc) return rc;
    if (v->chunk.len) {
        (void)EVP_DigestUpdate(v->hash, v->chunk.data, v->chunk.len);
        v->offset += v->chunk.len;
        return 0;
    }
    if (!sha256_finish(v->hash, found) || strcmp(found, digest) != 0)
        return err_set(&job->err, ERR_CORRUPT, "blob %.19s of image %.19s is damaged; check the disk of %s", digest,
                       t->digest, t->images->options.hostname);
    v->blob++;
    v->offset = 0;
    return 0;
}

static void on_chunk_verified(struct disk_job *job) {
    struct verification *v = (struct verification *)job;
    const struct image_transfer *t = v->transfer;
    if (t->cancelled) job->rc = err_set(&job->err, ERR_CLOSED, "the export was cancelled");
    if (job->rc == 0 && v->blob < v->contents->n_blobs) {
        job_add(t->images, job);
        return;
    }
    t->on_done(t->ctx, &job->err);
    EVP_MD_CTX_free(v->hash);
    buf_done(&v->chunk);
    free(v);
}

static int contents_load(const struct image_transfer *t, struct arena *arena, Conclave__Images__Contents **ret,
                         struct err *err) {
    struct buf bytes;
    buf_init(&bytes, PUSHED_PIECE_MAX);
    int rc = shelf_read(&t->images->shelf, t->role, "images", t->digest, 0, &bytes, err);
    if (rc == 0) rc = contents_read(bytes.data, bytes.len, arena, ret, err);
    buf_done(&bytes);
    return rc;
}

static bool files_list(const struct image_transfer *t, const Conclave__Images__Contents *contents, struct arena *arena,
                       struct image_files *files) {
    char path[SHELF_PATH_BYTES];
    size_t directory_len = strlen(shelf_path(t->role, "blobs", NULL, path)) - strlen("/blobs/");
    const char *name = path + directory_len + 1;
    files->directory = arena_strndup(arena, path, directory_len);
    files->count = contents->n_blobs + 1;
    files->names = arena_alloc(arena, files->count * sizeof *files->names);
    if (!files->names) return false;
    for (size_t i = 0; i < contents->n_blobs; i++) {
        (void)shelf_path(t->role, "blobs", contents->blobs[i]->digest, path);
        files->names[i] = arena_strndup(arena, name, strlen(name));
    }
    (void)shelf_path(t->role, "images", t->digest, path);
    files->names[contents->n_blobs] = arena_strndup(arena, name, strlen(name));
    return !arena->error;
}

/* A survey deletes an image's file before any of its blobs. */
int image_export_confirm(const struct image_transfer *t, struct err *err) {
    char path[SHELF_PATH_BYTES];
    if (faccessat(t->images->shelf.work_fd, shelf_path(t->role, "images", t->digest, path), F_OK, 0) == 0) return 0;
    return err_set(err, ERR_NOT_FOUND, "image %.19s is no longer stored on %s; see `conclave image ls`", t->digest,
                   t->images->options.hostname);
}

int image_export_start(const struct image_transfer *t, struct arena *arena, struct image_files *ret, struct err *err) {
    Conclave__Images__Contents *contents = NULL;
    int rc = image_export_confirm(t, err);
    if (rc == 0) rc = contents_load(t, arena, &contents, err);
    if (rc) return rc;
    struct verification *v = files_list(t, contents, arena, ret) ? malloc(sizeof *v) : NULL;
    if (!v) return err_set(err, ERR_NOMEM, "the agent is out of memory");
    *v = (struct verification){
        .job = {.work = chunk_verify, .done = on_chunk_verified}, .transfer = t, .contents = contents};
    buf_init(&v->chunk, PUSHED_PIECE_MAX);
    job_add(t->images, &v->job);
    return 0;
}
