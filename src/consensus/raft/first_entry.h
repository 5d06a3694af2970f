/* SPDX-License-Identifier: Apache-2.0
 * The first entry of a term that we lead (correction FIRST_ENTRY). Until it is on our disk the core must not learn how
 * far its followers are, or it commits entries of older terms by counting. */
#ifndef CONCLAVE_CONSENSUS_FIRST_ENTRY_H
#define CONCLAVE_CONSENSUS_FIRST_ENTRY_H

#include "consensus/raft/border.h"

struct first_entry {
    struct border *border; /* given */
    uint64_t term;         /* in which it was appended */
    uint64_t index;        /* where */
    bool durable;
    uint64_t since_ms; /* when it was appended */
    struct raft_apply request;
    uint64_t announced_term; /* of the last one whose commit the followers were told at once */
};

/* Appends it if we lead and have not. Call it whenever the core has returned: the core refuses while a transfer is
 * pending. */
void first_entry_append(struct first_entry *f);
/* Makes the next tick tell the followers that the entry is committed, because they redirect clients only after that. */
void first_entry_announce(struct first_entry *f);
/* Entries `first` to `last`, which we wrote as leader of `term`, are on our disk. */
void first_entry_stored(struct first_entry *f, uint64_t term, uint64_t first, uint64_t last);

/* We lead, and it is appended; we lead, and it is committed. */
bool first_entry_appended(const struct first_entry *f);
bool first_entry_committed(const struct first_entry *f);
/* We lead, and entry `index` came after it. */
bool first_entry_precedes(const struct first_entry *f, uint64_t index);
/* We lead, and results must wait for it. */
bool first_entry_missing(const struct first_entry *f);
/* It is being written, since less than `patience_ms`. */
bool first_entry_fresh(const struct first_entry *f, uint64_t patience_ms);

#endif
