/* SPDX-License-Identifier: Apache-2.0
 * Determines what a damaged directory has lost, and records that an operator accepts the loss. */
#ifndef CONCLAVE_CONSENSUS_LOSS_H
#define CONCLAVE_CONSENSUS_LOSS_H

#include "consensus/log/fragments.h"
#include "consensus/log/verify.h"
#include "consensus/log/vote.h"

#define LOSS_COMMAND    "conclave recover accept-loss"
#define LOSS_RESTORE    "restore a backup: see docs/RECOVERY.md"
#define LOSS_TEXT_BYTES 64u

struct log_loss {
    struct log_extent extent;  /* of the log before the damage */
    struct log_place readable; /* the end of the log that can be assembled from this directory alone */
    uint64_t last_seq;         /* the later segments have nothing readable */
};

/* `report` describes the directory, and `vote` is its vote. `data_dir` is its path, or NULL. It changes nothing. */
int loss_assess(struct disk *disk, const char *data_dir, const struct verify_report *report, const struct vote *vote,
                struct log_loss *ret, struct err *err);
/* Returns the files that a non-voting node has set aside. They exclude what an operator has given up. */
struct fragment_files loss_files(const struct vote *vote, const char *data_dir, uint64_t snapshot_index);
/* Names the entries that a log lacks, such as "entries 12 to 15". Returns `ret`. */
const char *loss_describe(const struct log_extent *extent, struct log_place end, char ret[LOSS_TEXT_BYTES]);

/* An acceptance is an empty file. Its name has the term in which the entries were lost, and the last entry that was
 * still readable, so it covers neither a later loss nor a larger one. */
void loss_acceptance_name(uint64_t term, uint64_t readable, char ret[DISK_NAME_MAX]);
bool loss_is_accepted(struct disk *disk, uint64_t term, uint64_t readable);
void loss_acceptance_remove(struct disk *disk, uint64_t term);

#endif
