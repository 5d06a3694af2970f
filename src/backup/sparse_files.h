/* SPDX-License-Identifier: Apache-2.0
 * Finds sparse files that make an upload take very long. restic reads their holes like any other data. */
#ifndef CONCLAVE_BACKUP_SPARSE_FILES_H
#define CONCLAVE_BACKUP_SPARSE_FILES_H

#include <stdbool.h>

#define SPARSE_TEXT_BYTES 192

/* Returns whether the files below `directory`/`name` have huge holes. `ret` then names the file with the largest ones,
 * in printable ASCII. Entries that cannot be read are skipped, and no symbolic link is followed. */
bool sparse_files_describe(const char *directory, const char *name, char ret[SPARSE_TEXT_BYTES]);

#endif
