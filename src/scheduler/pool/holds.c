/* SPDX-License-Identifier: Apache-2.0
 * Small tasks take each processor as it is freed, so a large one would never start. A wish that has waited for
 * POOL_STARVING_MS therefore holds a machine, and what ends there is kept for it.
 *
 * Tasks have no end time, so nobody knows which machine will fit soonest. A hold is taken where a task has just ended
 * and the wish had the first turn, unless copies of services stand in the way. So nothing is held while nothing
 * overtakes the wish. A hold does not move, because each machine needs the time of its longest task; it lapses. */
#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/stock.h"

#define HELD_PART      50    /* at most one agent in so many is held, but at least one */
#define CHOOSY_MS      30000 /* of waiting, in which it counts only on a framework whose task has just ended */
#define LAPSE_LEAST_MS 30000 /* without progress; as long as the wish has waited, within these bounds */
#define LAPSE_MOST_MS  3600000

void wish_init(struct wish *wish, struct node *leaf) {
    *wish = (struct wish){.leaf = leaf};
    queue_init(&wish->holds);
    queue_init(&wish->berths);
    queue_init(&wish->in_wishing);
    queue_init(&wish->on_account);
    queue_init(&wish->on_spare);
}

void hold_release(struct pool *pool, struct machine *m) {
    if (!m->holder) return;
    m->holder->held--;
    m->holder = NULL;
    pool->held--;
    if (pool->last_held == m) pool->last_held = NULL;
    queue_remove(&m->in_holds);
    timer_stop(pool, &m->lapse);
    machine_wake(pool, m);
}

void wish_count(struct pool *pool, struct wish *wish, uint32_t count) {
    if (wish->count == 0) wish->since_ms = pool->now_ms;
    pool->wishes += (uint64_t)(count > 0) - (wish->count > 0);
    wish->count = count;
    while (wish->held > count)
        hold_release(pool, QUEUE_ENTRY(wish->holds.next, struct machine, in_holds));
}

static void hold_lapse(struct pool *pool, struct timer *timer) {
    hold_release(pool, QUEUE_ENTRY(timer, struct machine, lapse));
}

uint64_t hold_patience_ms(const struct pool *pool, const struct wish *wish) {
    uint64_t wait_ms = pool->now_ms - wish->since_ms;
    return wait_ms < LAPSE_LEAST_MS ? LAPSE_LEAST_MS : wait_ms > LAPSE_MOST_MS ? LAPSE_MOST_MS : wait_ms;
}

void hold_progress(struct pool *pool, struct machine *m) {
    queue_remove(&m->in_holds);
    queue_push(&m->holder->holds, &m->in_holds);
    timer_set(pool, &m->lapse, pool->now_ms + hold_patience_ms(pool, m->holder), hold_lapse);
}

static bool may_hold_more(const struct pool *pool) {
    return pool->held == 0 || pool->held < pool->linked.count / HELD_PART;
}

/* A framework that has just got its large task may want no other, and would keep the only hold from a leaf that has
 * nothing. So a young hold gives way to such a leaf. An older one stays, or a task that needs long never starts. */
static bool last_gives_way(const struct pool *pool, const struct wish *wish) {
    return pool->last_held && pool->now_ms < pool->last_held_ms + POOL_STARVING_MS && wish->leaf->share == 0 &&
           pool->last_held->holder->leaf->share > 0;
}

bool hold_is_due(const struct pool *pool, const struct wish *wish, const struct machine *m) {
    if (!m->freed || m->holder || m->berthed || wish->held + wish->berthed >= wish->count) return false;
    return pool->now_ms >= wish->since_ms + POOL_STARVING_MS && resources_size_within(&wish->size, &m->total) &&
           (may_hold_more(pool) || last_gives_way(pool, wish));
}

/* Copies of services do not end by themselves. Of other tasks, those of some frameworks may not either. */
static bool may_end(const struct pool *pool, const struct wish *wish, const struct machine *m,
                    const struct task *task) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(pool->view.state, task->number) : NULL;
    if (!task->holds || task->kill_wanted) return true;
    if (slot) return state_service(pool->view.state, slot->service)->job;
    return task->framework == m->freed_by || pool->now_ms >= wish->since_ms + CHOOSY_MS;
}

/* Whether the wish would fit if all tasks ended that may. */
static bool will_fit(struct pool *pool, const struct wish *wish, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct resources rest = {0};
    resources_copy(&rest, agent_stock(agent));
    resources_keep_for(&rest, "*"); /* a hold collects only what is free for all */
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        pool->work -= WORK_LOOK;
        if (may_end(pool, wish, m, task)) continue;
        pool->work -= WORK_REFRESH;
        struct resources taken = task_resources(task);
        resources_remain(&rest, &taken);
        resources_done(&taken);
    }
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next)
        resources_remain(&rest, &QUEUE_ENTRY(q, struct room, on_machine)->need.amounts);
    bool fits = !resources_need_short(wish->need, &rest);
    resources_done(&rest);
    return fits;
}

bool hold_take(struct pool *pool, struct wish *wish, struct machine *m) {
    CHECK(!m->holder && wish->need);
    if (!will_fit(pool, wish, m)) return false;
    if (!may_hold_more(pool) && pool->last_held) hold_release(pool, pool->last_held);
    pool->last_held = m;
    pool->last_held_ms = pool->now_ms;
    m->holder = wish;
    wish->held++;
    pool->held++;
    (void)bits_add(&pool->contested, m->number);
    hold_progress(pool, m);
    return true;
}
