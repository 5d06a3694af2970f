/* SPDX-License-Identifier: Apache-2.0
 * Derives stale machines anew, and has the other parts follow (machines.h). */
#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/stock.h"

static void member_set(struct bits *set, uint32_t number, bool before, bool now) {
    if (now && !before) (void)bits_add(set, number);
    if (before && !now) (void)bits_drop(set, number);
}

static void total_follow(struct pool *pool, struct machine *m, const struct agent *agent) {
    struct resources counted = {0};
    if (m->counted_as_drained) resources_sum_sub(&pool->machines.drained_total, &m->counted_total);
    if (agent && agent->status == AGENT_ACTIVE) resources_sum_add(&counted, &agent->total);
    if (!resources_equal(&counted, &m->counted_total)) {
        resources_sum_sub(&pool->machines.cluster_total, &m->counted_total);
        resources_done(&m->counted_total);
        if (resources_sum_fits(&pool->machines.cluster_total, &counted)) resources_copy(&m->counted_total, &counted);
        resources_sum_add(&pool->machines.cluster_total, &m->counted_total);
        tree_total_changed(&pool->tree);
    }
    m->counted_as_drained = agent && agent_drains(agent);
    if (m->counted_as_drained) resources_sum_add(&pool->machines.drained_total, &m->counted_total);
    m->total = resources_size(&counted);
    resources_done(&counted);
    if (agent && m->judged_registration && m->judged_registration != agent->registered)
        shapes_forget_agent(pool, m->number);
    if (agent) m->judged_registration = agent->registered;
}

static bool has_offers(const struct machine *m) {
    for (const struct allocation *allocation = NULL; (allocation = allocation_on_machine(&m->allocations, allocation));)
        if (!allocation->offer.accepting) return true;
    return false;
}

/* Derives what is free and what is obtainable on a schedulable machine. Returns whether either has anything. */
static bool free_derive(const struct pool *pool, struct machine *m, const struct agent *agent) {
    struct resources obtainable = {0};
    bool offered = has_offers(m);
    agent_free_resources(agent, &m->free);
    if (offered) resources_copy(&obtainable, &m->free);
    deductions_apply(pool, m, &(struct deductions){0}, &m->free);
    m->obtainable = m->size = resources_size(&m->free);
    if (!offered) return !resources_empty(&m->free);
    deductions_apply(pool, m, &(struct deductions){.with_offers = true}, &obtainable);
    bool anything = !resources_empty(&obtainable) || !resources_empty(&m->free);
    m->obtainable = resources_size(&obtainable);
    /* pinned_slots_subtract keeps nothing where an offer has left too little, so `free` can have more than this. */
    for (unsigned axis = 0; axis < AXES; axis++)
        if (m->obtainable.milli[axis] < m->size.milli[axis]) m->obtainable.milli[axis] = m->size.milli[axis];
    resources_done(&obtainable);
    return anything;
}

static void reserved_set_aside(struct machine *m, const struct agent *agent) {
    uint64_t before = m->reserved_roles;
    m->reserved_roles = machine_is_schedulable(m) ? resources_roles_mask(&agent->stock) : 0;
    if (!before && !m->reserved_roles) return;
    resources_split(&m->free, &m->reserved);
    m->size = resources_size(&m->free);
}

static void preemption_follow(struct pool *pool, struct machine *m) {
    while (!machine_is_schedulable(m) && machine_nominated_tasks(&m->nominations))
        nomination_release(pool, nomination_on_machine(&m->nominations, NULL));
    if (preemptibles_are_tracked(&m->preemptibles) != machine_is_schedulable(m)) preemptibles_track(pool, m);
    if (machine_reserver(&m->reservation) || machine_nominated_tasks(&m->nominations)) return;
    if (preemptible_count(&m->preemptibles) == 0) preemption_candidate_drop(&pool->preemption, m->number);
    if (backfill_has_started(&m->backfill) || backfill_deadline_ms(&m->backfill))
        backfill_end(&m->backfill, &m->preemptibles);
}

static void offerable_count(struct pool *pool, const struct machine *m, int sign) {
    for (unsigned axis = 0; machine_is_offerable_to_all(m) && axis < AXES; axis++)
        pool->machines.offerable_milli[axis] += (ledger_sum)sign * m->size.milli[axis];
}

void machine_refresh(struct pool *pool, struct machine *m) {
    if (queue_empty(&m->in_stale_machines)) return;
    const struct agent *agent = machine_agent(pool, m);
    bool connected = agent && agent->status == AGENT_ACTIVE && pool->view.max_tasks(pool->view.ctx, m->number) > 0;
    bool schedulable = connected && !agent_drains(agent), anything = false;
    pool->work -= WORK_REFRESH;
    total_follow(pool, m, agent);
    member_set(&pool->machines.connected, m->number, machine_is_connected(m), connected);
    if (connected && !machine_is_connected(m)) wakeup_add(&pool->wakeups, WAKE_FREED, m->number);
    m->state = schedulable ? MACHINE_SCHEDULABLE : connected ? MACHINE_DRAINING : MACHINE_DISCONNECTED;
    if (!connected) machine_reservation_release(pool, m);
    preemption_follow(pool, m);
    if (m->in_ledger) ledger_add_free(&pool->ledger, &m->free, -1);
    offerable_count(pool, m, -1);
    if (schedulable) {
        anything = free_derive(pool, m, agent);
    } else {
        resources_done(&m->free);
        m->obtainable = m->size = (struct resources_size){0};
    }
    reserved_set_aside(m, agent);
    enum offerable offerable = resources_worth_offering(&m->free)                ? OFFERABLE_TO_ALL
                               : resources_reserved_worth_offering(&m->reserved) ? OFFERABLE_TO_ROLES
                                                                                 : OFFERABLE_TO_NONE;
    bool is_offerable = offerable != OFFERABLE_TO_NONE;
    member_set(&pool->machines.offerable_agents, m->number, machine_is_offerable(m), is_offerable);
    m->offerable = offerable;
    offerable_count(pool, m, 1);
    role_machines_follow(pool, m);
    /* An eviction can make a small rest useful. */
    m->in_ledger = is_offerable || preemptible_count(&m->preemptibles) > 0;
    if (m->in_ledger) ledger_add_free(&pool->ledger, &m->free, 1);
    index_put(pool, m, anything ? bucket_of(&m->obtainable) : 0);
    filters_refresh(pool, m);
    if (agent) queue_remove(&m->in_stale_machines);
}

static void machine_drop(struct pool *pool, struct machine *m) {
    CHECK(!machine_has_allocations(&m->allocations) && !machine_is_preferred(&m->demands) &&
          !machine_reserver(&m->reservation));
    for (const struct slot_reservation *reservation;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, NULL));)
        pool_slot_release(pool, reservation->number);
    filters_forget(pool, m);
    role_machines_leave(pool, m);
    offerable_count(pool, m, -1);
    queue_remove(&m->in_stale_machines);
    resources_done(&m->counted_total);
    resources_done(&m->free);
    resources_done(&m->reserved);
    slab_drop(&pool->machines.by_agent, m->number);
}

void machines_refresh(struct pool *pool) {
    for (const struct agent *agent; pool->machines.loading && pool->work > 0;) {
        agent = state_agent_next(pool->view.state, pool->machines.loaded);
        pool->machines.loading = agent != NULL;
        if (agent) machine_refresh(pool, machine_make(pool, pool->machines.loaded = agent->number));
        pool->work -= WORK_VISIT;
    }
    while (!queue_empty(&pool->machines.stale_machines) && pool->work > 0) {
        struct machine *m = QUEUE_ENTRY(pool->machines.stale_machines.next, struct machine, in_stale_machines);
        machine_refresh(pool, m);
        /* The last allocation or demand that points to a forgotten agent invalidates it again. */
        queue_remove(&m->in_stale_machines);
        if (!machine_agent(pool, m) && !machine_has_allocations(&m->allocations) && !machine_is_preferred(&m->demands))
            machine_drop(pool, m);
    }
}

void machines_forget(struct pool *pool) {
    struct machine *m;
    preemptibles_forget(pool);
    for (uint64_t number = 0; (m = slab_next(&pool->machines.by_agent, number, &number));) {
        index_put(pool, m, 0);
        machine_drop(pool, m);
    }
    accounts_forget(pool);
    bits_clear(&pool->machines.connected);
    bits_clear(&pool->machines.offerable_agents);
    resources_done(&pool->machines.cluster_total);
    resources_done(&pool->machines.drained_total);
    tree_total_changed(&pool->tree);
    pool->machines.loading = true;
    pool->machines.loaded = 0;
}
