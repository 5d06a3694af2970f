/* SPDX-License-Identifier: Apache-2.0
 * A migration is a job that other services wait for. It runs again if a recovery restores data from before its last
 * run. Until it has succeeded, the planner starts no copy that depends on it. Running copies are not stopped. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_MIGRATIONS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_MIGRATIONS_H

#include "scheduler/state/services/order.h"

/* Whether the service is a migration whose changes are missing from data of that time. */
bool migration_is_undone(const struct state *state, const struct service *service, uint64_t data_wall_ms);
/* Whether a recovery has undone the migration, and no run has succeeded since. */
bool migration_is_repeating(const struct state *state, const struct service *service);
/* Returns the migration that must run again before the slot's next copy starts, or NULL. */
const struct service *slot_awaited_migration(const struct state *state, const struct slot *slot);

#endif
