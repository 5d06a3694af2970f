/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/machine_reservations.h"

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/stock.h"

#define RESERVED_PART 50 /* At most one machine in so many is reserved, but at least one. */
/* In this first part of its wait, a request expects only tasks of the framework to end that has just ended one. */
#define SAME_FRAMEWORK_MS 30000
#define TIMEOUT_MIN_MS    30000 /* The timeout is as long as the request has waited, within these two bounds. */
#define TIMEOUT_MAX_MS    3600000

void machine_reservation_release(struct pool *pool, struct machine *m) {
    if (!m->reservation.reserver) return;
    m->reservation.reserver->machine_reservations.reserved_count--;
    m->reservation.reserver = NULL;
    pool->machine_reservations.machine_count--;
    if (pool->machine_reservations.newest == m) pool->machine_reservations.newest = NULL;
    queue_remove(&m->reservation.in_request);
    timer_stop(pool, &m->reservation.expiry);
    machine_wake(pool, m);
}

static void on_expiry(struct pool *pool, struct timer *timer) {
    machine_reservation_release(pool, QUEUE_ENTRY(timer, struct machine, reservation.expiry));
}

uint64_t machine_reservation_timeout_ms(const struct pool *pool, const struct pending_request *request) {
    uint64_t wait_ms = pool->now_ms - request->since_ms;
    return wait_ms < TIMEOUT_MIN_MS ? TIMEOUT_MIN_MS : wait_ms > TIMEOUT_MAX_MS ? TIMEOUT_MAX_MS : wait_ms;
}

void machine_reservation_extend(struct pool *pool, struct machine *m) {
    queue_remove(&m->reservation.in_request);
    queue_push(&m->reservation.reserver->machine_reservations.reserved_list, &m->reservation.in_request);
    timer_set(pool, &m->reservation.expiry,
              pool->now_ms + machine_reservation_timeout_ms(pool, m->reservation.reserver), on_expiry);
}

static bool may_reserve_more(const struct pool *pool) {
    return pool->machine_reservations.machine_count == 0 ||
           pool->machine_reservations.machine_count < machines_connected(&pool->machines)->count / RESERVED_PART;
}

/* A framework that has just got its large task may want no other, and would keep the only reservation from a leaf that
 * has nothing. So a recent reservation yields to such a leaf. An older one stays, or a task that needs long would never
 * start. */
static bool newest_yields(const struct pool *pool, const struct pending_request *request) {
    return pool->machine_reservations.newest &&
           pool->now_ms < pool->machine_reservations.newest_ms + POOL_STARVING_MS && request->leaf->share == 0 &&
           pool->machine_reservations.newest->reservation.reserver->leaf->share > 0;
}

bool machine_reservation_is_due(const struct pool *pool, const struct pending_request *request,
                                const struct machine *m) {
    if (!machine_flag(&m->serving, SERVE_TASK_ENDED) || m->reservation.reserver ||
        machine_nominated_tasks(&m->nominations) ||
        request->machine_reservations.reserved_count + request_nominated_tasks(&request->nominations) >= request->count)
        return false;
    return pool->now_ms >= request->since_ms + POOL_STARVING_MS && resources_size_within(&request->size, &m->total) &&
           (may_reserve_more(pool) || newest_yields(pool, request));
}

/* Copies of services do not end by themselves, and the tasks of some frameworks do not either. */
static bool may_end(const struct pool *pool, const struct pending_request *request, const struct machine *m,
                    const struct task *task) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(pool->view.state, task->number) : NULL;
    if (!task->holds || task->kill_wanted) return true;
    if (slot) return state_service(pool->view.state, slot->service)->job;
    return task->framework == machine_last_ended(&m->serving) || pool->now_ms >= request->since_ms + SAME_FRAMEWORK_MS;
}

/* Whether the request would fit after all tasks have ended that may end. */
static bool will_fit(struct pool *pool, const struct pending_request *request, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct resources rest = {0};
    resources_copy(&rest, agent_stock(agent));
    resources_keep_for(&rest, "*"); /* Only unreserved resources accumulate. */
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        pool->work -= WORK_VISIT;
        if (may_end(pool, request, m, task)) continue;
        pool->work -= WORK_REFRESH;
        struct resources taken = task_resources(task);
        resources_remain(&rest, &taken);
        resources_done(&taken);
    }
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));)
        resources_remain(&rest, &reservation->need.amounts);
    bool fits = !resources_need_short(request->need, &rest);
    resources_done(&rest);
    return fits;
}

bool machine_reservation_take(struct pool *pool, struct pending_request *request, struct machine *m) {
    CHECK(!m->reservation.reserver && request->need);
    if (!will_fit(pool, request, m)) return false;
    if (!may_reserve_more(pool) && pool->machine_reservations.newest)
        machine_reservation_release(pool, pool->machine_reservations.newest);
    pool->machine_reservations.newest = m;
    pool->machine_reservations.newest_ms = pool->now_ms;
    m->reservation.reserver = request;
    request->machine_reservations.reserved_count++;
    pool->machine_reservations.machine_count++;
    preemption_candidate_add(&pool->preemption, m->number);
    machine_reservation_extend(pool, m);
    return true;
}

struct machine *reserved_machine_next(const struct pending_request *request, const struct machine *after) {
    const struct queue *next =
        after ? after->reservation.in_request.next : request->machine_reservations.reserved_list.next;
    return next != &request->machine_reservations.reserved_list
               ? QUEUE_ENTRY(next, struct machine, reservation.in_request)
               : NULL;
}
