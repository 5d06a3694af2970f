/* SPDX-License-Identifier: Apache-2.0
 * Changes after which the agents of a volume need other orders. */
#include "scheduler/apply/volumes/apply_volumes.h"

void volume_tell(struct apply *a, const struct volume *volume) {
    const struct agent *home = volume_agent(a->state, volume);
    const struct agent *target = volume->phase == VOLUME_MOVING ? state_agent_by_uuid(a->state, volume->target) : NULL;
    if (home) effect_agent(a, EFFECT_VOLUMES_CHANGED, home);
    if (target) effect_agent(a, EFFECT_VOLUMES_CHANGED, target);
    if (volume_secondary(a->state, volume)) effect_agent(a, EFFECT_VOLUMES_CHANGED, volume_secondary(a->state, volume));
}

void move_end(struct apply *a, uint64_t move, const char *why) {
    for (const struct volume *v = NULL; (v = state_moving_after(a->state, v));) {
        if (v->move != move) continue;
        volume_tell(a, v);
        volume_phase_set(a->state, v, VOLUME_KEPT);
        text_set(&volume_change(a->state, v)->failure, why);
    }
}
