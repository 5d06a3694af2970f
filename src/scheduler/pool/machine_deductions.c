/* SPDX-License-Identifier: Apache-2.0
 * What of a machine is free, once allocations, slot reservations and nominations are deducted (machines.h). */
#include "scheduler/pool/private.h"
#include "scheduler/state/stock.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/volumes.h"

static void slot_reservation_subtract(const struct slot_reservation *reservation, struct resources *from) {
    struct resources kept;
    bool whole = resources_need_take(&reservation->need, from, &kept);
    resources_remain(from, whole ? &kept : &reservation->need.amounts);
    resources_done(&kept);
}

void deductions_apply(const struct pool *pool, const struct machine *m, const struct deductions *deductions,
                      struct resources *ret) {
    const struct demand *demand = deductions->demand;
    bool in_own_slot = false;
    const struct agent *agent = machine_agent(pool, m);
    const struct demand *preferring = demand && demand->preferred == m ? demand : NULL;
    public_ports_withhold(&pool->public_ports, ret);
    for (const struct allocation *allocation = NULL;
         (allocation = allocation_on_machine(&m->allocations, allocation));) {
        const struct offer *offer = &allocation->offer;
        if (offer->accepting || !deductions->with_offers) resources_remain(ret, &offer->resources);
    }
    bool set_aside =
        machine_nominated_tasks(&m->nominations) || slot_reservation_on_machine(&m->slot_reservations, NULL);
    if (!demand && !set_aside && !neighbour_after(state_volumes_of(pool->view.state, agent), NULL)) return;
    struct resources reserved = {0};
    if (!resources_empty(&agent->stock)) resources_split(ret, &reserved); /* Slots keep only unreserved resources. */
    /* Copies that have their home on one machine do not keep resources from each other, or two could wait for ever. */
    if (!preferring || !preferring->pinned) pinned_slots_subtract(pool->view.state, agent, ret);
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));) {
        in_own_slot = preferring && reservation->number == preferring->slot;
        if (in_own_slot) break; /* For the same reason, only older slot reservations count. */
        slot_reservation_subtract(reservation, ret);
    }
    bool none_reserved = resources_empty(&reserved);
    if (!none_reserved) (void)resources_add(ret, &reserved);
    if (machine_nominated_tasks(&m->nominations) && !in_own_slot) nominations_subtract(pool, m, deductions, ret);
    if (none_reserved) return;
    if (demand) resources_keep_for(ret, leaf_role(pool, demand->request.leaf));
    resources_done(&reserved);
}

void pool_deduct_promised(const struct pool *pool, uint32_t agent, struct resources *from) {
    const struct machine *m = machine_get(pool, agent);
    if (m) deductions_apply(pool, m, &(struct deductions){.with_offers = true}, from);
}

void machine_available(const struct pool *pool, const struct machine *m, const struct demand *demand, bool with_offers,
                       struct resources *ret) {
    agent_free_resources(machine_agent(pool, m), ret);
    deductions_apply(pool, m, &(struct deductions){.demand = demand, .with_offers = with_offers}, ret);
}
