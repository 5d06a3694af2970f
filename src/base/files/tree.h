/* SPDX-License-Identifier: Apache-2.0
 * Removes a directory that a hostile task has filled. Symbolic links are unlinked and never followed; depth and open
 * files are bounded. What is mounted below it is never entered, because that is other people's data. This holds for
 * bind mounts of the same file system too. */
#ifndef CONCLAVE_BASE_FILES_TREE_H
#define CONCLAVE_BASE_FILES_TREE_H

#include "base/err.h"

#define TREE_DEPTH_MAX 16 /* descriptors at a time; deeper parts are lifted up to the top and removed from there */

/* Removes `path` below `dir_fd`. Nothing there: 0. If an entry cannot be removed, it still removes all others and then
 * returns an error. ERR_BUSY: something is mounted there. */
int tree_remove(int dir_fd, const char *path, struct err *err);
/* Like tree_remove, but `path` may also be a file or a symbolic link. */
int path_remove(const char *path, struct err *err);

#endif
