/* SPDX-License-Identifier: Apache-2.0
 * Rereads the files of this master's archive (consensus/log/log_archive.h), bypassing the page cache.
 *
 * Their content is no longer in memory, so they cannot be repaired. A damaged file gets the suffix ".damaged", which
 * leaves a gap that tools fill from other masters. A missing file is not damage, because any of them may be deleted. */
#ifndef CONCLAVE_SCHEDULER_NODE_ARCHIVE_SCRUB_H
#define CONCLAVE_SCHEDULER_NODE_ARCHIVE_SCRUB_H

#include "consensus/log/file_check.h"
#include "consensus/log/log_archive.h"

struct archive_scrub { /* Set the first three members and zero the others to begin a pass. */
    const char *data_dir;
    const uint8_t *cluster_id;
    uint32_t rotation; /* selects the first file, so that passes that a restart interrupts cover different files */

    uint64_t total_bytes;
    /* private */
    struct disk *disk;
    struct archived_files files;
    size_t finished;
    bool checking;
    struct file_check check;
};

struct archive_scrub_result {
    bool more;
    size_t read_bytes;
    struct archived_file damaged; /* the name is "" unless this step has found damage */
    bool set_aside;
    struct err why;
};

/* Reads up to 4 MiB. It blocks, and may run on any thread. */
void archive_scrub_step(struct archive_scrub *a, struct archive_scrub_result *ret);
void archive_scrub_done(struct archive_scrub *a);

#endif
