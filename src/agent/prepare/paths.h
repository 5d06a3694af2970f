/* SPDX-License-Identifier: Apache-2.0
 * Opens paths that a task has chosen, without being led astray by symbolic links. */
#ifndef CONCLAVE_AGENT_PREPARE_PATHS_H
#define CONCLAVE_AGENT_PREPARE_PATHS_H

#include <limits.h>
#include <stdint.h>

#include "agent/common/path_open.h"
#include "agent/prepare/job.h"

/* Opens a path below `dir_fd` as O_PATH, following no link. Missing parts become directories of `owner`, but the last
 * one becomes a file if `file` is set. Returns -1 with errno. */
int path_make(int dir_fd, const char *path, bool file, const struct job_user *owner);
/* Returns the directory at that path of the image, or -1. Links are followed as the container would follow them. */
int image_directory_open(const char *image, const char *target);
/* Returns the absolute path that an open file really has, or "". */
const char *path_of(int fd);
/* Writes the path as it reads from the root, without ".", ".." and empty parts. It looks at no file. False: it is too
 * long. */
bool path_normalise(const char *path, char ret[PATH_MAX]);
/* Tells whether `path` is `directory` or lies below it. */
bool path_within(const char *path, const char *directory);
/* Tells whether the task may use a path of the host that has no links. */
bool host_path_permitted(const struct job *job, const char *path);
/* Opens a path of the host as O_PATH if the task may use it. Returns the descriptor or an error. */
int host_path_open(const struct job *job, const char *path, struct err *err);
/* Returns the path without links that a deleted or moved file had, or NULL if the task may not use that path. */
const char *host_path_former(const struct job *job, const char *path);

#endif
