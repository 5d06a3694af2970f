/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/slot_reservations.h"

#include "scheduler/state/services/services.h"
#include "scheduler/state/holdings.h"
#include "scheduler/pool/private.h"

void slot_reservations_init(struct pool *pool) {
    slab_init(&pool->slot_reservations.by_slot, sizeof(struct slot_reservation));
}

void slot_reservations_done(struct pool *pool) {
    slab_done(&pool->slot_reservations.by_slot);
}

struct slot_reservation *slot_reservation_get(const struct pool *pool, uint64_t slot) {
    return slab_get(&pool->slot_reservations.by_slot, slot);
}

struct slot_reservation *slot_reservation_after(const struct pool *pool, const struct slot_reservation *after) {
    return slab_next(&pool->slot_reservations.by_slot, after ? after->number + 1 : 0, &(uint64_t){0});
}

static uint32_t slot_role(const struct state *state, uint64_t number) {
    const struct slot *slot = state_slot(state, number);
    return slot ? role_nearest(state, service_role(state, state_service(state, slot->service)))->number : 0;
}

void pool_slot_reserve(struct pool *pool, uint64_t number, uint64_t service, uint32_t agent,
                       const struct resources_need *need) {
    struct slot_reservation *reservation = slab_get(&pool->slot_reservations.by_slot, number);
    if (reservation && reservation->machine->number == agent && resources_need_equal(&reservation->need, need)) return;
    pool_slot_release(pool, number);
    reservation = slab_put(&pool->slot_reservations.by_slot, number);
    *reservation =
        (struct slot_reservation){.number = number, .service = service, .machine = machine_make(pool, agent)};
    resources_need_raise(&reservation->need, need);
    reservation->role = slot_role(pool->view.state, number);
    reservation->account = ledger_account(&pool->ledger, pool->view.state, reservation->role);
    slot_reservation_charge(pool, reservation, 1);
    queue_push(&reservation->machine->slot_reservations.slot_list, &reservation->in_slot_list);
    machine_wake(pool, reservation->machine);
}

void pool_slot_release(struct pool *pool, uint64_t number) {
    struct slot_reservation *reservation = slab_get(&pool->slot_reservations.by_slot, number);
    if (!reservation) return;
    machine_wake(pool, reservation->machine);
    slot_reservation_charge(pool, reservation, -1);
    queue_remove(&reservation->in_slot_list);
    resources_need_done(&reservation->need);
    slab_drop(&pool->slot_reservations.by_slot, number);
}

uint32_t pool_slot_agent(const struct pool *pool, uint64_t number) {
    const struct slot_reservation *reservation = slab_get(&pool->slot_reservations.by_slot, number);
    return reservation ? reservation->machine->number : 0;
}

bool pool_slot_covers(const struct pool *pool, uint64_t number, const struct resources *amounts) {
    const struct slot_reservation *reservation = slab_get(&pool->slot_reservations.by_slot, number);
    return reservation && resources_contains(&reservation->need.amounts, amounts);
}

uint64_t pool_slot_after(const struct pool *pool, uint64_t number) {
    return slab_next(&pool->slot_reservations.by_slot, number + 1, &number) ? number : 0;
}
