/* SPDX-License-Identifier: Apache-2.0
 * Decides whether this master may be elected although so many voters have lost entries that the rest are no majority.
 * Pure.
 *
 * A master that has lost entries cannot vouch for a candidate, because its log no longer shows what it acknowledged.
 * So the candidate collects that evidence from every voter, and may *claim* to have all surviving entries if:
 *
 *  1. Every voter has reported from a term after all losses. No leader that has counted a lost acknowledgment can then
 *     add an entry to any log, so the reports cover all that such a leader can commit.
 *  2. Its log is at least as up to date as every reported log. It then has each committed entry that survives.
 *  3. Its log reaches each lost log, as far as that is known. Otherwise a committed entry may have no copy left. A
 *     minority may have lost logs of unknown extent, because it cannot have committed anything alone. An operator can
 *     waive this rule by accepting the loss. */
#ifndef CONCLAVE_CONSENSUS_REPAIR_VERDICT_H
#define CONCLAVE_CONSENSUS_REPAIR_VERDICT_H

#include "consensus/replica/repair_note.h"

struct repair_member {
    uint64_t id;
    bool is_voter;                      /* by our configuration */
    bool is_required;                   /* a voter by our configuration, or by a later one that we have lost */
    const struct repair_report *report; /* NULL: it has not reported lately */
};

struct repair_verdict {
    enum {
        REPAIR_ELECTABLE, /* the intact voters may be a majority, so an ordinary election must decide */
        REPAIR_SILENT,    /* `member` has not reported */
        REPAIR_PENDING,   /* a term must still be raised, or another log is more up to date */
        REPAIR_MISSING,   /* no log reaches `extent` */
        REPAIR_COMPLETE   /* we may make `claim` */
    } kind;
    uint64_t member;
    struct log_extent extent;
    uint64_t claim;
};

/* `members` includes this master, whose log ends at `end`. */
struct repair_verdict repair_judge(const struct repair_member *members, size_t n, struct log_place end);

#endif
