/* SPDX-License-Identifier: Apache-2.0
 * Timers on the pool's own clock. They fire at the start of a cycle. */
#ifndef CONCLAVE_SCHEDULER_POOL_TIMERS_H
#define CONCLAVE_SCHEDULER_POOL_TIMERS_H

#include "base/ranking.h"
#include "scheduler/pool/pool.h"

struct timer { /* private */
    struct ranked due;
    void (*fire)(struct pool *pool, struct timer *timer);
};

struct timers { /* private */
    struct ranking by_due;
};

static inline bool timer_is_set(const struct timer *timer) {
    return ranked_is_in(&timer->due);
}

static inline uint64_t timer_due_ms(const struct timer *timer) {
    return timer->due.key;
}

void timer_set(struct pool *pool, struct timer *timer, uint64_t due_ms, void (*fire)(struct pool *, struct timer *));
void timer_stop(struct pool *pool, struct timer *timer);
/* Returns the first timer whose time has come, or NULL. */
struct timer *timer_due(const struct pool *pool);
void timers_run(struct pool *pool);

#endif
