/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/room_reasons.h"

#include "scheduler/planner/placement.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/volumes/replicas.h"

#define RECORDS_PER_MACHINE 64 /* To visit this many costs about as much as to judge one machine. */

/* volume_reasons.c explains the wait of a copy that has failed over. */
static bool makes_room_for(const struct state *state, const struct slot *moving, const struct service *waiting) {
    const struct slot *slot = moving->room_for ? state_slot(state, moving->room_for) : NULL;
    if (!slot || slot->service != waiting->number || !slot_awaits_room(state, slot)) return false;
    const struct volume *volume = placement_home(state, slot).volume;
    if (volume && volume_on_device(volume) && !slot->old_task) return false;
    return moving->old_task && slot_move_progresses(moving);
}

bool room_wait_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret) {
    if (*budget <= 0) return false;
    *budget -= (int64_t)state_service_count(state) / RECORDS_PER_MACHINE;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (!s->counts.moving || s->framework != waiting->framework) continue;
        *budget -= s->slot_count / RECORDS_PER_MACHINE;
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
            if (!makes_room_for(state, slot, waiting)) continue;
            const struct task *old = state_task(state, slot->old_task);
            (void)buf_printf(
                ret, "Waiting for room on %.64s: %s will stop after its replacement is ready on another machine",
                state_agent(state, old->agent)->hostname, old->id);
            return true;
        }
    }
    return false;
}
