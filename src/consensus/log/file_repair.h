/* SPDX-License-Identifier: Apache-2.0
 * The file operations of a repair. They block, and only one replacement may be in progress at a time. */
#ifndef CONCLAVE_CONSENSUS_FILE_REPAIR_H
#define CONCLAVE_CONSENSUS_FILE_REPAIR_H

#include "consensus/log/disk.h"

#define REPAIR_TEMP      "tmp-repair"
#define DAMAGED_SEGMENT  "damaged-log"
#define DAMAGED_SNAPSHOT "damaged-snapshot"

enum file_repair_result {
    FILE_REPAIR_DONE,
    FILE_REPAIR_FAILED,  /* nothing has changed */
    FILE_REPAIR_UNKNOWN, /* either file may survive a crash, so the process must not write to either */
};

/* Writes a temporary file, syncs it, reads it back, and then durably renames it to `name`. */
enum file_repair_result file_repair_write(struct disk *disk, const char *name, const uint8_t *bytes, size_t len,
                                          struct err *err);
/* Renames a damaged file to `aside`, which preserves it for diagnosis and keeps its sectors out of use. If the disk is
 * short of space, it removes the file instead. The file may be missing. The caller syncs the directory. */
int file_repair_set_aside(struct disk *disk, const char *name, const char *aside, struct err *err);
/* Returns ERR_LIMIT unless `bytes` are free. A write that is bound to fail would fill the disk for its other users. */
int file_repair_check_space(struct disk *disk, uint64_t bytes, struct err *err);

#endif
