/* SPDX-License-Identifier: Apache-2.0
 * Judges the pool and the planner of each master after each of its steps (docs/internals/INVARIANTS.md):
 *
 *   pool_follows_state      its tables are what the state gives when they are derived anew
 *   poorest_is_first        the slow allocator of tests/lib/pool_oracle.c agrees with each offer
 *   pool_rests_empty        while it has nothing to do, nothing that is wanted fits a free agent
 *   planner_misses_nothing  each step that is due is known to the planner, or to the queue of batches */
#include "pool_judged.h"
#include "pool_oracle.h"
#include "scheduler/planner/planner.h"
#include "scheduler/queue/queue.h"
#include "world.h"

__typeof__(planner_new) __real_planner_new, __wrap_planner_new;

struct planner *__wrap_planner_new(const struct planner_view *view) {
    shim_host->pool = view->pool;
    shim_host->restless_us = 0;
    return shim_host->planner = __real_planner_new(view);
}

__typeof__(batch_queue_new) __real_batch_queue_new, __wrap_batch_queue_new;

struct batch_queue *__wrap_batch_queue_new(const struct batch_queue_view *view) {
    return shim_host->batch_queue = __real_batch_queue_new(view);
}

void pool_offer_wrong(const char *invariant, const char *why) {
    cluster_red(shim_host->c, invariant, "%s: %s", shim_host->name, why);
}

void judge_pool(struct host *h) {
    struct cluster *c = h->c;
    struct err err;
    if (c->red || c->world == NULL || h->die_planned) return;
    if (cluster_keeps_points(c) && c->steps % 31 != 0) return; /* these checks would take half of its time */
    if (pool_check(h->pool, &err)) cluster_red(c, "pool_follows_state", "%s: %s", h->name, err.text);
    if (planner_check(h->planner, &err)) cluster_red(c, "planner_misses_nothing", "%s: %s", h->name, err.text);
    if (batch_queue_check(h->batch_queue, &err)) cluster_red(c, "planner_misses_nothing", "%s: %s", h->name, err.text);
    if (pool_busy(h->pool)) return;
    if (pool_oracle_rests(h->pool, &err) == 0)
        h->restless_us = 0;
    else if (h->restless_us == 0)
        h->restless_us = c->now_us, h->restless_steps = 0;
    else if (++h->restless_steps > ORACLE_GRACE_MS / 50 &&
             c->now_us > h->restless_us + ORACLE_GRACE_MS * UINT64_C(1000))
        cluster_red(c, "pool_rests_empty", "%s: %s", h->name, err.text); /* a host that was paused has had no steps */
}
