/* SPDX-License-Identifier: Apache-2.0
 * Converts between the state and backup manifests. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_BACKUP_MANIFEST_H
#define CONCLAVE_SCHEDULER_PLANNER_BACKUP_MANIFEST_H

#include "base/bits.h"
#include "conclave/backup.pb-c.h"
#include "scheduler/state/backups/backups.h"
#include "wire/arena.h"

/* Both borrow from the state, and return NULL if the arena is full. */

/* Returns the manifest that belongs to exactly this state. It scans all volumes. */
Conclave__Backup__Manifest *backup_manifest_make(const struct state *state, uint64_t wall_ms, struct arena *arena);
/* Returns the `snapshots` restic snapshots that a prune of this repository must keep. It scans all points. */
char **backup_keep_list(const struct state *state, const struct backup_repository *r, struct arena *arena);

/* Compares the state with the result of a RETAIN, in slices. It begins as zeros. */
struct backup_reconciler {
    bool done;
    uint64_t unrecorded; /* backups that a manifest names and that the state has rejected; these forbid pruning */
    /* private */
    unsigned phase;
    uint64_t cursor;
    struct bits named_points, named_images;
};

/* Fills in the next differences, and returns whether there are any. Call it again only after they have been applied. */
bool backup_reconciler_step(struct backup_reconciler *r, const struct state *state,
                            const Conclave__Backup__Result *kept, struct arena *arena,
                            Conclave__Log__BackupInventory *ret);
void backup_reconciler_clear(struct backup_reconciler *r);

#endif
