/* SPDX-License-Identifier: Apache-2.0
 * The modes of point_protocol.h. They leave descriptors and mounts to the exit of the process.
 * ERR_CORRUPT always means that the restore point is damaged. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_POINT_MODES_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_POINT_MODES_H

#include "agent/volumes/copier/point_protocol.h"

struct point_source {
    int entry_fd;
    int root_fd; /* has the two below: the entry itself, or the file system of its image */
    int data_fd, notes_fd;
};

struct tree_usage {
    uint64_t bytes, inodes;
};

int point_source_open(int dir_fd, const char *path, struct point_source *ret, struct err *err);
/* Only a point that was copied has a manifest to compare with. */
int point_source_verify(const struct point_source *source, struct err *err);
/* Checks that a downloaded entry contains only what a snapshot can contain. */
int point_download_check(int entry_fd, struct err *err);
struct tree_usage tree_usage_of(int directory_fd);

int point_pack(bool with_notes, struct err *err);
int point_measure(const char *previous, struct err *err);
int point_restore(struct err *err);

#endif
