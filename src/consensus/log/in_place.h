/* SPDX-License-Identifier: Apache-2.0
 * Makes the file system overwrite a master's files in place.
 *
 * Log and vote are written into space that was allocated before, so that a full disk fails no write. A file system that
 * copies on write takes new space for each write instead. btrfs does so unless a file had the attribute NOCOW while it
 * was empty, and btrfs and XFS do so for blocks that a snapshot or a reflink shares. Some others always do. */
#ifndef CONCLAVE_CONSENSUS_IN_PLACE_H
#define CONCLAVE_CONSENSUS_IN_PLACE_H

#include <stdbool.h>

/* Has new files of the locked directory `dir` written in place, and replaces each old one that is not by a copy, if
 * there is space for that. After a crash either file is there. Returns whether all are written in place now.
 * It sets *ret_renewed if it has replaced a file, and the caller must then sync the directory. */
bool in_place_arrange(int dir, bool *ret_renewed);

#endif
