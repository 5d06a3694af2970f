/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/disk_usage.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BLOCK_BYTES 512 /* of st_blocks, whatever the file system's own are */
#define LEVELS      1024
#define ENTRY_BYTES 2048 /* read at a time; so much is read again on the way back from each directory */

struct level { /* a directory above the current one */
    ino_t ino;
    off_t next; /* behind the entry that the walk went down by */
};

struct disk_walk {
    int top_fd, fd; /* the directory that is measured; the one that the walk is in */
    ino_t top_ino, ino;
    off_t top_next;
    size_t depth, known; /* how many of the levels above are still in `levels` */
    struct level levels[LEVELS];
    size_t at, len; /* in `entries` */
    uint64_t outputs[2], output_keep, bytes;
    _Alignas(struct dirent64) char entries[ENTRY_BYTES];
};

static int directory_open(int dir_fd, const char *name) {
    struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
    return (int)syscall(SYS_openat2, dir_fd, name, &how, sizeof how);
}

static ino_t ino_of(int fd) {
    struct stat st;
    return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

struct disk_walk *disk_walk_new(int dir_fd, const char *path, uint64_t output_keep) {
    struct disk_walk *w = calloc(1, sizeof *w);
    if (!w) return NULL;
    w->output_keep = output_keep;
    w->top_fd = directory_open(dir_fd, path);
    w->fd = w->top_fd >= 0 ? directory_open(w->top_fd, ".") : -1;
    if (w->fd < 0) {
        disk_walk_free(w);
        return NULL;
    }
    w->ino = w->top_ino = ino_of(w->fd);
    return w;
}

void disk_walk_free(struct disk_walk *w) {
    if (!w) return;
    if (w->top_fd >= 0) (void)close(w->top_fd);
    if (w->fd >= 0) (void)close(w->fd);
    free(w);
}

/* Takes `fd`, and goes on at `next`. */
static void directory_set(struct disk_walk *w, int fd, ino_t ino, off_t next) {
    (void)close(w->fd);
    w->fd = fd;
    w->ino = ino;
    w->at = w->len = 0;
    if (next) (void)lseek(fd, next, SEEK_SET);
}

static const struct dirent64 *entry_next(struct disk_walk *w) {
    if (w->at == w->len) {
        ssize_t n = getdents64(w->fd, w->entries, sizeof w->entries);
        if (n <= 0) return NULL;
        w->at = 0;
        w->len = (size_t)n;
    }
    const struct dirent64 *e = (const struct dirent64 *)(const void *)(w->entries + w->at);
    w->at += e->d_reclen;
    return e;
}

static void directory_enter(struct disk_walk *w, const struct dirent64 *e) {
    char name[sizeof e->d_name + 2];
    /* Opening "NAME/." requires search permission, which the walk needs to return through "..". */
    (void)snprintf(name, sizeof name, "%s/.", e->d_name);
    int fd = directory_open(w->fd, name);
    if (fd < 0) return;
    if (w->depth == 0) w->top_next = e->d_off;
    w->levels[w->depth++ % LEVELS] = (struct level){w->ino, e->d_off};
    if (w->known < LEVELS) w->known++;
    directory_set(w, fd, ino_of(fd), 0);
}

static void top_return(struct disk_walk *w) {
    int fd = directory_open(w->top_fd, ".");
    w->depth = w->known = 0;
    if (fd >= 0)
        directory_set(w, fd, w->top_ino, w->top_next);
    else
        w->at = w->len = 0, (void)lseek(w->fd, 0, SEEK_END);
}

/* Finds the position in the parent directory by the child's inode. A walk deeper than LEVELS has overwritten the saved
 * position. */
static bool place_find(struct disk_walk *w, ino_t below) {
    const struct dirent64 *e;
    while ((e = entry_next(w)) != NULL)
        if (e->d_ino == below && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) return true;
    return false;
}

static void directory_leave(struct disk_walk *w) {
    ino_t below = w->ino;
    int fd = directory_open(w->fd, "..");
    const struct level *level = &w->levels[--w->depth % LEVELS];
    ino_t ino = fd >= 0 ? ino_of(fd) : 0;
    bool known = w->known > 0;
    if (fd < 0 || (known && ino != level->ino) || (w->depth == 0) != (ino == w->top_ino)) { /* it was moved */
        if (fd >= 0) (void)close(fd);
        top_return(w);
        return;
    }
    directory_set(w, fd, ino, known ? level->next : 0);
    if (known)
        w->known--;
    else if (!place_find(w, below))
        top_return(w);
}

void disk_walk_outputs(struct disk_walk *w, uint64_t out, uint64_t err) {
    w->outputs[0] = out;
    w->outputs[1] = err;
}

static void entry_count(struct disk_walk *w, const struct dirent64 *e) {
    struct stat st;
    if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0) return;
    if (fstatat(w->fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) return;
    uint64_t bytes = (uint64_t)st.st_blocks * BLOCK_BYTES;
    if (!S_ISDIR(st.st_mode) && st.st_nlink > 1) bytes /= st.st_nlink;
    if ((st.st_ino == w->outputs[0] || st.st_ino == w->outputs[1]) && bytes > w->output_keep) bytes = w->output_keep;
    w->bytes += bytes;
    if (S_ISDIR(st.st_mode)) directory_enter(w, e);
}

bool disk_walk_run(struct disk_walk *w, bool (*go_on)(void *ctx), void *ctx) {
    for (unsigned n = 1;; n++) {
        const struct dirent64 *e = entry_next(w);
        if (e)
            entry_count(w, e);
        else if (w->depth == 0)
            return true;
        else
            directory_leave(w);
        if (n % USAGE_STEP == 0 && !go_on(ctx)) return false;
    }
}

uint64_t disk_walk_bytes(const struct disk_walk *w) {
    return w->bytes;
}
