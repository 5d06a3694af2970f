/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/slot_phase.h"

enum slot_phase slot_copy_phase(const struct slot *slot) {
    if (!slot->task) return slot->result == SLOT_OPEN ? SLOT_EMPTY : SLOT_ENDED;
    if (slot->stop_ms) return SLOT_LEAVING;
    return slot->ready_ms ? SLOT_SERVING : SLOT_STARTING;
}

enum slot_phase slot_phase(const struct slot *slot) {
    static const enum slot_phase beside_old[] = {[SLOT_EMPTY] = SLOT_OLD_ALONE,
                                                 [SLOT_ENDED] = SLOT_OLD_ALONE,
                                                 [SLOT_STARTING] = SLOT_NEW_STARTS,
                                                 [SLOT_SERVING] = SLOT_BOTH_SERVE,
                                                 [SLOT_LEAVING] = SLOT_NEW_LEAVES};
    if (!slot->replace_ms) return slot_copy_phase(slot);
    if (!slot->old_task) return slot->task ? SLOT_NEW_ALONE : SLOT_GAP;
    if (slot->old_stop_ms) return slot->task ? SLOT_HANDED_OVER : SLOT_OLD_LEAVES;
    return beside_old[slot_copy_phase(slot)];
}
