/* SPDX-License-Identifier: Apache-2.0
 * Says in words how the two sides of a replicated volume are doing. None of it is stored. */
#ifndef CONCLAVE_SCHEDULER_READER_VOLUMES_REPLICA_REASONS_H
#define CONCLAVE_SCHEDULER_READER_VOLUMES_REPLICA_REASONS_H

#include "base/buf.h"
#include "scheduler/state/volumes/replicas.h"

/* Returns the host name of the secondary's agent, or words for one that the cluster has forgotten. */
const char *volume_secondary_machine(const struct state *state, const struct volume *volume);
const char *volume_rolled_back_machine(const struct state *state, const struct volume *volume);
/* As volume_say, for a replicated volume that is kept or moving. `ret` may be NULL. */
bool replica_say(const struct state *state, const struct volume *volume, struct buf *ret);
/* Whether the volume leaves a drained machine without a command, by a change of roles. It may be NULL, or plain. */
bool replica_hands_over(const struct state *state, const struct volume *volume);

#define GROWTH_TEXT_BYTES 200
/* Returns why the volume cannot grow yet, as a clause; or NULL for GROWTH_READY. */
const char *growth_wait_text(const struct state *state, const struct volume *volume, enum growth_wait wait,
                             char ret[GROWTH_TEXT_BYTES]);
/* The same for a growing volume, by what the log knows. It never returns NULL. */
const char *growth_status_text(const struct state *state, const struct volume *volume, char ret[GROWTH_TEXT_BYTES]);

#endif
