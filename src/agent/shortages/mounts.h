/* SPDX-License-Identifier: Apache-2.0
 * The host's local file systems, and the paths on them that tasks have mounted for writing. Both come from mount
 * tables, so an unresponsive file server cannot block a survey, and a task's symbolic links are never followed. */
#ifndef CONCLAVE_AGENT_SHORTAGES_MOUNTS_H
#define CONCLAVE_AGENT_SHORTAGES_MOUNTS_H

#include "agent/shortages/survey.h"

#define MOUNT_PATH_BYTES 1024 /* longer paths are ignored */

struct local_mount {
    char device[24], root[MOUNT_PATH_BYTES], point[MOUNT_PATH_BYTES];
};

struct written_path {
    char path[MOUNT_PATH_BYTES];    /* on the host */
    char user[SHORTAGE_USER_BYTES]; /* empty if several services have it */
    const struct local_mount *mount;
};

struct mounts {
    struct local_mount *local;
    size_t local_count;
    struct written_path *written; /* each path once */
    size_t written_count;
};

void mounts_read(struct survey *s, struct mounts *ret);
void mounts_read_written(struct survey *s, struct mounts *mounts);
void mounts_done(struct mounts *mounts);

/* Returns the rest of `path`, which is empty or begins with a slash, or NULL if it is not within `directory`. */
const char *mount_path_within(const char *path, const char *directory);

#endif
