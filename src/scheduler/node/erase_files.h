/* SPDX-License-Identifier: Apache-2.0
 * The file operations of an erasure (eraser.h). They block, and run on any thread. */
#ifndef CONCLAVE_SCHEDULER_NODE_ERASE_FILES_H
#define CONCLAVE_SCHEDULER_NODE_ERASE_FILES_H

#include "consensus/log/log_archive.h"
#include "scheduler/state/keys/retired_values.h"

struct erase_scope {
    const char *data_dir;
    const uint8_t *cluster_id;
    struct retired_keys keys;
    uint64_t retired_wall_ms; /* what an operator has saved since then stays */
    uint64_t index;           /* of the oldest snapshot that the log still uses */
};

/* Deletes the older snapshots, and everything that a repair, a tool, an upgrade or a crash has left behind. */
int leftovers_delete(const struct erase_scope *scope, struct err *err);
/* Erases the values in one file of the archive. A file that cannot be rewritten is deleted, which leaves a gap. */
int archived_file_erase(const struct erase_scope *scope, const struct archived_file *file, struct err *err);

/* An empty file records the digest of the keys whose values are erased. The first returns 0 if there is none. */
uint64_t erased_mark_read(const char *data_dir);
/* Makes all earlier changes durable, and then replaces the mark. A digest of 0 only removes it. */
int erased_mark_write(const char *data_dir, uint64_t digest, struct err *err);

#endif
