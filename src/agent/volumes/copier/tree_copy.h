/* SPDX-License-Identifier: Apache-2.0
 * Copies, seals and verifies directory trees that nothing writes to. The trees may be hostile. The descriptors are
 * directories that are open for reading. disk_room_lacked recognizes an error that a full disk caused. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_TREE_COPY_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_TREE_COPY_H

#include <stdint.h>
#include <stdio.h>

#include "base/err.h"

struct tree_size {
    uint64_t bytes;     /* the space that a copy needs */
    uint64_t own_bytes; /* the part that is not hard-linked to an earlier snapshot */
};

/* Copies a tree into an empty directory, which also gets the source's owner, mode and attributes. The copy may use
 * reflinks, but has no hard link to the source. The caller syncs the file system. */
int tree_copy(int from_fd, int to_fd, struct err *err);
/* Writes the manifest of a restore point from its data. The caller syncs the file system. */
int tree_seal(int point_fd, struct tree_size *ret, struct err *err);
/* The same for data that a mirror has written. `draft` is the result of mirror_manifest. */
int tree_seal_draft(int point_fd, FILE *draft, struct tree_size *ret, struct err *err);
/* Compares a tree, which is the point's data or a copy of it, with the point's manifest.
 * ERR_CORRUPT: they differ, or the manifest is missing or damaged. */
int tree_verify(int point_fd, int tree_fd, struct err *err);

#endif
