/* SPDX-License-Identifier: Apache-2.0
 * Verifies one file piece by piece, bypassing the page cache. A check only reads, and may run on any thread.
 *
 * A check does not know whether the file was replaced or removed on purpose while it ran. The caller must rule that out
 * before it treats a failed check as damage. */
#ifndef CONCLAVE_CONSENSUS_FILE_CHECK_H
#define CONCLAVE_CONSENSUS_FILE_CHECK_H

#include "consensus/log/snapshot_file.h"
#include "consensus/log/wal.h"

#define FILE_CHECK_PIECE (1u << 20)

enum file_check_result {
    FILE_CHECK_MORE,
    FILE_CHECK_RETRY, /* the process is short of descriptors or memory; repeat the step later */
    FILE_CHECK_INTACT,
    FILE_CHECK_DAMAGED, /* also if the file is missing or unreadable */
};

struct file_check {
    char name[DISK_NAME_MAX];
    struct err why;    /* after FILE_CHECK_RETRY or FILE_CHECK_DAMAGED */
    size_t step_bytes; /* read by the last step */

    /* private */
    int (*verify)(struct file_check *c, const uint8_t *piece, size_t len);
    uint64_t size, offset;
    size_t group_bytes; /* of a group that did not fit into the last piece */
    const uint8_t *expected;
    struct wal_extent extent;
    bool groups_done;
    uint32_t group_crc;
    const uint8_t *cluster_id;
    struct snapshot_id snapshot;
    struct snapshot_decoder *decoder;
};

/* These begin a check. `expected` and `cluster_id` are borrowed until file_check_done. */
void file_check_content(struct file_check *c, const char *name, const uint8_t *expected, size_t len);
void file_check_segment(struct file_check *c, const struct wal_extent *extent);
void file_check_snapshot(struct file_check *c, const char *name, const uint8_t cluster_id[16],
                         const struct snapshot_id *id);

enum file_check_result file_check_step(struct file_check *c, struct disk *disk);
/* Frees the check's memory, and keeps the public members. It may be called more than once. */
void file_check_done(struct file_check *c);
/* Runs the whole check on a file that was just written, and frees it. Returns 0 only if the file is intact. */
int file_check_read_back(struct file_check *c, struct disk *disk, struct err *err);

/* Returns the pause after a background read of `bytes`. The resulting rate is 4 MiB/s, or more if that is necessary to
 * read `total_bytes` in half of the interval. */
uint64_t file_check_pause_ms(uint64_t bytes, uint64_t total_bytes, uint64_t interval_ms);

#endif
