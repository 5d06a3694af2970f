/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/machines.h"

#include "scheduler/pool/private.h"

void machines_init(struct pool *pool) {
    slab_init(&pool->machines.by_agent, sizeof(struct machine));
    queue_init(&pool->machines.stale_machines);
    pool->machines.loading = true;
}

void machines_done(struct pool *pool) {
    slab_done(&pool->machines.by_agent);
}

struct machine *machine_get(const struct pool *pool, uint64_t agent) {
    return slab_get(&pool->machines.by_agent, agent);
}

struct machine *machine_from(const struct pool *pool, uint64_t agent) {
    return slab_next(&pool->machines.by_agent, agent, &(uint64_t){0});
}

struct machine *machine_make(struct pool *pool, uint32_t agent) {
    struct machine *m = machine_get(pool, agent);
    if (m) return m;
    m = slab_put(&pool->machines.by_agent, agent);
    m->number = agent;
    queue_init(&m->in_stale_machines);
    machine_allocations_init(&m->allocations);
    machine_slots_init(&m->slot_reservations);
    machine_demands_init(&m->demands);
    machine_filters_init(&m->filters);
    machine_reservation_init(&m->reservation);
    machine_nominations_init(&m->nominations);
    machine_invalidate(pool, m);
    return m;
}

void machine_invalidate(struct pool *pool, struct machine *m) {
    if (queue_empty(&m->in_stale_machines)) queue_push(&pool->machines.stale_machines, &m->in_stale_machines);
}

const struct agent *machine_agent(const struct pool *pool, const struct machine *m) {
    return state_agent(pool->view.state, m->number);
}

int64_t machine_tasks_left(const struct pool *pool, const struct machine *m) {
    return (int64_t)pool->view.max_tasks(pool->view.ctx, m->number) - machine_agent(pool, m)->task_count -
           launching_tasks(&m->allocations);
}

/* ---- the public interface ---- */

void pool_agent_read(const struct pool *pool, uint32_t agent, struct pool_agent *ret) {
    const struct machine *m = machine_get(pool, agent);
    *ret = (struct pool_agent){0};
    if (!m) return;
    const struct nomination *oldest = nomination_on_machine(&m->nominations, NULL);
    const struct pending_request *first = oldest ? oldest->request : machine_reserver(&m->reservation);
    if (first) ret->machine_reserved_for = first->leaf->framework;
    for (const struct allocation *allocation = NULL; (allocation = allocation_on_machine(&m->allocations, allocation));)
        (void)resources_add(&ret->offered, &allocation->offer.resources);
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));) {
        resources_sum_add(&ret->slots_reserved, &reservation->need.amounts);
        ret->slots_reserved_for |= UINT64_C(1) << reservation->service % 64;
    }
}

uint32_t pool_planned_tasks(const struct pool *pool, uint64_t service, uint32_t agent, uint64_t except) {
    const struct machine *m = machine_get(pool, agent);
    uint32_t count = 0;
    if (!m) return 0;
    for (const struct allocation *allocation = NULL;
         launching_tasks(&m->allocations) && (allocation = allocation_on_machine(&m->allocations, allocation));)
        if (allocation->service == service) count += allocation->tasks;
    for (const struct nomination *nomination = NULL;
         (nomination = nomination_on_machine(&m->nominations, nomination));) {
        const struct demand *demand = demand_of(nomination->request);
        count += demand && demand->service == service;
    }
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));) {
        if (reservation->number == except) break; /* A newer reservation does not block an older one. */
        count += reservation->service == service;
    }
    return count;
}
