/* SPDX-License-Identifier: Apache-2.0
 * What a hold or a gang has collected would idle until the rest is free. So it is lent to batches, as fillers.
 *
 * If time limits tell when the rest will be free, a filler must have a limit that ends earlier. If not, any task may
 * fill, but only once the wait has proved long. Fillers are evicted when nothing else stands in the way. */
#include "scheduler/pool/private.h"

#define UNTIMED_AFTER_MS (2 * POOL_STARVING_MS) /* that the wish has waited */
#define LOOKS_MAX        64                     /* at leaves, and at the demands of each */

static bool fits_by(const struct machine *m, struct resources_size room, const struct resources_size *size,
                    uint64_t ms) {
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        const struct borrower *b = &m->borrowers[i];
        for (unsigned axis = 0; (b->filler || b->leaving || b->ends_ms <= ms) && axis < AXES; axis++)
            room.milli[axis] += b->size.milli[axis];
    }
    return resources_size_within(size, &room);
}

uint64_t backfill_due_ms(struct pool *pool, const struct machine *m, const struct resources_size *size) {
    struct resources unused = {0};
    agent_free_resources(machine_agent(pool, m), &unused);
    const struct resources_size room = resources_size(&unused);
    resources_done(&unused);
    uint64_t early_ms = pool->now_ms, late_ms = pool->now_ms + BATCH_TIME_MAX_MS;
    pool->work -= WORK_REFRESH + (int64_t)m->borrower_count * WORK_LOOK;
    if (!fits_by(m, room, size, late_ms)) return UINT64_MAX;
    while (early_ms < late_ms) {
        uint64_t middle_ms = early_ms + (late_ms - early_ms) / 2;
        if (fits_by(m, room, size, middle_ms))
            late_ms = middle_ms;
        else
            early_ms = middle_ms + 1;
    }
    return late_ms;
}

void backfill_open(struct pool *pool, struct machine *m, const struct wish *wish, uint64_t due_ms) {
    bool opens = due_ms == UINT64_MAX ? pool->now_ms >= wish->since_ms + UNTIMED_AFTER_MS : due_ms > pool->now_ms;
    m->fill_until_ms = opens ? due_ms : 0;
    if (opens) machine_wake(pool, m); /* a batch that comes later does not find it by seeking */
}

void backfill_review(struct pool *pool, struct machine *m) {
    const struct wish *wish = m->holder;
    const struct warrant warrant = {.wish = wish, .fillers = true};
    struct plan plan = {.warrant = &warrant,
                        .outlook = {.demand = demand_of(wish), .with_offers = true},
                        .need = wish->need,
                        .tasks = 1};
    m->fill_until_ms = 0;
    if (!m->takes || !machine_agent(pool, m)) return;
    if (victims_choose(pool, m, &plan))
        victims_settle(pool, m, true);
    else if (pool->batch_demands > 0)
        backfill_open(pool, m, wish, backfill_due_ms(pool, m, &wish->size));
}

static enum answer filler_start(struct pool *pool, struct demand *d, struct machine *m) {
    uint64_t ends_ms = d->batch.time_limit_ms ? pool->now_ms + d->batch.time_limit_ms : UINT64_MAX;
    struct resources room = {0};
    if (ends_ms > m->fill_until_ms || &d->wish == m->holder || !wish_is_allowed(pool, &d->wish, d->asking))
        return ANSWER_NO;
    pool->work -= WORK_REFRESH;
    agent_free_resources(machine_agent(pool, m), &room);
    promises_subtract(pool, m, &(struct outlook){.demand = d, .berths = BERTHS_EVICTING}, &room);
    enum answer answer =
        resources_need_short(d->wish.need, &room) ? ANSWER_NO : demand_admitted(pool, d, m, &(uint64_t){0});
    if (answer == ANSWER_YES) {
        m->backfilled = true;
        answer = demand_grant(pool, d, m, &room);
    }
    resources_done(&room);
    return answer;
}

enum answer backfill_serve(struct pool *pool, struct machine *m) {
    struct resources unused = {0};
    struct node *leaf = NULL;
    enum answer answer = ANSWER_NO;
    if (m->progressed) m->fill_until_ms = 0; /* the wait may be over, which the next review tells */
    if (!m->takes || !m->fill_until_ms) return answer;
    agent_free_resources(machine_agent(pool, m), &unused);
    const struct resources_size size = resources_size(&unused);
    resources_done(&unused);
    for (unsigned leaves = 0; answer == ANSWER_NO && leaves < LOOKS_MAX && (leaf = tree_next(pool, leaf)); leaves++) {
        struct demand *d = NULL;
        if (!leaf_is_batches(leaf)) continue;
        for (unsigned looks = 0;
             answer == ANSWER_NO && looks < LOOKS_MAX && (d = precedence_next(pool, services_of(leaf), d, &size));
             looks++)
            answer = filler_start(pool, d, m);
    }
    return answer;
}
