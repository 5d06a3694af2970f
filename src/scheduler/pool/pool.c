/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/pool.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/volumes/volumes.h"

/* Each phase of a cycle has a budget of its own, so that none can starve another. */
#define PHASE_WORK      4000
#define CONSTRAINT_WORK 10000

struct pool *pool_new(const struct pool_view *view) {
    struct pool *pool = pool_alloc(sizeof *pool);
    pool->view = *view;
    tree_init(pool);
    machines_init(pool);
    role_machines_init(pool);
    clients_init(pool);
    allocations_init(pool);
    shapes_init(pool);
    demands_init(pool);
    slot_reservations_init(pool);
    accounts_init(pool);
    quota_waiters_init(pool);
    preemptibles_init(pool);
    nominations_init(pool);
    fair_shares_init(pool);
    elastic_init(pool);
    preemption_init(pool);
    gangs_init(pool);
    public_ports_init(pool);
    return pool;
}

void pool_term_ended(struct pool *pool) {
    CHECK(!demands_pending(&pool->demands));
    preemptibles_forget(pool);
    clients_forget(pool);
    for (struct allocation *first; (first = allocation_in_pool(&pool->allocations, NULL));)
        allocation_end(pool, first);
    for (uint64_t number = 0; (number = bits_next(machines_connected(&pool->machines), number));) {
        struct machine *m = machine_get(pool, number);
        machine_flag_clear(&m->serving, SERVE_OFFER_IGNORED | SERVE_TASK_ENDED);
        machine_invalidate(pool, m);
    }
    wakeups_clear(pool);
}

void pool_state_replaced(struct pool *pool) {
    public_ports_forget(pool);
    machines_forget(pool);
}

void pool_free(struct pool *pool) {
    if (!pool) return;
    pool_term_ended(pool);
    machines_forget(pool);
    wakeups_clear(pool);
    slot_reservations_done(pool);
    shapes_done(pool);
    filters_done(pool);
    allocations_done(pool);
    clients_done(pool);
    role_machines_done(pool);
    index_done(pool);
    machines_done(pool);
    tree_done(pool);
    public_ports_forget(pool);
    free(pool);
}

/* ---- following the state ---- */

static void use_follow(struct pool *pool, const struct task *task, bool launched) {
    struct client *client = client_in_role(pool, task->framework, task_role(task));
    struct services_leaf *services = client ? NULL : services_get(pool, task->framework);
    struct machine *m = machine_get(pool, task->agent);
    tree_invalidate(pool, task_role(task), client ? &client->node : services ? &services->node : NULL);
    if (client && launched) client_launched(pool, client, task);
    if (!m || !machine_is_connected(m)) return;
    if (launched)
        machine_invalidate(pool, m);
    else
        serve_note_task_end(pool, m, task);
}

/* The tasks of an agent count against their limits only while it is active. */
static void agent_follow(struct pool *pool, const struct agent *agent) {
    machine_wake(pool, machine_make(pool, agent->number));
    if (pool->ledger.count == 0) return;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        accounts_follow(pool, task_role(task));
}

/* `*followed` is the role whose accounts were last derived. The tasks of a command mostly have the same. */
static void effect_follow(struct pool *pool, const struct effect *e, uint32_t *followed) {
    if (e->type == EFFECT_AGENT_CHANGED) { /* What may be offered of it has changed. */
        struct machine *m = machine_make(pool, e->agent);
        machine_rescind_offers(pool, m);
        machine_reservation_release(pool, m);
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

/* When a task ends, its agent may be able to hold one more, and a lost copy no longer counts as one of its service. */
static void task_follow(struct pool *pool, const struct task *task) {
    bool preemptible = machines_connected(&pool->machines)->count > 0 && task_is_preemptible(pool->view.state, task);
    bool ended = task_state_terminal(task->state);
    struct machine *m = ended || preemptible ? machine_get(pool, task->agent) : NULL;
    if (m && preemptibles_are_tracked(&m->preemptibles) && preemptible) preemptibles_follow(pool, m, task);
    if (!m || !ended || !machine_flag(&m->serving, SERVE_AT_TASK_LIMIT)) return;
    machine_flag_clear(&m->serving, SERVE_AT_TASK_LIMIT);
    machine_wake(pool, m);
}

/* What pinned_slots_subtract keeps on an agent follows from its volumes, their claims, and the slots that hold
 * those. */
static void volume_follow(struct pool *pool, const struct volume *volume) {
    const struct agent *home = volume ? volume_agent(pool->view.state, volume) : NULL;
    if (home) machine_wake(pool, machine_make(pool, home->number));
}

static void slot_follow(struct pool *pool, const struct slot *slot) {
    for (const struct queue *q = slot->claims.next; q != &slot->claims; q = q->next)
        volume_follow(pool, state_volume(pool->view.state, QUEUE_ENTRY(q, struct claim, of_slot)->volume));
}

static void service_follow(struct pool *pool, const struct service *s) {
    public_ports_follow(pool, s);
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

void pool_time(struct pool *pool, uint64_t now_ms) {
    if (now_ms <= pool->now_ms) return;
    offer_tokens_refill(pool, now_ms - pool->now_ms);
    pool->now_ms = now_ms;
}

/* ---- one cycle ---- */

bool pool_busy(const struct pool *pool) {
    return machines_due(&pool->machines) || wakeups_due(pool) || demands_due(&pool->demands) ||
           orphaned_offers_due(&pool->allocations) || timer_due(pool) || offer_timeouts_due(pool) ||
           quota_waiters_due(pool) || preemption_due(pool) || gangs_due(&pool->gangs) ||
           public_ports_due(&pool->public_ports);
}

void pool_run(struct pool *pool) {
    pool->constraint_work = CONSTRAINT_WORK;
    pool->work = PHASE_WORK;
    orphaned_offers_end(pool);
    timers_run(pool);
    pool->work = 2 * PHASE_WORK;
    public_ports_refresh(pool);
    machines_refresh(pool);
    tree_follow_total(pool);
    if (machines_loading(&pool->machines)) return; /* The total is not known yet. */
    pool->work = PHASE_WORK;
    quota_waiters_scan(pool);
    pool->work = PHASE_WORK;
    offer_timeouts_run(pool);
    pool->work = PHASE_WORK;
    wakeups_serve(pool, WAKE_FREED, machine_serve);
    pool->work = PHASE_WORK;
    quota_waiters_retry(pool);
    wakeups_defer(pool);
    pool->work = PHASE_WORK;
    wakeups_serve(pool, WAKE_ACTIVE, machine_serve);
    pool->work = 2 * PHASE_WORK;
    gangs_run(pool);
    pool->work = 2 * PHASE_WORK;
    demands_search(pool);
    pool->work = 4 * PHASE_WORK;
    preemption_run(pool);
    pool->work = PHASE_WORK;
    wakeups_serve(pool, WAKE_DEFERRED, machine_serve);
}

void pool_audit(struct pool *pool, uint32_t agents) {
    /* Only at rest is it certain that no event is on its way. */
    bool at_rest = !pool_busy(pool) && wakeups_count(&pool->wakeups, WAKE_DEFERRED) == 0 &&
                   !quota_scans_wait(&pool->quota_waiters);
    uint64_t first_offer = pool_next_offer(pool);
    pool->constraint_work = CONSTRAINT_WORK;
    pool->work = PHASE_WORK;
    for (; agents > 0 && pool->work > 0 && !machines_loading(&pool->machines) && !accounts_are_stale(pool); agents--) {
        struct machine *m = machine_from(pool, pool->audited + 1);
        if (!m) break;
        pool->audited = m->number;
        machine_invalidate(pool, m);
        if (!at_rest || !machine_serve(pool, m, WAKE_FREED)) machine_wake(pool, m);
    }
    if (agents > 0 && pool->work > 0) pool->audited = 0;
    if (at_rest) pool->repairs += pool_next_offer(pool) - first_offer;
}

struct pool_figures pool_figures(const struct pool *pool) {
    return (struct pool_figures){.offers = allocations_count(&pool->allocations),
                                 .active = clients_count(&pool->clients, CLIENT_ACTIVE),
                                 .declining = clients_count(&pool->clients, CLIENT_DECLINING),
                                 .unresponsive = clients_count(&pool->clients, CLIENT_UNRESPONSIVE),
                                 .waiting = pending_copies(&pool->demands),
                                 .reserved_machines = machine_reservations_count(&pool->machine_reservations),
                                 .slot_reservations = slot_reservations_count(&pool->slot_reservations),
                                 .nominations = nominations_count(&pool->nominations),
                                 .share_evictions = preemptibles_share_evictions(&pool->preemptibles),
                                 .repairs = pool->repairs};
}

void pool_agent_changed(struct pool *pool, uint32_t agent) {
    if (!state_agent(pool->view.state, agent)) return;
    struct machine *m = machine_make(pool, agent);
    if (pool->view.max_tasks(pool->view.ctx, agent) == 0) machine_rescind_offers(pool, m);
    machine_wake(pool, m);
}
