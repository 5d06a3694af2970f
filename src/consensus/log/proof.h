/* SPDX-License-Identifier: Apache-2.0
 * The proof of the log's length: the last durable group with records, stored apart from the log.
 *
 * The end of a log cannot vouch for itself. If a disk loses the last writes, what remains looks like a complete log, or
 * like one with a torn write. A log with fewer groups than its proof has lost writes that were reported as durable.
 * Group numbers only grow, so neither a truncation nor a snapshot contradicts a proof.
 *
 * The proof is written after the group, so it is a lower bound. It has two slots that are used in turn, so that a torn
 * write leaves the previous proof. The slots follow the first block of the file `progress`, because every version
 * removes that file when it resets the log, and older versions write only its first block. */
#ifndef CONCLAVE_CONSENSUS_PROOF_H
#define CONCLAVE_CONSENSUS_PROOF_H

#include "consensus/log/disk.h"
#include "consensus/log/identity.h"
#include "consensus/log/place.h"

#define PROOF_DELAY_MS 500u /* from a group's completion to the write of its proof, unless a proof is being written */

struct log_proof {
    uint64_t group;        /* 0: there is no proof */
    struct log_place end;  /* of the log after that group */
    uint64_t vote_version; /* of the vote file when the proof was written */
    unsigned slot;         /* 0 or 1 */
};

/* Reads the newer slot. A missing, damaged or foreign slot proves nothing, and is not an error. */
int proof_read(struct disk *disk, const struct identity *identity, struct log_proof *ret, struct err *err);
/* Writes the proof's slot; durable on return. It may be called from a disk job. */
int proof_write(struct disk *disk, const struct identity *identity, const struct log_proof *proof, struct err *err);

#endif
