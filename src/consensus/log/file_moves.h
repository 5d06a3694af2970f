/* SPDX-License-Identifier: Apache-2.0
 * Moves the files of a data directory to a directory inside it, or back. They stay inside, because the data directory
 * may be a mount point. LOCK never moves. */
#ifndef CONCLAVE_CONSENSUS_FILE_MOVES_H
#define CONCLAVE_CONSENSUS_FILE_MOVES_H

#include "base/err.h"

/* Makes the names in a directory durable. */
int directory_sync(const char *path, struct err *err);
/* Moves one file. It may be missing. */
int file_move(const char *from, const char *to, const char *name, struct err *err);
/* Moves all plain files but LOCK, `identity` and `vote`. The caller moves the last two before or after. */
int files_move(const char *from, const char *to, struct err *err);
/* Makes the directory `aside`, and moves `archive/` and all plain files of `dir` there, except LOCK and `vote`.
 * `identity` moves first, because no master starts on a directory that has files and no identity. After an interruption
 * it may be called again. */
int files_set_aside(const char *dir, const char *aside, struct err *err);

#endif
