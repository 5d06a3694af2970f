/* SPDX-License-Identifier: Apache-2.0
 * Copies and hashes what a file has besides its data: type, owner, mode, modification time, extended attributes, ACLs,
 * and the target of a symbolic link. The functions return 0 or an errno. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_FILE_METADATA_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_FILE_METADATA_H

#include "agent/volumes/copier/tree_walk.h"

/* `to_fd` has the same type as the source, and is O_PATH if the source's descriptor is. */
int file_metadata_copy(const struct open_file *from, int to_fd);
/* Covers the size, but no time. A faithful copy has the same hash, also on another file system or host. */
int file_metadata_hash(const struct open_file *file, uint64_t *ret);
/* Returns a value that changes when the inode number is reused, or 0 if the file system has none. */
uint32_t file_generation(const struct open_file *file);
/* Whether an extended attribute belongs in a copy. */
bool attribute_is_carried(const char *name);

#endif
