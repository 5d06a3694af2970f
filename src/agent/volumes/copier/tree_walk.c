/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/tree_walk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/volumes/copier/tar.h"

#define LIST_BYTES_MAX (256u << 20) /* the names of one directory, or the inodes of a link set */

int file_reopen(int fd, int flags) {
    char path[32];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int again = open(path, flags | O_NOATIME | O_CLOEXEC);
    return again < 0 && errno == EPERM ? open(path, flags | O_CLOEXEC) : again;
}

int file_open(int dir_fd, const char *name, struct open_file *ret) {
    int handle = openat(dir_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    *ret = (struct open_file){.fd = -1};
    if (handle < 0) return errno;
    if (fstat(handle, &ret->st) == 0)
        ret->fd = S_ISREG(ret->st.st_mode) || S_ISDIR(ret->st.st_mode) ? file_reopen(handle, O_RDONLY) : handle;
    int sys = ret->fd < 0 ? errno : 0;
    if (ret->fd != handle) (void)close(handle);
    return sys;
}

/* ---- directories ---- */

/* Stops at the first errno that `each` returns. */
static int names_visit(int dir_fd, int (*each)(void *ctx, int dir_fd, const char *name), void *ctx) {
    int fd = file_reopen(dir_fd, O_RDONLY | O_DIRECTORY);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    int sys = dir ? 0 : errno;
    if (!dir) {
        if (fd >= 0) (void)close(fd);
        return sys;
    }
    while (!sys) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        sys = entry ? 0 : errno;
        if (!entry) break;
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) sys = each(ctx, fd, entry->d_name);
    }
    (void)closedir(dir);
    return sys;
}

static int name_add(void *ctx, int dir_fd, const char *name) {
    struct name_list *list = ctx;
    size_t len = strlen(name);
    (void)dir_fd;
    if (len > NAME_MAX) return ENAMETOOLONG;
    list->count++;
    return buf_append(&list->text, name, len + 1) ? ENOMEM : 0;
}

static int by_name(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* A directory that is being changed can return a name twice. */
int name_list_read(int dir_fd, struct name_list *ret) {
    *ret = (struct name_list){0};
    buf_init(&ret->text, LIST_BYTES_MAX);
    int sys = names_visit(dir_fd, name_add, ret);
    size_t count = ret->count;
    ret->count = 0;
    if (sys || !count) return sys;
    ret->names = calloc(count, sizeof *ret->names);
    if (!ret->names) return ENOMEM;
    const char *name = (const char *)ret->text.data;
    for (size_t i = 0; i < count; i++, name += strlen(name) + 1)
        ret->names[i] = name;
    qsort(ret->names, count, sizeof *ret->names, by_name);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || strcmp(ret->names[i], ret->names[i - 1]) != 0) ret->names[ret->count++] = ret->names[i];
    return 0;
}

void name_list_done(struct name_list *list) {
    free(list->names);
    buf_done(&list->text);
}

struct survey {
    void (*each)(void *ctx, const struct stat *st);
    void *ctx;
    unsigned depth;
};

static int entry_survey(void *ctx, int dir_fd, const char *name) {
    struct survey below = *(const struct survey *)ctx;
    struct stat st;
    if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0) return errno == ENOENT ? 0 : errno;
    below.each(below.ctx, &st);
    if (!S_ISDIR(st.st_mode) || ++below.depth >= TAR_DEPTH_MAX) return 0;
    int fd = openat(dir_fd, name, OPEN_DIRECTORY);
    if (fd < 0) return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? 0 : errno;
    int sys = names_visit(fd, entry_survey, &below);
    (void)close(fd);
    return sys;
}

int tree_survey(int dir_fd, void (*each)(void *ctx, const struct stat *st), void *ctx) {
    return names_visit(dir_fd, entry_survey, &(struct survey){.each = each, .ctx = ctx});
}

/* ---- hard links ---- */

static void inode_add(void *ctx, const struct stat *st) {
    if (!S_ISDIR(st->st_mode) && st->st_nlink > 1) (void)buf_append_u64(ctx, st->st_ino);
}

static int by_inode(const void *a, const void *b) {
    return memcmp(a, b, sizeof(uint64_t));
}

int link_set_read(int dir_fd, struct link_set *ret) {
    const size_t size = sizeof(uint64_t);
    struct buf all;
    buf_init(&all, LIST_BYTES_MAX);
    buf_init(&ret->inodes, LIST_BYTES_MAX);
    int sys = tree_survey(dir_fd, inode_add, &all);
    if (all.len) qsort(all.data, all.len / size, size, by_inode);
    for (size_t at = size; at < all.len; at += size)
        if (by_inode(all.data + at - size, all.data + at) == 0) (void)buf_append(&ret->inodes, all.data + at, size);
    if (all.failed || ret->inodes.failed) sys = ENOMEM;
    buf_done(&all);
    return sys;
}

bool link_set_has(const struct link_set *set, const struct stat *st) {
    uint8_t key[sizeof(uint64_t)];
    store_u64(key, st->st_ino);
    return set->inodes.len && bsearch(key, set->inodes.data, set->inodes.len / sizeof key, sizeof key, by_inode);
}

void link_set_done(struct link_set *set) {
    buf_done(&set->inodes);
}

/* ---- messages ---- */

const char *tree_path_text(const struct tree_path *path, char buffer[TREE_PATH_TEXT]) {
    char *at = &buffer[TREE_PATH_TEXT - 1];
    *at = '\0';
    for (; path && at > buffer; path = path->parent) {
        if (*at) *--at = '/';
        for (size_t len = strlen(path->name); len && at > buffer;)
            *--at = path->name[--len];
    }
    return at;
}

int tree_path_fail(const struct tree_path *path, const char *action, int sys, struct err *err) {
    char buffer[TREE_PATH_TEXT];
    if (!sys) return 0;
    const char *text = tree_path_text(path, buffer);
    if (sys == EDOM) return err_set(err, ERR_LIMIT, "%s is nested more than %d directories deep", text, TAR_DEPTH_MAX);
    return err_sys(err, sys, "%s %s", action, text);
}
