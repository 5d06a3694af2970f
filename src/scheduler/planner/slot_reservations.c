/* SPDX-License-Identifier: Apache-2.0
 * A slot keeps a reservation: during the delay before a restart, and through an update while that can be rolled back.
 * Otherwise whoever waits in a full cluster would take its resources for good.
 *
 * A reservation follows from the slot's record, and is set as the command is applied that ends the copy. So the pool
 * never sees those resources as free, and every master has the reservations. A slot that writes a volume has
 * pinned_slots_subtract. */
#include "scheduler/planner/global.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/setup_steps.h"

/* The version that the service returns to if its update fails, or is returning to; NULL: none. */
static const struct version *way_back(const struct state *state, const struct service *service) {
    return state_version(state, service->phase == SERVICE_ROLLING_BACK ? service->version : service->previous);
}

static bool could_run(const struct version *version, const struct agent *agent) {
    return version && !resources_need_short(&version->policy.need, &agent->total) && !placement_unmet(version, agent);
}

/* Outside an update a slot keeps no more than it had, and nothing from before its service was last changed. */
static bool had_resources(const struct planner *p, const struct slot *slot, const struct resources *amounts) {
    const struct task *end = slot_end(p->view.state, slot, 0);
    if (pool_slot_covers(p->view.pool, slot->number, amounts)) return true;
    struct resources had = task_resources(end);
    bool enough = resources_contains(&had, amounts);
    resources_done(&had);
    return enough &&
           (slot->failures || end->changed_wall_ms >= state_service(p->view.state, slot->service)->changed_wall_ms);
}

/* Computes the reservation of a slot that has no copy. */
static void between_copies(const struct planner *p, const struct slot *slot, const struct agent *agent,
                           struct resources_need *ret) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, slot->version);
    const struct version *back = way_back(state, state_service(state, slot->service));
    if (!slot->replace_ms && !had_resources(p, slot, &version->policy.need.amounts)) return;
    if (could_run(version, agent)) resources_need_raise(ret, &version->policy.need);
    if (back != version && could_run(back, agent)) resources_need_raise(ret, &back->policy.need);
}

/* Computes what a rollback would need beyond the place of the slot's copy. True: that copy is on the agent. */
static bool beside_copy(const struct state *state, const struct slot *slot, const struct agent *agent,
                        struct resources_need *ret) {
    const struct version *back = way_back(state, state_service(state, slot->service));
    const struct version *version = state_version(state, slot->task ? slot->version : slot->old_version);
    bool here = state_task(state, slot->task ? slot->task : slot->old_task)->agent == agent->number;
    if (!back || resources_contains(&version->policy.need.amounts, &back->policy.need.amounts) ||
        !could_run(back, agent))
        return here;
    resources_need_raise(ret, &back->policy.need);
    if (here) resources_remain(&ret->amounts, &version->policy.need.amounts);
    return here;
}

/* Returns the agent on which the slot may have a reservation, or NULL. A reservation stays where it is. */
static const struct agent *reservation_agent(const struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    if (!slot || !slot->end0 || slot_outcome(state, slot) != SLOT_OPEN || (slot->task && slot->old_task)) return NULL;
    if (slot->room_for) return NULL;
    const struct service *service = state_service(state, slot->service);
    if (!slot_wanted(service, slot) || ((slot->task || slot->old_task) && !way_back(state, service))) return NULL;
    if (state_version(state, slot->version)->policy.writes && state_keeps_volumes(state) && !service->job) return NULL;
    uint32_t kept = pool_slot_agent(p->view.pool, slot->number);
    const struct agent *agent = state_agent(state, kept ? kept : slot_end(state, slot, 0)->agent);
    if (!agent || agent->status != AGENT_ACTIVE || agent_drains(agent)) return NULL;
    /* A spare slot of a global service must not block the replacement of the copy that the machine has kept. */
    bool is_idle = !slot->task && !slot->replace_ms;
    return is_idle && service_is_global(state, service) && service_copies_on(service, agent->number) ? NULL : agent;
}

/* Displaced copies end one by one, and nobody else may take what they leave. Only the leader has this reservation. */
static bool room_reserve(struct planner *p, const struct slot *slot) {
    if (!slot_awaits_room(p->view.state, slot)) return false;
    const struct slot_note *own = slab_get(&p->slots, slot->number);
    const struct service_note *note = slab_get(&p->services, slot->service);
    uint32_t agent = own ? own->stranded.room_on : 0;
    if (!agent && note && note->room.slot == slot->number) agent = note->room.agent;
    if (!agent) return false;
    pool_slot_reserve(p->view.pool, slot->number, slot->service, agent,
                      &state_version(p->view.state, slot->version)->policy.need);
    return true;
}

void reservation_follow(struct planner *p, uint64_t number) {
    const struct state *state = p->view.state;
    const struct slot *slot = state_slot(state, number);
    if (room_reserve(p, slot)) return;
    const struct agent *agent = reservation_agent(p, slot);
    struct resources_need need = {0};
    bool has_copy_there = false;
    if (agent && (slot->task || slot->old_task))
        has_copy_there = beside_copy(state, slot, agent, &need);
    else if (agent)
        between_copies(p, slot, agent, &need);
    if (agent) p->work -= WORK_MACHINE * (int64_t)judgement_weight(state_version(state, slot->version)->parsed);
    if (agent && !resources_empty(&need.amounts))
        pool_slot_reserve(p->view.pool, number, has_copy_there ? 0 : slot->service, agent->number, &need);
    else
        pool_slot_release(p->view.pool, number);
    resources_need_done(&need);
}

static void reservations_load(struct planner *p) {
    const struct state *state = p->view.state;
    const struct service *service = state_service_next(state, p->loaded);
    const struct slot *slot = state_slot(state, p->loaded_slot);
    if (slot && (!service || slot->service != service->number)) slot = NULL;
    for (; service && p->work > 0; p->work--) {
        slot = service_slot_after(service, slot);
        if (slot) reservation_follow(p, slot->number);
        if (!slot) service = state_service_next(state, p->loaded = service->number);
    }
    p->loaded_slot = slot ? slot->number : 0;
    p->reservations_loading = service != NULL;
}

void reservations_run(struct planner *p) {
    if (p->reservations_loading) reservations_load(p);
    for (; p->reservations_stale && p->work > 0; p->work--) {
        p->reservation_at = pool_slot_after(p->view.pool, p->reservation_at);
        p->reservations_stale = p->reservation_at != 0;
        if (p->reservation_at) reservation_follow(p, p->reservation_at);
    }
}
