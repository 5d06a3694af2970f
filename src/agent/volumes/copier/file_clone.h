/* SPDX-License-Identifier: Apache-2.0
 * Copies files with reflinks. Cloning takes a transaction for each extent, and a database that has been snapshotted
 * before has very many. An existing clone is therefore updated only where its extents differ from the source's. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_FILE_CLONE_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_FILE_CLONE_H

#include "agent/volumes/copier/tree_walk.h"

/* Returns whether files in the first directory can be cloned into the second. */
bool file_clone_works(int from_dir_fd, int to_dir_fd);
/* These return 0 or an errno. After an error the content of `to_fd` is undefined. */
int file_clone(const struct open_file *from, int empty_fd);
int file_clone_update(const struct open_file *from, int to_fd);

#endif
