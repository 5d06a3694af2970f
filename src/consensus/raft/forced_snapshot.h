/* SPDX-License-Identifier: Apache-2.0
 * Takes a snapshot on demand. The core takes one only right after it has applied an entry, which never happens in an
 * idle cluster or without a quorum. */
#ifndef CONCLAVE_CONSENSUS_FORCED_SNAPSHOT_H
#define CONCLAVE_CONSENSUS_FORCED_SNAPSHOT_H

#include <raft.h>
#include <stdbool.h>

/* Begins a snapshot at the applied index, which may be that of the newest snapshot. It uses the core's own request, so
 * the core takes and installs no other snapshot meanwhile. The log in memory is not shortened. Call it from outside the
 * core. Returns false if a snapshot is in progress, if no command was applied yet, or if fsm.snapshot refuses. */
bool forced_snapshot_begin(struct raft *core);

#endif
