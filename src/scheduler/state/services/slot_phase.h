/* SPDX-License-Identifier: Apache-2.0
 * The phases of a slot. They follow from its record alone, and are not stored. Pure.
 *
 * While a slot is not being replaced it has at most one copy. Steps (service_steps.h) are in lower case:
 *
 *   EMPTY --launch--> STARTING <--> SERVING --retire, vacate--> LEAVING
 *     ^                  |             |                           |
 *     +------------------+-------------+-- the copy ends ----------+--> ENDED, if nothing is to be launched again
 *
 * `begin` makes that copy the old one, and `finish` leads from the last row back to the phases above:
 *
 *                            no new copy --launch--> the new copy starts, is ready, or leaves
 *   the old copy serves      OLD_ALONE               NEW_STARTS <--> BOTH_SERVE --discard--> NEW_LEAVES
 *     | withdraw, make_room, switch, switch_worker
 *   the old copy leaves      OLD_LEAVES              HANDED_OVER
 *     | it ends
 *   there is no old copy     GAP                     NEW_ALONE
 *
 * A new copy that ends leads to the left column. `undo` exchanges the two copies. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_SLOT_PHASE_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_SLOT_PHASE_H

#include "scheduler/state/services/services.h"

enum slot_phase {
    SLOT_EMPTY,    /* It waits for a launch, or is not wanted. */
    SLOT_ENDED,    /* It has a result, and launches nothing more. */
    SLOT_STARTING, /* Its copy does not run yet, or is not healthy. */
    SLOT_SERVING,
    SLOT_LEAVING, /* Its copy has left discovery, and is killed when its `drain` time is over. */

    SLOT_OLD_ALONE,
    SLOT_NEW_STARTS,
    SLOT_BOTH_SERVE, /* Clients stay with the old copy until it is withdrawn. */
    SLOT_NEW_LEAVES,
    SLOT_OLD_LEAVES,
    SLOT_HANDED_OVER,
    SLOT_GAP,
    SLOT_NEW_ALONE
};

enum slot_phase slot_phase(const struct slot *slot);
/* Returns the phase that the slot would have without its old copy and its replacement: one of the first five. */
enum slot_phase slot_copy_phase(const struct slot *slot);

static inline bool phase_replaces(enum slot_phase phase) {
    return phase >= SLOT_OLD_ALONE;
}

static inline bool phase_old_serves(enum slot_phase phase) {
    return phase >= SLOT_OLD_ALONE && phase <= SLOT_NEW_LEAVES;
}

static inline bool phase_old_leaves(enum slot_phase phase) {
    return phase == SLOT_OLD_LEAVES || phase == SLOT_HANDED_OVER;
}

#endif
