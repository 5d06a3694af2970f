/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/nominations.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "wire/resources_many.h"
#include "wire/resources_reserved.h"

void nominations_init(struct pool *pool) {
    queue_init(&pool->nominations.all_nominations);
}

struct nomination *nomination_new(struct pool *pool, struct pending_request *request, struct machine *m,
                                  const struct resources_need *each, uint32_t tasks) {
    struct nomination *nomination = pool_alloc(sizeof *nomination);
    *nomination = (struct nomination){.request = request, .machine = m, .tasks = tasks};
    for (uint32_t i = 0; i < tasks; i++)
        CHECK(resources_need_add(&nomination->need, each) == 0); /* The machine has that much. */
    queue_push(&m->nominations.on_this_machine, &nomination->in_nominated_machine);
    queue_push(&request->nominations.of_this_request, &nomination->in_request_list);
    queue_push(&pool->nominations.all_nominations, &nomination->in_pool);
    preemption_candidate_add(&pool->preemption, m->number);
    m->nominations.machine_tasks += tasks;
    request->nominations.request_tasks += tasks;
    pool->nominations.nomination_count++;
    nomination_charge(&pool->ledger, request->leaf->account, nomination, 1);
    fair_shares_nominate(pool, request->leaf->role, &nomination->need.amounts, 1);
    machine_wake(pool, m);
    return nomination;
}

void nomination_release(struct pool *pool, struct nomination *nomination) {
    struct machine *m = nomination->machine;
    nomination_charge(&pool->ledger, nomination->request->leaf->account, nomination, -1);
    fair_shares_nominate(pool, nomination->request->leaf->role, &nomination->need.amounts, -1);
    quota_waiters_release(pool, nomination->request->leaf->account);
    queue_remove(&nomination->in_nominated_machine);
    queue_remove(&nomination->in_request_list);
    queue_remove(&nomination->in_pool);
    m->nominations.machine_tasks -= nomination->tasks;
    nomination->request->nominations.request_tasks -= nomination->tasks;
    pool->nominations.nomination_count--;
    if (nomination->evicts && preemptible_count(&m->preemptibles) > 0)
        preemption_hint_add(&pool->preemption, m->number);
    timer_stop(pool, &nomination->review);
    machine_wake(pool, m);
    resources_need_done(&nomination->need);
    free(nomination);
}

void nomination_put_first(struct nomination *nomination) {
    queue_remove(&nomination->in_request_list);
    queue_push(nomination->request->nominations.of_this_request.next, &nomination->in_request_list);
}

void nominations_trim(struct pool *pool, struct pending_request *request, uint32_t tasks) {
    for (struct queue *q = request->nominations.of_this_request.prev, *before;
         request->nominations.request_tasks > tasks; q = before) {
        before = q->prev;
        nomination_release(pool, QUEUE_ENTRY(q, struct nomination, in_request_list));
    }
}

void nominations_suppose(struct pool *pool, const struct pending_request *request, bool ended) {
    for (const struct nomination *nomination = NULL;
         (nomination = nomination_of_request(&request->nominations, nomination));) {
        nomination_charge(&pool->ledger, request->leaf->account, nomination, ended ? -1 : 1);
        fair_shares_nominate(pool, request->leaf->role, &nomination->need.amounts, ended ? -1 : 1);
    }
}

/* Until all of it is free, nobody knows which part will come from the role's reservations. So it keeps both kinds. */
static void nomination_subtract(const struct pool *pool, const struct nomination *nomination, struct resources *from) {
    struct resources own = {0}, kept;
    bool reserved = resources_have_reserved(from);
    if (!reserved && resources_need_is_plain(&nomination->need)) {
        resources_remain(from, &nomination->need.amounts);
        return;
    }
    resources_copy(&own, from);
    resources_keep_for(&own, leaf_role(pool, nomination->request->leaf));
    bool whole = resources_need_take(&nomination->need, &own, &kept);
    resources_remain(from, whole ? &kept : &nomination->need.amounts);
    for (uint32_t i = 0; reserved && !whole && i < resources_count(&own); i++) {
        const struct resources_part part = resources_part(&own, i);
        if (part.role && resources_amount(&nomination->need.amounts, part.name)) resources_remain(from, &part.alone);
    }
    resources_done(&own);
    resources_done(&kept);
}

/* The reservation of a slot keeps the same resources as its nomination on that machine. */
static bool is_in_slot_reservation(const struct pool *pool, const struct nomination *nomination) {
    const struct demand *demand = demand_of(nomination->request);
    const struct slot_reservation *reservation =
        demand && demand->slot ? slot_reservation_get(pool, demand->slot) : NULL;
    return reservation && reservation->machine == nomination->machine &&
           resources_contains(&reservation->need.amounts, &nomination->need.amounts);
}

static bool nomination_counts(const struct pool *pool, const struct nomination *nomination,
                              const struct deductions *deductions) {
    if (nomination == deductions->nomination || is_in_slot_reservation(pool, nomination)) return false;
    if (deductions->nominations == NOMINATIONS_UNYIELDING) return !nomination->yields;
    return nomination->evicts || deductions->nominations != NOMINATIONS_EVICTING;
}

void nominations_subtract(const struct pool *pool, const struct machine *m, const struct deductions *deductions,
                          struct resources *from) {
    for (const struct nomination *nomination = NULL;
         deductions->nominations != NOMINATIONS_NONE &&
         (nomination = nomination_on_machine(&m->nominations, nomination));) {
        if (nomination == deductions->nomination && deductions->nominations == NOMINATIONS_BEFORE) return;
        if (nomination_counts(pool, nomination, deductions)) nomination_subtract(pool, nomination, from);
    }
}

/* An offer has all that is free, so a framework waits until the resources of the newer nominations are free too. */
bool nomination_is_ready(struct pool *pool, const struct nomination *nomination, struct resources *ret) {
    struct machine *m = nomination->machine;
    const struct demand *demand = demand_of(nomination->request);
    const struct deductions deductions = {
        .demand = demand, .nominations = demand ? NOMINATIONS_BEFORE : NOMINATIONS_BESIDE, .nomination = nomination};
    pool->work -= WORK_REFRESH;
    if (machine_tasks_left(pool, m) < nomination->tasks) {
        machine_flag_set(&m->serving, SERVE_AT_TASK_LIMIT);
        return false;
    }
    agent_free_resources(machine_agent(pool, m), ret);
    if (resources_need_short(&nomination->need, ret)) return false;
    deductions_apply(pool, m, &deductions, ret);
    resources_keep_for(ret, leaf_role(pool, nomination->request->leaf));
    return !resources_need_short(&nomination->need, ret);
}
