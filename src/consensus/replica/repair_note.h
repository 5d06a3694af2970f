/* SPDX-License-Identifier: Apache-2.0
 * The notes that masters exchange during a repair (repair.h). Pure codec. Older versions ignore them.
 *
 * A note has a mark, its kind and little-endian u64 values:
 *
 *   REPORT   the fields of struct repair_report in their order, then first, last, term and prev_term of each run
 *   REQUEST  first, last, term
 *   ENTRIES  an AppendEntries as in peer_codec.h, of which only prev_log_index and the entries count */
#ifndef CONCLAVE_CONSENSUS_REPAIR_NOTE_H
#define CONCLAVE_CONSENSUS_REPAIR_NOTE_H

#include <raft.h>

#include "base/buf.h"
#include "consensus/log/chain.h"

#define REPAIR_NOTE_MAX (2u << 20)

enum repair_note_kind { REPAIR_NOTE_NONE, REPAIR_NOTE_REPORT, REPAIR_NOTE_REQUEST, REPAIR_NOTE_ENTRIES };

struct repair_report {
    uint64_t term;
    uint64_t non_voting;    /* the last term in which the sender may have acknowledged what it has lost; 0: intact */
    struct log_extent lost; /* of the log that it has lost */
    struct log_place end;   /* of its log */
    uint64_t claim;         /* its log has all that survives of the losses before this term; 0: it does not know that */
    bool accepts_loss;
    struct entry_runs runs; /* that it can send */
};

/* Returns REPAIR_NOTE_NONE for any other note. */
enum repair_note_kind repair_note_kind(const uint8_t *data, size_t len);

/* These append to `ret`, and leave a failure in it. */
void repair_report_encode(const struct repair_report *report, struct buf *ret);
void repair_request_encode(const struct entry_run *wanted, struct buf *ret);
void repair_entries_encode(const struct raft_append_entries *entries, struct buf *ret);

/* These take a note of their kind, and return false if it is malformed. */
bool repair_report_decode(const uint8_t *data, size_t len, struct repair_report *ret);
bool repair_request_decode(const uint8_t *data, size_t len, struct entry_run *ret);
/* The caller frees the message with peer_message_free. It has at least one entry. */
bool repair_entries_decode(const uint8_t *data, size_t len, struct raft_message *ret);

#endif
