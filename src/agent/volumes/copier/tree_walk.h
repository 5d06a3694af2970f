/* SPDX-License-Identifier: Apache-2.0
 * Reads directories that a hostile task may be changing. No function follows a symbolic link or opens a device. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_TREE_WALK_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_TREE_WALK_H

#include <sys/stat.h>

#include "base/buf.h"
#include "base/err.h"

#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

/* Unless noted otherwise, the functions return 0 or an errno. */

struct open_file {
    int fd; /* open for reading if it is a regular file or a directory, and otherwise O_PATH */
    struct stat st;
};
int file_open(int dir_fd, const char *name, struct open_file *ret);
/* Opens the file of a descriptor again. Returns the new descriptor, or -1 with errno. */
int file_reopen(int fd, int flags);

struct name_list {
    const char **names; /* in strcmp order, without "." and ".." */
    size_t count;
    struct buf text;
};
/* Call name_list_done also after a failure. */
int name_list_read(int dir_fd, struct name_list *ret);
void name_list_done(struct name_list *list);

/* Calls `each` for everything below the directory, in no particular order. Entries that vanish are skipped. */
int tree_survey(int dir_fd, void (*each)(void *ctx, const struct stat *st), void *ctx);

/* The inodes that have several names inside one tree. Snapshots share files, so a link count does not tell. */
struct link_set {
    struct buf inodes; /* private */
};
int link_set_read(int dir_fd, struct link_set *ret);
bool link_set_has(const struct link_set *set, const struct stat *st);
void link_set_done(struct link_set *set);

struct tree_path { /* an entry, linked to its directories on the stack */
    const struct tree_path *parent;
    const char *name;
    unsigned depth;
};
#define TREE_PATH_TEXT 80
/* Returns the end of the path, for messages. */
const char *tree_path_text(const struct tree_path *path, char buffer[TREE_PATH_TEXT]);
/* Returns the error for an errno, or 0 for 0. EDOM stands for too many nested directories. */
int tree_path_fail(const struct tree_path *path, const char *action, int sys, struct err *err);

#endif
