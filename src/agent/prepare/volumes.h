/* SPDX-License-Identifier: Apache-2.0
 * Turns a container's volumes into detached mounts, and attaches them. A detached mount is made from an open file, so
 * nobody can swap a path between its check and its use. */
#ifndef CONCLAVE_AGENT_PREPARE_VOLUMES_H
#define CONCLAVE_AGENT_PREPARE_VOLUMES_H

#include "agent/prepare/job.h"

struct mounts {
    size_t n;
    struct mounted {
        int fd;
        const char *target; /* absolute, or relative to the sandbox */
        bool directory;
        uint64_t attributes;
    } items[CONTAINER_LIST_MAX + 6]; /* and the files of /etc, the proxy's file and a job's identity */
};

/* Adds the job's volumes, parents before what lies in them. The caller sees the host's files. `image` is the path
 * of the image's files, or NULL. */
int mounts_open(struct job *job, const char *image, struct mounts *mounts, struct err *err);
/* Adds the open file or directory `source`, with the MOUNT_ATTR_ flags `attributes`. */
int mounts_add(struct mounts *mounts, int source, const char *target, uint64_t attributes, struct err *err);
/* Attaches one mount at `path` below `dir_fd`, which is created if it is missing. */
int mount_attach_below(const struct job *job, const struct mounted *m, int dir_fd, const char *path, struct err *err);
/* Attaches all mounts for a task without an image. The caller sees what the task will see. */
int mounts_attach(struct job *job, const struct mounts *mounts, struct err *err);

#endif
