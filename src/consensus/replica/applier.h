/* SPDX-License-Identifier: Apache-2.0
 * The applier: what is committed waits here, in the order of the log, and the turn hands it to the application in
 * slices.
 *
 * The core commits deep inside itself, where nothing may take long or fail. So an entry is copied into a queue of steps
 * and applied later. What else must happen at an exact place of the log waits in the same queue as a step of its own:
 * the restore of a snapshot, and the beginning of one. */
#ifndef CONCLAVE_CONSENSUS_APPLIER_H
#define CONCLAVE_CONSENSUS_APPLIER_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/queue.h"
#include "consensus/replica/batch.h"
#include "consensus/replica/local.h"

struct crash_mark; /* consensus/log/crash_mark.h */

struct applier {
    struct local *local;
    struct crash_mark *crash_mark; /* notes the command that is being applied; the owner's */
    struct queue steps;            /* of struct applier_step */
    uint64_t applied;              /* index of the last step that was finished */
};

struct applier_step {
    struct queue queue; /* private */
    uint64_t index;     /* after this step the state is that of this entry */
    /* Not 0: the process ends with status 4 and the text of `err`. */
    int (*run)(struct applier_step *step, struct err *err);
    void (*free)(struct applier_step *step); /* also when it never ran */
};

void applier_init(struct applier *a, struct local *local);
/* Ends it. Batches whose entries were not applied are appended to `ret_batches`. */
void applier_close(struct applier *a, struct queue *ret_batches);

/* One committed entry; its bytes are copied. Returns 0 or RAFT_NOMEM, which ends the process. */
int applier_add_entry(struct applier *a, uint64_t index, uint64_t term, const struct raft_buffer *data);
/* The tickets of the entry that was added last, which has `index`. The batch becomes the applier's. */
void applier_add_tickets(struct applier *a, uint64_t index, struct proposal_batch *batch);
void applier_add_step(struct applier *a, struct applier_step *step);

/* Hands out steps for about `slice_us`. */
void applier_turn(struct applier *a, uint64_t slice_us);
/* At the start: restores the snapshot that the core has found, before anything else is applied. */
int applier_restore_first(struct applier *a, struct err *err);

bool applier_idle(const struct applier *a);
/* Everything up to here is applied. */
uint64_t applier_index(const struct applier *a);

#endif
