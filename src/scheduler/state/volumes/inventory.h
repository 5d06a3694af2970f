/* SPDX-License-Identifier: Apache-2.0
 * Compares what an agent has reported of its volumes with the state. Pure.
 *
 * The leader proposes only what is news by these functions, and apply follows the same ones. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_INVENTORY_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_INVENTORY_H

#include "scheduler/state/volumes/volumes.h"

bool found_valid(const Conclave__Log__VolumeFound *found);
/* Whether an AgentInventory with this valid entry would change the state. */
bool found_is_news(const struct state *state, const struct agent *agent, const Conclave__Log__VolumeFound *found);
/* Whether it would change the state that the volume's agent does not list it. */
bool absence_is_news(const struct volume *volume);

#endif
