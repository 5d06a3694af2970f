/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/backfill.h"

#include "scheduler/pool/private.h"
#include "scheduler/pool/victims.h"

/* A request waits so long before backfill without time limits. */
#define UNTIMED_AFTER_MS (2 * POOL_STARVING_MS)
#define VISITS_MAX       64 /* of leaves, and of the demands of each */

static bool fits_by(const struct machine *m, struct resources_size available, const struct resources_size *size,
                    uint64_t ms) {
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        const struct preemptible *b = preemptible_at(&m->preemptibles, i);
        for (unsigned axis = 0; (b->backfilled || b->terminating || b->ends_ms <= ms) && axis < AXES; axis++)
            available.milli[axis] += b->size.milli[axis];
    }
    return resources_size_within(size, &available);
}

uint64_t backfill_due_ms(struct pool *pool, const struct machine *m, const struct resources_size *size) {
    struct resources unused = {0};
    agent_free_resources(machine_agent(pool, m), &unused);
    const struct resources_size available = resources_size(&unused);
    resources_done(&unused);
    uint64_t early_ms = pool->now_ms, late_ms = pool->now_ms + BATCH_TIME_MAX_MS;
    pool->work -= WORK_REFRESH + (int64_t)preemptible_count(&m->preemptibles) * WORK_VISIT;
    if (!fits_by(m, available, size, late_ms)) return UINT64_MAX;
    while (early_ms < late_ms) {
        uint64_t middle_ms = early_ms + (late_ms - early_ms) / 2;
        if (fits_by(m, available, size, middle_ms))
            late_ms = middle_ms;
        else
            early_ms = middle_ms + 1;
    }
    return late_ms;
}

void backfill_open(struct pool *pool, struct machine *m, const struct pending_request *request, uint64_t due_ms) {
    bool opens = due_ms == UINT64_MAX ? pool->now_ms >= request->since_ms + UNTIMED_AFTER_MS : due_ms > pool->now_ms;
    m->backfill.deadline_ms = opens ? due_ms : 0;
    if (opens) machine_wake(pool, m); /* The search of a batch does not find such a machine. */
}

void backfill_review(struct pool *pool, struct machine *m) {
    const struct pending_request *request = machine_reserver(&m->reservation);
    const struct preemptor preemptor = {.request = request, .of_backfill = true};
    struct plan plan = {.preemptor = &preemptor,
                        .deductions = {.demand = demand_of(request), .with_offers = true},
                        .need = request->need,
                        .tasks = 1};
    m->backfill.deadline_ms = 0;
    if (!machine_is_schedulable(m) || !machine_agent(pool, m)) return;
    if (victims_choose(pool, m, &plan))
        victims_finish(pool, m, true);
    else if (pending_batch_demands(&pool->demands) > 0)
        backfill_open(pool, m, request, backfill_due_ms(pool, m, &request->size));
}

static enum answer backfill_start(struct pool *pool, struct demand *d, struct machine *m) {
    uint64_t ends_ms = d->batch.time_limit_ms ? pool->now_ms + d->batch.time_limit_ms : UINT64_MAX;
    struct resources available = {0};
    if (d->batch.no_requeue || ends_ms > m->backfill.deadline_ms || &d->request == machine_reserver(&m->reservation) ||
        !quota_allows_request(pool, &d->request, d->headroom_mode))
        return ANSWER_NO;
    pool->work -= WORK_REFRESH;
    agent_free_resources(machine_agent(pool, m), &available);
    deductions_apply(pool, m, &(struct deductions){.demand = d, .nominations = NOMINATIONS_EVICTING}, &available);
    enum answer answer =
        resources_need_short(d->request.need, &available) ? ANSWER_NO : demand_feasible(pool, d, m, &(uint64_t){0});
    if (answer == ANSWER_YES) {
        m->backfill.has_started = true;
        answer = demand_grant(pool, d, m, &available);
    }
    resources_done(&available);
    return answer;
}

enum answer backfill_serve(struct pool *pool, struct machine *m) {
    struct resources unused = {0};
    struct node *leaf = NULL;
    enum answer answer = ANSWER_NO;
    /* The wait may be over. The next review will tell. */
    if (machine_flag(&m->serving, SERVE_PROGRESSED)) m->backfill.deadline_ms = 0;
    if (!machine_is_schedulable(m) || !m->backfill.deadline_ms) return answer;
    agent_free_resources(machine_agent(pool, m), &unused);
    const struct resources_size size = resources_size(&unused);
    resources_done(&unused);
    for (unsigned leaves = 0; answer == ANSWER_NO && leaves < VISITS_MAX && (leaf = tree_next(pool, leaf)); leaves++) {
        struct demand *d = NULL;
        if (!leaf_is_batches(leaf)) continue;
        for (unsigned visits = 0;
             answer == ANSWER_NO && visits < VISITS_MAX && (d = batch_order_next(pool, services_of(leaf), d, &size));
             visits++)
            answer = backfill_start(pool, d, m);
    }
    return answer;
}
