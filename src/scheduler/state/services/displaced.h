/* SPDX-License-Identifier: Apache-2.0
 * A displaced copy moves to another machine, because a copy that cannot run elsewhere needs its resources.
 * Pure. It exists from feature level 4 on.
 *
 * The leader chooses these copies (planner/displacement.h), so their STEP_move is never due. Its detail is the number
 * of the waiting slot, which apply stores in `room_for`. The move starts the new copy first, and is undone if the
 * waiting slot no longer needs it while no new copy has been launched. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_DISPLACED_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_DISPLACED_H

#include "scheduler/state/services/services.h"

#define DISPLACEMENT_LEVEL     4
#define ROOM_FOR_UPDATES_LEVEL 5

/* Whether the slot is wanted, and has no copy that could serve. The slot may be NULL. */
bool slot_lacks_copy(const struct state *state, const struct slot *slot);
/* Whether copies may be displaced for the slot: it lacks a copy, or its update has not launched the new one yet. The
 * slot may be NULL. A displaced slot keeps its version, so it never displaces others. */
bool slot_awaits_room(const struct state *state, const struct slot *slot);
/* Whether a displaced slot has a replacement that has not failed, or its old copy is already stopping. */
static inline bool slot_move_progresses(const struct slot *slot) {
    return slot->old_stop_ms || (slot->task && !slot->failures);
}
/* Whether a second copy may start on another machine while the first one serves, without any loss of data. */
bool version_is_movable(const struct state *state, const struct version *version);
/* Whether apply accepts a move of the slot's copy that is not due. */
bool slot_may_be_displaced(const struct state *state, const struct slot *slot);

#endif
