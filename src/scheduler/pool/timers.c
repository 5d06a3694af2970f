/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/timers.h"

#include "scheduler/pool/private.h"

void timer_set(struct pool *pool, struct timer *timer, uint64_t due_ms, void (*fire)(struct pool *, struct timer *)) {
    timer->fire = fire;
    ranking_put(&pool->timers.by_due, &timer->due, due_ms);
}

void timer_stop(struct pool *pool, struct timer *timer) {
    ranking_remove(&pool->timers.by_due, &timer->due);
}

struct timer *timer_due(const struct pool *pool) {
    struct ranked *first = ranking_from(&pool->timers.by_due, 0);
    return first && first->key <= pool->now_ms ? RANKED_ENTRY(first, struct timer, due) : NULL;
}

void timers_run(struct pool *pool) {
    for (struct timer *timer; pool->work > 0 && (timer = timer_due(pool)); pool->work -= WORK_REFRESH) {
        timer_stop(pool, timer);
        timer->fire(pool, timer);
    }
}
