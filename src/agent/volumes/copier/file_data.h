/* SPDX-License-Identifier: Apache-2.0
 * Hashes and copies the data of a regular file in one scan, with several threads for a large file.
 *
 * A copy can have a table with the hash of each of its blocks. A later scan then reads only the source, and writes only
 * the blocks that differ. The content hash is a sum over the blocks that are not all zeros, so it depends neither on
 * the order of the work nor on holes. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_FILE_DATA_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_FILE_DATA_H

#include "agent/volumes/copier/tree_walk.h"
#include "base/hash.h"

/* These return 0 or an errno. They treat the source as having the size in `st`, and pad it with zeros if it shrinks. */

int file_data_hash(const struct open_file *file, struct hash128 *ret);
/* `table_fd` is the block table of `to_fd`, and starts as an empty file. With -1, `to_fd` must be empty. */
int file_data_copy(const struct open_file *from, int to_fd, int table_fd, struct hash128 *ret);

#endif
