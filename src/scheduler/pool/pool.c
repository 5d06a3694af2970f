/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/excess.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/volumes/volumes.h"

/* Each part of a piece has work of its own, so that none can starve another. */
#define PART_WORK     4000
#define JUDGING_WORK  10000
#define TOKENS_MAX    POOL_PIECE_OFFERS
#define TOKENS_PER_MS (POOL_SATED_PER_SECOND / 1000)
#define TOKENS_LEAST  100 /* that are worth a piece of work, unless fewer agents wait */

struct pool *pool_new(const struct pool_view *view) {
    struct pool *pool = pool_alloc(sizeof *pool);
    struct queue *lists[] = {&pool->stale_machines, &pool->sated,    &pool->silent,         &pool->void_loans,
                             &pool->constrained,    &pool->seeking,  &pool->spare_watchers, &pool->released,
                             &pool->decliners,      &pool->sweepers, &pool->sated_sweepers, &pool->berths,
                             &pool->wishing,        &pool->wished,   &pool->gangs.surveys,  &pool->gangs.contenders};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        queue_init(lists[i]);
    pool->view = *view;
    pool->loading = true;
    tree_init(pool);
    borrowers_init(pool);
    standings_init(pool);
    ledger_open(&pool->ledger, view->state);
    pool->quota_changes = state_quota_changes(view->state);
    slab_init(&pool->subscribers, sizeof(struct subscriber *));
    slab_init(&pool->services, sizeof(struct services_leaf *));
    slab_init(&pool->machines, sizeof(struct machine));
    slab_init(&pool->rooms, sizeof(struct room));
    slab_init(&pool->owned, sizeof(struct queue));
    return pool;
}

void pool_term_ended(struct pool *pool) {
    CHECK(!demands_wait(pool));
    borrowers_forget(pool);
    for (uint64_t number = 0; slab_next(&pool->subscribers, number, &number);)
        pool_unsubscribed(pool, (uint32_t)number);
    for (struct ranked *first; (first = ranking_from(&pool->loans, 0));)
        loan_end(pool, RANKED_ENTRY(first, struct loan, by_number));
    for (uint64_t number = 0; (number = bits_next(&pool->linked, number));) {
        struct machine *m = machine_get(pool, number);
        m->owed = m->freed = false;
        machine_touch(pool, m);
    }
    bits_clear(&pool->changed);
    bits_clear(&pool->woken);
    bits_clear(&pool->idle);
}

void pool_state_replaced(struct pool *pool) {
    machines_forget(pool);
    pool->loading = true;
    pool->loaded = 0;
}

void pool_free(struct pool *pool) {
    if (!pool) return;
    pool_term_ended(pool);
    machines_forget(pool);
    struct bits *sets[] = {&pool->filled, &pool->indexed, &pool->changed, &pool->spare_ids};
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++)
        bits_clear(sets[i]);
    for (size_t i = 0; i < BUCKETS; i++)
        bits_clear(&pool->buckets[i]);
    struct slab_table *tables[] = {&pool->roles,    &pool->subscribers, &pool->services,
                                   &pool->machines, &pool->rooms,       &pool->owned};
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++)
        slab_done(tables[i]);
    map_done(&pool->shapes);
    map_done(&pool->loans_by_number);
    resources_done(&pool->divisor);
    free(pool);
}

/* ---- following the state ---- */

static void use_follow(struct pool *pool, const struct task *task, bool launched) {
    struct bidder *bidder = bidder_in_role(pool, task->framework, task_role(task));
    struct services_leaf *services = bidder ? NULL : services_get(pool, task->framework);
    struct machine *m = machine_get(pool, task->agent);
    tree_touch(pool, task_role(task), bidder ? &bidder->node : services ? &services->node : NULL);
    if (bidder && launched) bidder_launched(pool, bidder, task);
    if (!m || !m->linked) return;
    if (launched) {
        machine_touch(pool, m);
    } else {
        m->freed = true;
        m->progressed |= !m->backfilled || !task_is_evictable(pool->view.state, task); /* else borrowers.c knows */
        if (m->progressed) m->freed_ms = pool->now_ms;
        m->freed_by = task->framework;
        machine_wake(pool, m);
    }
}

/* Its tasks count against their limits only while it is active. */
static void agent_follow(struct pool *pool, const struct agent *agent) {
    machine_wake(pool, machine_make(pool, agent->number));
    if (pool->ledger.count == 0) return;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        accounts_follow(pool, task_role(task));
}

/* `*followed` is the role whose accounts were last derived. The tasks of a command mostly have the same. */
static void effect_follow(struct pool *pool, const struct effect *e, uint32_t *followed) {
    if (e->type == EFFECT_AGENT_CHANGED) { /* what may be offered of it is another amount now, or nothing */
        struct machine *m = machine_make(pool, e->agent);
        book_rescind_machine(pool, m);
        hold_release(pool, m);
        machine_wake(pool, m);
    } else if (e->type == EFFECT_VOLUMES_CHANGED) {
        machine_wake(pool, machine_make(pool, e->agent));
    } else if (e->type == EFFECT_LAUNCH || e->type == EFFECT_RESOURCES_FREED) {
        const struct task *task = state_task(pool->view.state, e->task);
        if (!task) return;
        uint32_t role = task_role(task);
        if (role != *followed) accounts_follow(pool, role);
        *followed = role;
        use_follow(pool, task, e->type == EFFECT_LAUNCH);
    }
}

/* The end of a task's record frees a place on its agent, and a lost copy no longer counts as one of its service. */
static void task_follow(struct pool *pool, const struct task *task) {
    bool evictable = pool->linked.count > 0 && task_is_evictable(pool->view.state, task);
    bool ended = task_state_terminal(task->state);
    struct machine *m = ended || evictable ? machine_get(pool, task->agent) : NULL;
    if (m && m->listed && evictable) borrowers_follow(pool, m, task);
    if (!m || !ended || !m->passed_over) return;
    m->passed_over = false;
    machine_wake(pool, m);
}

/* What homes_keep_room keeps on an agent follows from its volumes, their claims, and the slots that hold those. */
static void volume_follow(struct pool *pool, const struct volume *volume) {
    const struct agent *home = volume ? volume_agent(pool->view.state, volume) : NULL;
    if (home) machine_wake(pool, machine_make(pool, home->number));
}

static void slot_follow(struct pool *pool, const struct slot *slot) {
    for (const struct queue *q = slot->claims.next; q != &slot->claims; q = q->next)
        volume_follow(pool, state_volume(pool->view.state, QUEUE_ENTRY(q, struct claim, of_slot)->volume));
}

static void service_follow(struct pool *pool, const struct service *s) {
    if (state_volume_count(pool->view.state) == 0 || (s->before.count == s->count && s->before.stopped == s->stopped))
        return;
    bool writes = false;
    for (const struct version *v = NULL; (v = service_version_after(s, v));)
        writes |= v->policy.writes;
    for (const struct slot *slot = NULL; writes && (slot = service_slot_after(s, slot));)
        if (!slot->task) slot_follow(pool, slot);
}

void pool_follow(struct pool *pool, const struct effects *effects) {
    size_t count;
    const struct touched_record *changed = state_changed(pool->view.state, &count);
    for (const struct touched_record *t = changed; count > 0; t++, count--) {
        if (t->kind == RECORD_TASK) task_follow(pool, t->record);
        if (t->kind == RECORD_AGENT) agent_follow(pool, t->record);
        if (t->kind == RECORD_SLOT) slot_follow(pool, t->record);
        if (t->kind == RECORD_SERVICE) service_follow(pool, t->record);
        if (t->kind == RECORD_VOLUME) volume_follow(pool, t->record);
        if (t->kind == RECORD_CLAIM)
            volume_follow(pool, state_volume(pool->view.state, ((const struct claim *)t->record)->volume));
        if (t->kind == RECORD_FRAMEWORK) subscriber_follow(pool, ((const struct framework *)t->record)->number);
    }
    for (uint32_t role = 0; (role = state_restocked_next(pool->view.state, role));)
        accounts_follow(pool, role);
    uint32_t followed = 0;
    for (size_t i = 0; i < effects->count; i++)
        effect_follow(pool, &effects->items[i], &followed);
}

/* ---- time ---- */

static struct timer *timer_due(const struct pool *pool) {
    struct ranked *first = ranking_from(&pool->timers, 0);
    return first && first->key <= pool->now_ms ? RANKED_ENTRY(first, struct timer, due) : NULL;
}

void pool_time(struct pool *pool, uint64_t now_ms) {
    if (now_ms <= pool->now_ms) return;
    uint64_t passed_ms = now_ms - pool->now_ms;
    pool->tokens += (int64_t)(passed_ms < 1000 ? passed_ms : 1000) * TOKENS_PER_MS;
    if (pool->tokens > TOKENS_MAX) pool->tokens = TOKENS_MAX;
    pool->now_ms = now_ms;
}

/* ---- one piece of work ---- */

static bool idle_may_go(const struct pool *pool, int64_t tokens) {
    return pool->idle.count > 0 &&
           (pool->tokens >= tokens || pool->tokens >= (int64_t)pool->idle.count || queue_empty(&pool->sated));
}

bool pool_busy(const struct pool *pool) {
    return pool->loading || !queue_empty(&pool->stale_machines) || pool->changed.count || pool->woken.count ||
           idle_may_go(pool, TOKENS_LEAST) || !queue_empty(&pool->seeking) || !queue_empty(&pool->void_loans) ||
           timer_due(pool) || unanswered_due(pool) || capped_due(pool) || reclaim_due(pool) ||
           !queue_empty(&pool->gangs.surveys);
}

/* A set that is served to its end begins one agent later the next time. In a fixed order two frameworks would each get
 * the same agents again and again, and fill them with what the other has no use for. */
static void line_serve(struct pool *pool, struct bits *agents, uint64_t *cursor, enum line line) {
    uint64_t first = 0;
    for (pool->work = PART_WORK; pool->work > 0 && agents->count > 0; pool->work -= WORK_LOOK) {
        if (line == LINE_IDLE && !idle_may_go(pool, 1)) return;
        uint64_t number = line == LINE_WOKEN ? owned_take(pool) : 0;
        if (!number) number = bits_take(agents, cursor);
        struct machine *m = machine_get(pool, number);
        if (!first) first = number;
        if (agents->count == 0) *cursor = first;
        if (!m || machine_serve(pool, m, line)) continue;
        (void)bits_add(agents, number);
        *cursor = number - 1;
        return;
    }
}

/* When the framework that woke them is hungry no more, the agents need not be looked at one by one. */
static void woken_pass_on(struct pool *pool) {
    if (pool->moods[MOOD_HUNGRY] > 0) return;
    if (pool->moods[MOOD_SATED] + pool->moods[MOOD_SILENT] > 0) bits_add_all(&pool->idle, &pool->woken);
    bits_clear(&pool->woken);
}

void pool_run(struct pool *pool) {
    pool->judging = JUDGING_WORK;
    pool->work = PART_WORK;
    book_sweep(pool);
    for (struct timer *timer; pool->work > 0 && (timer = timer_due(pool)); pool->work -= WORK_REFRESH) {
        timer_stop(pool, timer);
        timer->fire(pool, timer);
    }
    pool->work = 2 * PART_WORK;
    machines_settle(pool);
    tree_follow_total(pool);
    if (pool->loading) return; /* the total is not known yet */
    pool->work = PART_WORK;
    capped_begin(pool);
    pool->work = PART_WORK;
    unanswered_take_back(pool);
    line_serve(pool, &pool->changed, &pool->changed_at, LINE_CHANGED);
    pool->work = PART_WORK;
    capped_release(pool);
    woken_pass_on(pool);
    line_serve(pool, &pool->woken, &pool->woken_at, LINE_WOKEN);
    pool->work = 2 * PART_WORK;
    gangs_run(pool);
    pool->work = 2 * PART_WORK;
    demands_seek(pool);
    pool->work = 4 * PART_WORK;
    reclaim_run(pool);
    line_serve(pool, &pool->idle, &pool->idle_at, LINE_IDLE);
}

void pool_audit(struct pool *pool, uint32_t agents) {
    /* Otherwise an event may be on its way. */
    pool->auditing = !pool_busy(pool) && pool->idle.count == 0 && queue_empty(&pool->sated_sweepers);
    pool->judging = JUDGING_WORK;
    pool->work = PART_WORK;
    for (; agents > 0 && pool->work > 0 && !pool->loading && !accounts_are_stale(pool); agents--) {
        struct machine *m = slab_next(&pool->machines, pool->audited + 1, &pool->audited);
        if (!m) break;
        machine_touch(pool, m);
        if (!pool->auditing || !machine_serve(pool, m, LINE_CHANGED)) machine_wake(pool, m);
    }
    if (agents > 0 && pool->work > 0) pool->audited = 0;
    pool->auditing = false;
}

struct pool_figures pool_figures(const struct pool *pool) {
    return (struct pool_figures){.offers = pool->loans.count,
                                 .hungry = pool->moods[MOOD_HUNGRY],
                                 .sated = pool->moods[MOOD_SATED],
                                 .silent = pool->moods[MOOD_SILENT],
                                 .waiting = pool->waiting,
                                 .held = pool->held,
                                 .rooms = slab_count(&pool->rooms),
                                 .berths = pool->berth_count,
                                 .repairs = pool->repairs};
}
