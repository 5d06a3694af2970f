/* SPDX-License-Identifier: Apache-2.0
 * Walks the shelf: what is whole, how large it is, and what may go. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/pushed_files.h"
#include "agent/common/sealed.h"
#include "agent/images/shelf.h"
#include "base/clock.h"

#define ROLE_DIGESTS_MAX (64u << 20) /* bytes for the digests of all blobs of a role's images */

/* ---- lists ---- */

int shelf_image_order(const void *a, const void *b) {
    const struct shelf_image *x = a, *y = b;
    return strcmp(x->digest, y->digest) ? strcmp(x->digest, y->digest) : strcmp(x->role, y->role);
}

static struct shelf_image image_of(const char *role, const char *digest, uint64_t bytes) {
    struct shelf_image image = {.bytes = bytes};
    (void)snprintf(image.role, sizeof image.role, "%s", role);
    (void)snprintf(image.digest, sizeof image.digest, "%s", digest);
    return image;
}

bool shelf_list_has(const struct shelf_list *list, const char *role, const char *digest) {
    const struct shelf_image wanted = image_of(role, digest, 0);
    return list->count && bsearch(&wanted, list->items, list->count, sizeof wanted, shelf_image_order);
}

bool shelf_list_add(struct shelf_list *list, const char *role, const char *digest, uint64_t bytes) {
    if (shelf_list_has(list, role, digest)) return true;
    const struct shelf_image image = image_of(role, digest, bytes);
    struct shelf_image *items =
        list->count < PUSHED_IMAGES_MAX ? realloc(list->items, (list->count + 1) * sizeof image) : NULL;
    if (!items) return false;
    size_t at = list->count++;
    while (at > 0 && shelf_image_order(&items[at - 1], &image) > 0)
        at--;
    memmove(items + at + 1, items + at, (list->count - 1 - at) * sizeof image);
    items[at] = image;
    list->items = items;
    return true;
}

/* ---- directories ---- */

/* Calls `visit` for each entry until one fails. A directory that is not there has none. */
static int directory_walk(int at_fd, const char *path,
                          int (*visit)(void *ctx, int dir_fd, const char *name, const struct stat *st), void *ctx) {
    int fd = openat(at_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = 0;
    if (fd < 0) return errno == ENOENT ? 0 : ERR_IO;
    DIR *dir = fdopendir(fd);
    if (!dir) (void)close(fd);
    if (!dir) return ERR_NOMEM;
    for (const struct dirent *entry; rc == 0 && (errno = 0, entry = readdir(dir));) {
        struct stat st;
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..")) continue;
        if (fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0)
            rc = visit(ctx, fd, entry->d_name, &st);
        else if (errno != ENOENT)
            rc = ERR_IO;
    }
    if (rc == 0 && errno) rc = ERR_IO;
    (void)closedir(dir);
    return rc;
}

static int size_add(void *ctx, int dir_fd, const char *name, const struct stat *st) {
    if (S_ISDIR(st->st_mode)) return directory_walk(dir_fd, name, size_add, ctx); /* only two levels lie below */
    *(uint64_t *)ctx += (uint64_t)st->st_size;
    return 0;
}

uint64_t shelf_bytes(const struct shelf *shelf) {
    uint64_t bytes = 0;
    (void)directory_walk(shelf->work_fd, PUSHED_ROLES, size_add, &bytes);
    return bytes;
}

/* ---- the survey ---- */

struct walk {
    const struct shelf *shelf;
    const struct survey *survey;
    struct shelf_list whole;
    struct buf needed; /* the blobs of the role's images that stay; IMAGE_DIGEST_DIGITS bytes each */
};

static bool has_expired(const struct walk *w, const struct stat *st) {
    uint64_t used_ms = (uint64_t)st->st_mtim.tv_sec * 1000 + (uint64_t)st->st_mtim.tv_nsec / 1000000;
    return w->survey->sweeps && clock_wall_ms() > used_ms + w->survey->grace_ms;
}

static int image_note(struct walk *w, const Conclave__Images__Contents *contents) {
    bool whole = true;
    for (size_t i = 0; i < contents->n_blobs; i++) {
        whole &= shelf_has_blob(w->shelf, contents->role, contents->blobs[i]);
        (void)buf_append(&w->needed, contents->blobs[i]->digest + strlen(IMAGE_DIGEST_PREFIX), IMAGE_DIGEST_DIGITS);
    }
    if (whole) (void)shelf_list_add(&w->whole, contents->role, contents->blobs[0]->digest, contents_bytes(contents));
    return w->needed.failed ? ERR_NOMEM : 0;
}

/* A file that is damaged names nothing, and goes like an image that nobody wants. */
static int image_visit(void *ctx, int dir_fd, const char *name, const struct stat *st) {
    struct walk *w = ctx;
    Conclave__Images__Contents *contents = NULL;
    struct arena arena;
    struct buf bytes;
    arena_init(&arena, 16 * CONTENTS_BYTES_MAX);
    buf_init(&bytes, 2 * CONTENTS_BYTES_MAX);
    int rc = file_load(dir_fd, name, &bytes, NULL);
    bool sound = rc == 0 && contents_read(bytes.data, bytes.len, &arena, &contents, NULL) == 0 && contents->role &&
                 !strcmp(name, contents->blobs[0]->digest + strlen(IMAGE_DIGEST_PREFIX));
    bool kept = sound && shelf_list_has(&w->survey->kept, contents->role, contents->blobs[0]->digest);
    if (rc == ERR_LIMIT || rc == ERR_NOT_FOUND) rc = 0;
    if (rc == 0 && arena.error == ERR_NOMEM) rc = ERR_NOMEM;
    if (kept) (void)utimensat(dir_fd, name, NULL, 0);
    if (rc == 0 && !kept && has_expired(w, st))
        (void)unlinkat(dir_fd, name, 0);
    else if (sound)
        rc = image_note(w, contents);
    buf_done(&bytes);
    arena_done(&arena);
    return rc;
}

static int digits_order(const void *a, const void *b) {
    return memcmp(a, b, IMAGE_DIGEST_DIGITS);
}

static int blob_visit(void *ctx, int dir_fd, const char *name, const struct stat *st) {
    const struct walk *w = ctx;
    size_t count = w->needed.len / IMAGE_DIGEST_DIGITS;
    bool needed = count && strlen(name) == IMAGE_DIGEST_DIGITS &&
                  bsearch(name, w->needed.data, count, IMAGE_DIGEST_DIGITS, digits_order);
    if (!needed && has_expired(w, st)) (void)unlinkat(dir_fd, name, 0);
    return 0;
}

static int role_visit(void *ctx, int dir_fd, const char *name, const struct stat *st) {
    struct walk *w = ctx;
    char path[NAME_MAX + 16];
    if (!S_ISDIR(st->st_mode)) return 0;
    buf_clear(&w->needed);
    (void)snprintf(path, sizeof path, "%s/images", name);
    int rc = directory_walk(dir_fd, path, image_visit, w);
    if (rc || !w->survey->sweeps) return rc;
    if (w->needed.len) qsort(w->needed.data, w->needed.len / IMAGE_DIGEST_DIGITS, IMAGE_DIGEST_DIGITS, digits_order);
    (void)snprintf(path, sizeof path, "%s/blobs", name);
    return directory_walk(dir_fd, path, blob_visit, w);
}

static int partial_visit(void *ctx, int dir_fd, const char *name, const struct stat *st) {
    (void)ctx, (void)st;
    (void)unlinkat(dir_fd, name, 0);
    return 0;
}

int shelf_survey(const struct shelf *shelf, const struct survey *survey, struct shelf_list *ret, struct err *err) {
    struct walk w = {.shelf = shelf, .survey = survey};
    buf_init(&w.needed, ROLE_DIGESTS_MAX);
    if (survey->is_alone) (void)directory_walk(shelf->work_fd, PUSHED_PARTIAL, partial_visit, NULL);
    int rc = directory_walk(shelf->work_fd, PUSHED_ROLES, role_visit, &w);
    buf_done(&w.needed);
    if (rc) {
        free(w.whole.items);
        return err_set(err, rc, "reading " PUSHED_ROLES ": %s", err_text(rc));
    }
    *ret = w.whole;
    return 0;
}
