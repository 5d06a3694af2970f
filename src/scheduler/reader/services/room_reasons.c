/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/room_reasons.h"

#include "scheduler/planner/room_handover.h"
#include "scheduler/state/services/displaced.h"

#define RECORDS_PER_MACHINE 64 /* To visit this many costs about as much as to judge one machine. */

/* volume_reasons.c explains the wait of a copy that has failed over. */
static bool makes_room_for(const struct state *state, const struct slot *moving, const struct service *waiting) {
    const struct slot *slot = moving->room_for && moving->old_task ? state_slot(state, moving->room_for) : NULL;
    return slot && slot->service == waiting->number && slot_awaits_room(state, slot) &&
           !move_serves_failover(state, moving);
}

static const struct slot *move_find(const struct state *state, const struct service *waiting, bool progresses,
                                    int64_t *budget) {
    if (*budget <= 0) return NULL;
    *budget -= (int64_t)state_service_count(state) / RECORDS_PER_MACHINE;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (!s->counts.moving || s->framework != waiting->framework) continue;
        *budget -= s->slot_count / RECORDS_PER_MACHINE;
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));)
            if (makes_room_for(state, slot, waiting) && slot_move_progresses(slot) == progresses) return slot;
    }
    return NULL;
}

bool room_wait_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret) {
    const struct slot *slot = move_find(state, waiting, true, budget);
    if (!slot) return false;
    const struct task *old = state_task(state, slot->old_task);
    (void)buf_printf(ret,
                     "Waiting for room on %.64s: %s will stop once its replacement is ready on another machine and the "
                     "agents that route to it are connected",
                     state_agent(state, old->agent)->hostname, old->id);
    return true;
}

void room_stall_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret) {
    const struct slot *slot = move_find(state, waiting, false, budget);
    if (!slot) return;
    (void)buf_printf(ret, "; %s cannot make room yet, because its replacement %s: run conclave ps %s for details",
                     state_task(state, slot->old_task)->id, slot->failures ? "has failed" : "is waiting for a machine",
                     state_service(state, slot->service)->name);
}

bool slot_serves_while_displaced(const struct state *state, const struct slot *slot) {
    if (!slot->room_for || slot->old_stop_ms || !slot_copy_ready(state, slot, true)) return false;
    return !move_serves_failover(state, slot);
}
