/* SPDX-License-Identifier: Apache-2.0
 * What events leave behind for the next piece of work: machines that are stale, agents that have to be served, and
 * timers. Every other file of the pool may call these, and they call nobody. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"

void *pool_alloc(size_t size) {
    void *made = calloc(1, size);
    CHECK(made);
    return made;
}

struct machine *machine_get(const struct pool *pool, uint64_t agent) {
    return slab_get(&pool->machines, agent);
}

struct machine *machine_make(struct pool *pool, uint32_t agent) {
    struct machine *m = machine_get(pool, agent);
    if (m) return m;
    m = slab_put(&pool->machines, agent);
    m->number = agent;
    struct queue *lists[] = {&m->in_stale, &m->loans, &m->rooms, &m->claimants, &m->failures, &m->in_holds, &m->berths};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        queue_init(lists[i]);
    machine_touch(pool, m);
    return m;
}

const struct agent *machine_agent(const struct pool *pool, const struct machine *m) {
    return state_agent(pool->view.state, m->number);
}

const char *leaf_role(const struct pool *pool, const struct node *leaf) {
    const struct role *role = state_role(pool->view.state, leaf->role);
    return role ? role->name : "*";
}

int64_t machine_places(const struct pool *pool, const struct machine *m) {
    return (int64_t)pool->view.places(pool->view.ctx, m->number) - machine_agent(pool, m)->task_count - m->reservations;
}

void machine_touch(struct pool *pool, struct machine *m) {
    if (queue_empty(&m->in_stale)) queue_push(&pool->stale_machines, &m->in_stale);
}

void machine_wake(struct pool *pool, struct machine *m) {
    machine_touch(pool, m);
    if (m->linked) (void)bits_add(&pool->changed, m->number);
}

void bidder_wake(struct pool *pool, const struct bidder *bidder, const struct bits *agents) {
    if (bidder->mood <= MOOD_SILENT) bits_add_all(bidder->mood == MOOD_HUNGRY ? &pool->woken : &pool->idle, agents);
}

void timer_set(struct pool *pool, struct timer *timer, uint64_t due_ms, void (*fire)(struct pool *, struct timer *)) {
    timer->fire = fire;
    ranking_put(&pool->timers, &timer->due, due_ms);
}

void timer_stop(struct pool *pool, struct timer *timer) {
    ranking_remove(&pool->timers, &timer->due);
}
