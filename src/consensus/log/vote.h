/* SPDX-License-Identifier: Apache-2.0
 * The file `vote`: current term and vote, in two slots of one block each. A vote that is forgotten is a double vote, so
 * the file may never be read as older than it was.
 *
 * Each change is written to slot A, made durable, then to slot B, made durable, and only then has happened. So B is
 * never newer than A, A is at most one version ahead, and while either is being written the other is whole:
 *
 *   A           B            what happened                                     the truth
 *   version v   version v    at rest                                           either
 *   version v   version v-1  stopped between the slots                         A: nothing was answered, newer is safe
 *   damaged     version w    A torn while w+1 was written (not answered),      B
 *                            or damaged at rest (then B is w too)
 *   version v   damaged      B torn while v was written, or damaged at rest    A: never older than B
 *   anything else            two faults, or another directory's file           none: the start is refused
 *
 * So the current vote is known after any single fault. Alternating slots could not promise that, because the damaged
 * slot may have held the newer vote. The price is a second durable write for each change.
 *
 * Two checks detect old copies of whole files. Every group of the log carries the vote file's version at the time of
 * its write. The slots carry the number of the last durable group, which also reveals a log that has lost its end. */
#ifndef CONCLAVE_CONSENSUS_VOTE_H
#define CONCLAVE_CONSENSUS_VOTE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/fault.h"
#include "consensus/log/identity.h"
#include "consensus/log/place.h"

#define VOTE_FILE       "vote"
#define VOTE_FILE_BYTES (2 * DISK_BLOCK)

struct vote {
    uint64_t version; /* counts changes, from 1 */
    uint64_t term;
    uint64_t voted_for;  /* 0: nobody in this term */
    uint64_t log_group;  /* number of the last durable group of the log when this was written */
    uint64_t non_voting; /* 0: it votes. Else it neither votes nor campaigns before a committed entry of a later term
                            than this is in its log (reinstall.h) */
    uint32_t marks;      /* of enum vote_mark */
    /* Versions before 0.6.0 write zeros here. */
    uint32_t aside_from;    /* the sets of files from this number on were set aside automatically; 0: none were */
    struct log_extent lost; /* of the log that a non-voting node has lost */
};

/* Kept beside the vote, because the vote file can be written on a full disk and beside a damaged log. */
enum vote_mark {
    VOTE_MARK_ASIDE = 1u << 0,    /* its data is being set aside: the next start goes on with that */
    VOTE_MARK_DIVERGED = 1u << 1, /* its state differed from the majority's: it must not start as it is */
    VOTE_MARK_REPLACED = 1u << 2, /* a leader lacked what was applied here: --reinstall gives that up */
    VOTE_MARK_DAMAGED = 1u << 3,  /* like VOTE_MARK_ASIDE, but its intact snapshots stay */
};

/* Writes the content that the file has after `vote` was stored. */
void vote_encode(const struct identity *identity, const struct vote *vote, uint8_t ret[VOTE_FILE_BYTES]);

/* Makes the file of a new directory (term 0, version 1), durably and atomically. */
int vote_format(struct disk *disk, const struct identity *identity, struct err *err);

/* Reads the truth. *ret_repair: one slot must be repaired before anything else is written. Damage that hides the truth
 * is ERR_CORRUPT with *ret_fault set; one damaged slot is success with *ret_fault set; else ret_fault->file is "". */
int vote_read(struct disk *disk, const struct identity *identity, struct vote *ret, bool *ret_repair,
              struct fault *ret_fault, struct err *err);

/* Copies the good slot over the other; durable on return. */
int vote_repair(struct disk *disk, const struct identity *identity, struct err *err);

/* Writes the next version; durable on return. After an error the file must not be written again in this process. */
int vote_write(struct disk *disk, const struct identity *identity, const struct vote *vote, struct err *err);

#endif
