/* SPDX-License-Identifier: Apache-2.0
 * A displaced copy moves to another machine, because a copy that is tied to a replicated volume needs its resources.
 * Pure. It exists from feature level 4 on.
 *
 * The leader chooses these copies (planner/displacement.h), so their STEP_move is never due. Its detail is the number
 * of the waiting slot, which apply stores in `room_for`. The move starts the new copy first, and is undone if the
 * waiting slot no longer needs it while no new copy has been launched. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_DISPLACED_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_DISPLACED_H

#include "scheduler/state/services/services.h"

#define DISPLACEMENT_LEVEL 4

/* Whether the slot is wanted, and has no copy that could serve. The slot may be NULL. */
bool slot_lacks_copy(const struct state *state, const struct slot *slot);
/* Whether a second copy may start on another machine while the first one serves, without any loss of data. */
bool version_is_movable(const struct state *state, const struct version *version);
/* Whether apply accepts a move of the slot's copy that is not due. */
bool slot_may_be_displaced(const struct state *state, const struct slot *slot);

#endif
