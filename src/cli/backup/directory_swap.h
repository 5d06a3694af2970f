/* SPDX-License-Identifier: Apache-2.0
 * Replaces the files of a master's data directory by those of a new incarnation of the cluster.
 *
 * It may be interrupted at any moment and can always be continued. It leaves the old node, the new node, or a directory
 * on which no master starts. There are three steps, where N is the incarnation:
 *
 *   prepare    DIR/recovery-N.new      gets all new files.
 *   set aside  DIR/before-recovery-N/  gets every old file but LOCK and `vote`. `identity` moves first, because no
 *                                      master starts on a directory that has files and no identity.
 *              DIR/recovery-N.ready    is recovery-N.new, renamed when no other old file is left.
 *   move in    DIR/                    gets every new file. `vote` and `identity` come last; the old `vote` is set
 *                                      aside just before.
 *
 * Everything happens inside the directory, because it may be a mount point. The caller holds the directory's lock all
 * the time. */
#ifndef CONCLAVE_CLI_BACKUP_DIRECTORY_SWAP_H
#define CONCLAVE_CLI_BACKUP_DIRECTORY_SWAP_H

#include <stdint.h>

#include "base/err.h"
#include "consensus/log/archive.h"

enum swap_stage {
    SWAP_UNTOUCHED, /* nothing has happened, or the new files are incomplete */
    SWAP_PREPARED,  /* the new files are complete, and the old node would still start */
    SWAP_BEGUN,     /* files are being moved, and no master starts */
    SWAP_DONE
};

/* Finds out how far the directory is on its way to incarnation `n`, whose first snapshot is at `index` and `term`.
 * ERR_EXISTS: the directory has files of another recovery. */
int swap_stage(const char *dir, uint32_t n, uint64_t index, uint64_t term, enum swap_stage *ret, struct err *err);
/* Takes a directory from SWAP_UNTOUCHED to SWAP_PREPARED. */
int swap_prepare(const char *dir, uint32_t n, const uint8_t cluster_id[16], uint64_t node,
                 const struct archive *archive, struct err *err);
/* Takes a directory from SWAP_PREPARED or SWAP_BEGUN to SWAP_DONE. */
int swap_finish(const char *dir, uint32_t n, struct err *err);
/* Reads the first snapshot of the new incarnation from a directory that is at least SWAP_PREPARED. */
int swap_archive(const char *dir, uint32_t n, const uint8_t cluster_id[16], uint64_t index, uint64_t term,
                 struct archive *ret, struct err *err);

#endif
