/* SPDX-License-Identifier: Apache-2.0
 * What the leader of one term knows of the leases of the locks' holders (state/services/locks.h). Pure.
 *
 * Grants are not in the log. So a lock that the book sees for the first time counts as granted at that moment: no
 * earlier leader can have confirmed a grant after this one's election. Times are those of the leader's monotonic
 * clock. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_LEASE_BOOK_H
#define CONCLAVE_SCHEDULER_AGENTS_LEASE_BOOK_H

#include "base/slab.h"
#include "scheduler/state/services/locks.h"

struct lease_book { /* private */
    struct slab_table entries;
};

void lease_book_init(struct lease_book *book);
void lease_book_clear(struct lease_book *book); /* It stays usable. */

/* Notes a grant. False: the lease has been found to have ended, and is never granted again. */
bool lease_book_grant(struct lease_book *book, const struct lock *lock, uint64_t now_ms);

/* Whether a LeaseEnd is to be proposed now. It says so again each second, because a proposal may be refused. */
bool lease_book_ends(struct lease_book *book, const struct lock *lock, uint64_t now_ms);

/* Forgets the tasks after `from` that hold no lock any more, up to `to`. */
void lease_book_sweep(struct lease_book *book, const struct state *state, uint64_t from, uint64_t to);

#endif
