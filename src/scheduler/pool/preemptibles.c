/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/preemptibles.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/batches/batches.h"
#include "wire/resources_reserved.h"

struct priority_class { /* The tasks of a role's batches that have the same priority, and are not terminating. */
    struct ranked by_priority;
    uint32_t count;
};

struct role_sums { /* The preemptible tasks of one role, without the roles below it. */
    uint32_t count, terminating_count, elastic_count;
    struct resources all, terminating; /* unreserved scalars */
    struct resources least_elastic;    /* It rises again only after the last elastic task has ended. */
    struct ranking priority_classes;
};

void preemptibles_init(struct pool *pool) {
    slab_init(&pool->preemptibles.sums_by_role, sizeof(struct role_sums));
}

bool task_is_preemptible(const struct state *state, const struct task *task) {
    if (task->in_batch || task->revocable) return true;
    /* An attempt that is lost or unreachable has left its batch, and holds its resources until its agent is back. */
    bool runs = task->holds && !task->kill_wanted && task->state != TASK_UNREACHABLE;
    const struct framework *f = runs ? NULL : state_framework(state, task->framework);
    return f && f->of_batches;
}

/* ---- sums ---- */

static uint64_t priority_key(int32_t priority) {
    return (uint64_t)((int64_t)priority + BATCH_PRIORITY_MAX);
}

static void priority_class_count(struct role_sums *sums, const struct preemptible *b, int sign) {
    if (!b->batch) return;
    struct ranked *at = ranking_from(&sums->priority_classes, priority_key(b->priority));
    bool known = at && at->key == priority_key(b->priority);
    struct priority_class *class =
        known ? RANKED_ENTRY(at, struct priority_class, by_priority) : pool_alloc(sizeof *class);
    if (!known) ranking_put(&sums->priority_classes, &class->by_priority, priority_key(b->priority));
    class->count += (uint32_t)sign;
    if (class->count > 0) return;
    ranking_remove(&sums->priority_classes, &class->by_priority);
    free(class);
}

static void unreserved_keep(struct resources *r) {
    if (resources_have_reserved(r)) resources_keep_for(r, "*");
}

static void sum_change(struct resources *sum, const struct resources *taken, int sign) {
    if (sign > 0)
        resources_sum_add(sum, taken);
    else
        resources_sum_sub(sum, taken);
}

static void elastic_account(struct pool *pool, struct role_sums *sums, uint32_t role, const struct resources *taken,
                            int sign) {
    sums->elastic_count += (uint32_t)sign;
    if (sums->elastic_count == 0) {
        (void)bits_drop(&pool->preemptibles.elastic_roles, role);
        resources_done(&sums->least_elastic);
    } else if (sign > 0 && sums->elastic_count == 1) {
        (void)bits_add(&pool->preemptibles.elastic_roles, role);
        resources_sum_add(&sums->least_elastic, taken);
    } else if (sign > 0) {
        struct resources excess = {0};
        resources_copy(&excess, &sums->least_elastic);
        resources_remain(&excess, taken);
        resources_remain(&sums->least_elastic, &excess);
        resources_done(&excess);
    }
}

/* Adds the task to the sums and the ledger, or takes it out. It also notes the task's size. */
static void preemptible_account(struct pool *pool, struct preemptible *b, int sign) {
    struct role_sums *sums = slab_get(&pool->preemptibles.sums_by_role, b->role);
    struct account *account = ledger_account(&pool->ledger, pool->view.state, b->role);
    struct resources taken = task_resources(state_task(pool->view.state, b->task));
    b->size = resources_size(&taken);
    unreserved_keep(&taken);
    if (!sums) sums = slab_put(&pool->preemptibles.sums_by_role, b->role);
    sums->count += (uint32_t)sign;
    if (b->elastic) elastic_account(pool, sums, b->role, &taken, sign);
    sum_change(&sums->all, &taken, sign);
    ledger_add_preemptible(&pool->ledger, account, &taken, sign);
    ledger_add_free(&pool->ledger, &taken, sign);
    if (b->terminating) {
        sums->terminating_count += (uint32_t)sign;
        sum_change(&sums->terminating, &taken, sign);
        ledger_add_terminating(&pool->ledger, account, &taken, sign);
    } else {
        priority_class_count(sums, b, sign);
        fair_shares_follow(pool, b->role, &taken, sign);
    }
    resources_done(&taken);
    if (sums->count > 0) return;
    resources_done(&sums->all);
    resources_done(&sums->terminating);
    slab_drop(&pool->preemptibles.sums_by_role, b->role);
}

void preemptibles_charge(const struct pool *pool, struct ledger *ledger, int sign) {
    const struct role_sums *sums;
    for (uint64_t role = 0; (sums = slab_next(&pool->preemptibles.sums_by_role, role, &role)); role++) {
        struct account *account = ledger_account(ledger, pool->view.state, (uint32_t)role);
        ledger_add_preemptible(ledger, account, &sums->all, sign);
        ledger_add_free(ledger, &sums->all, sign);
        ledger_add_terminating(ledger, account, &sums->terminating, sign);
    }
}

bool preemptibles_below_priority(const struct pool *pool, uint32_t role, int32_t priority) {
    const struct role_sums *sums = slab_get(&pool->preemptibles.sums_by_role, role);
    return sums && sums->priority_classes.count > 0 &&
           ranking_from(&sums->priority_classes, 0)->key < priority_key(priority);
}

const struct resources *preemptibles_least_elastic(const struct pool *pool, uint32_t role) {
    const struct role_sums *sums = slab_get(&pool->preemptibles.sums_by_role, role);
    CHECK(sums && sums->elastic_count > 0);
    return &sums->least_elastic;
}

bool preemptibles_terminating(const struct pool *pool, uint32_t role) {
    const struct role_sums *sums = slab_get(&pool->preemptibles.sums_by_role, role);
    return sums && sums->terminating_count > 0;
}

const struct resources *preemptibles_terminating_after(const struct pool *pool, uint32_t *role) {
    uint64_t number = 0;
    const struct role_sums *sums = slab_next(&pool->preemptibles.sums_by_role, (uint64_t)*role + 1, &number);
    *role = (uint32_t)number;
    return sums ? &sums->terminating : NULL;
}

void preemptibles_suppose(struct pool *pool, uint32_t role, bool terminating) {
    const struct role_sums *sums = slab_get(&pool->preemptibles.sums_by_role, role);
    struct account *account = ledger_account(&pool->ledger, pool->view.state, role);
    if (!sums) return;
    ledger_add_terminating(&pool->ledger, account, &sums->all, terminating ? 1 : -1);
    ledger_add_terminating(&pool->ledger, account, &sums->terminating, terminating ? -1 : 1);
}

/* ---- lists ---- */

/* Members of gangs come late, because each takes all others with it. Tasks that cannot run again come last. */
bool preemptible_goes_before(const struct preemptible *a, const struct preemptible *b) {
    if (a->priority != b->priority) return a->priority < b->priority;
    if (a->no_requeue != b->no_requeue) return b->no_requeue;
    return a->in_gang != b->in_gang ? b->in_gang : a->task > b->task;
}

/* A new leader counts each time limit from now. That only makes it backfill for longer. */
static void preemptible_add(struct pool *pool, struct machine *m, const struct task *task) {
    const struct batch *batch = task->in_batch ? batch_of_task(pool->view.state, task) : NULL;
    struct preemptible made = {
        .task = task->number, .ends_ms = UINT64_MAX, .role = task_role(task), .terminating = task->kill_wanted};
    if (batch) {
        made.batch = batch->number;
        made.priority = batch->parsed->priority;
        made.in_gang = batch->parsed->gang > 0;
        made.no_requeue = batch->parsed->no_requeue;
        made.backfilled = backfill_has_started(&m->backfill) && !made.in_gang && !made.no_requeue;
        made.elastic = batch->elastic;
        if (batch_time_limit_ms(batch)) made.ends_ms = pool->now_ms + batch_time_limit_ms(batch);
    }
    preemptible_account(pool, &made, 1);
    if (m->preemptibles.sorted_count == m->preemptibles.sorted_capacity) {
        m->preemptibles.sorted_capacity = m->preemptibles.sorted_capacity ? 2 * m->preemptibles.sorted_capacity : 4;
        struct preemptible *grown = realloc(m->preemptibles.sorted, m->preemptibles.sorted_capacity * sizeof made);
        CHECK(grown);
        m->preemptibles.sorted = grown;
    }
    uint32_t at = m->preemptibles.sorted_count++;
    for (; at > 0 && preemptible_goes_before(&m->preemptibles.sorted[at - 1], &made); at--)
        m->preemptibles.sorted[at] = m->preemptibles.sorted[at - 1];
    m->preemptibles.sorted[at] = made;
    if (m->preemptibles.sorted_count == 1) (void)bits_add(&pool->preemptibles.agents_with_any, m->number);
    if (m->preemptibles.sorted_count == 1) preemption_candidate_add(&pool->preemption, m->number);
    if (made.terminating) preemption_hint_add(&pool->preemption, m->number);
}

static void list_free(struct pool *pool, struct machine *m) {
    free(m->preemptibles.sorted);
    m->preemptibles.sorted = NULL;
    m->preemptibles.sorted_count = m->preemptibles.sorted_capacity = 0;
    (void)bits_drop(&pool->preemptibles.agents_with_any, m->number);
    preemption_hint_drop(&pool->preemption, m->number);
}

static void preemptible_remove(struct pool *pool, struct machine *m, struct preemptible *b) {
    preemptible_account(pool, b, -1);
    m->preemptibles.sorted_count--;
    memmove(b, b + 1, (size_t)(m->preemptibles.sorted + m->preemptibles.sorted_count - b) * sizeof *b);
    if (m->preemptibles.sorted_count == 0) list_free(pool, m);
}

static struct preemptible *preemptible_find(const struct machine *m, uint64_t task) {
    for (uint32_t i = 0; i < m->preemptibles.sorted_count; i++)
        if (m->preemptibles.sorted[i].task == task) return &m->preemptibles.sorted[i];
    return NULL;
}

static void preemptible_terminate(struct pool *pool, struct preemptible *b) {
    preemptible_account(pool, b, -1);
    b->terminating = true;
    preemptible_account(pool, b, 1);
}

void preemptibles_track(struct pool *pool, struct machine *m) {

    const struct agent *agent = machine_agent(pool, m);
    m->preemptibles.tracked = machine_is_schedulable(m);
    fair_shares_forget(pool); /* They count these tasks already, from the state. */
    for (; m->preemptibles.sorted_count > 0; pool->work -= WORK_REFRESH)
        preemptible_remove(pool, m, &m->preemptibles.sorted[m->preemptibles.sorted_count - 1]);
    if (!m->preemptibles.tracked) return;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (task->holds && task_is_preemptible(pool->view.state, task)) preemptible_add(pool, m, task);
    pool->work -= (int64_t)m->preemptibles.sorted_count * WORK_REFRESH;
}

void preemptibles_follow(struct pool *pool, struct machine *m, const struct task *task) {
    struct preemptible *b = preemptible_find(m, task->number);
    if (!b) {
        if (task->holds) preemptible_add(pool, m, task);
    } else if (!task->holds) {
        if (!b->backfilled) machine_flag_set(&m->serving, SERVE_PROGRESSED);
        preemptible_remove(pool, m, b);
    } else if (task->kill_wanted && !b->terminating) {
        preemptible_terminate(pool, b);
        preemption_hint_add(&pool->preemption, m->number);
    }
}

void preemptibles_forget(struct pool *pool) {
    struct role_sums *sums;
    preemptibles_charge(pool, &pool->ledger, -1);
    for (uint64_t role = 0; (sums = slab_next(&pool->preemptibles.sums_by_role, role, &role)); role++) {
        for (struct ranked *first; (first = ranking_from(&sums->priority_classes, 0));) {
            ranking_remove(&sums->priority_classes, first);
            free(RANKED_ENTRY(first, struct priority_class, by_priority));
        }
        resources_done(&sums->all);
        resources_done(&sums->terminating);
        resources_done(&sums->least_elastic);
    }
    slab_done(&pool->preemptibles.sums_by_role);
    fair_shares_forget(pool);
    bits_clear(&pool->preemptibles.agents_with_any);
    bits_clear(&pool->preemptibles.elastic_roles);
    preemption_forget(pool);
    bits_clear(&pool->preemptibles.to_evict);
    for (uint64_t number = 0; (number = bits_next(machines_connected(&pool->machines), number));) {
        struct machine *m = machine_get(pool, number);
        list_free(pool, m);
        m->preemptibles.tracked = false;
    }
}

/* ---- the public interface ---- */

void preemptible_evict(struct pool *pool, struct preemptible *preemptible) {
    preemptible_terminate(pool, preemptible);
    pool->preemptibles.share_evictions += preemptible->for_share;
    (void)bits_add(&pool->preemptibles.to_evict, preemptible->task);
    const struct batch *gang = preemptible->in_gang ? state_batch(pool->view.state, preemptible->batch) : NULL;
    for (uint64_t number = 0; gang && (number = bits_next(&gang->tasks, number)); pool->work -= WORK_REFRESH) {
        const struct machine *m = machine_get(pool, state_task(pool->view.state, number)->agent);
        struct preemptible *member = m ? preemptible_find(m, number) : NULL;
        if (!member || member->terminating || member->chosen) continue;
        preemptible_terminate(pool, member);
        member->for_share = preemptible->for_share;
        pool->preemptibles.share_evictions += member->for_share;
        (void)bits_add(&pool->preemptibles.to_evict, number);
        preemption_hint_add(&pool->preemption, m->number);
    }
}

bool pool_has_preemptibles(const struct pool *pool) {
    return pool->preemptibles.agents_with_any.count > 0;
}

uint64_t pool_victim_take(struct pool *pool) {
    return bits_take(&pool->preemptibles.to_evict, &(uint64_t){0});
}

bool pool_evicts_for_share(const struct pool *pool, uint64_t task) {
    const struct task *record = pool->preemptibles.elastic_roles.count > 0 ? state_task(pool->view.state, task) : NULL;
    const struct machine *m = record ? machine_get(pool, record->agent) : NULL;
    const struct preemptible *b = m ? preemptible_find(m, task) : NULL;
    return b && b->for_share;
}

uint32_t pool_batch_tasks(const struct pool *pool, uint64_t batch, uint32_t agent) {
    const struct machine *m = machine_get(pool, agent);
    uint32_t count = 0;
    for (uint32_t i = 0; m && i < m->preemptibles.sorted_count; i++)
        count += m->preemptibles.sorted[i].batch == batch;
    return count;
}

/* ---- the check ---- */

static const char *list_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = m->preemptibles.tracked ? machine_agent(pool, m) : NULL;
    uint32_t count = 0;
    for (const struct task *task = agent ? agent_task_first(agent) : NULL; task; task = agent_task_after(agent, task)) {
        if (!task->holds || !task_is_preemptible(pool->view.state, task)) continue;
        const struct preemptible *b = preemptible_find(m, task->number);
        if (!b || b->chosen || (task->kill_wanted && !b->terminating))
            return "a task is missing, or is not as it is listed";
        if (b > m->preemptibles.sorted && !preemptible_goes_before(b, b - 1)) return "their order";
        count++;
    }
    return count == m->preemptibles.sorted_count &&
                   bits_has(&pool->preemptibles.agents_with_any, m->number) == (count > 0)
               ? NULL
               : "their number";
}

static bool sums_are_sound(const struct pool *pool, uint64_t role, const struct role_sums *sums) {
    struct resources all = {0}, terminating = {0};
    uint32_t elastic = 0;
    for (uint64_t number = 0; (number = bits_next(&pool->preemptibles.agents_with_any, number));) {
        const struct machine *m = machine_get(pool, number);
        for (const struct preemptible *b = m->preemptibles.sorted;
             b < m->preemptibles.sorted + m->preemptibles.sorted_count; b++) {
            if (b->role != role) continue;
            struct resources taken = task_resources(state_task(pool->view.state, b->task));
            unreserved_keep(&taken);
            resources_sum_add(&all, &taken);
            elastic += b->elastic;
            if (b->terminating) resources_sum_add(&terminating, &taken);
            resources_done(&taken);
        }
    }
    bool sound = resources_equal(&all, &sums->all) && resources_equal(&terminating, &sums->terminating) &&
                 elastic == sums->elastic_count && bits_has(&pool->preemptibles.elastic_roles, role) == (elastic > 0);
    resources_done(&all);
    resources_done(&terminating);
    return sound;
}

const char *preemptibles_fault(const struct pool *pool) {
    const struct role_sums *sums;
    const char *fault = NULL;
    for (uint64_t number = 0; !fault && (number = bits_next(machines_connected(&pool->machines), number));)
        fault = list_fault(pool, machine_get(pool, number));
    for (uint64_t role = 0; !fault && (sums = slab_next(&pool->preemptibles.sums_by_role, role, &role)); role++)
        if (!sums_are_sound(pool, role, sums)) fault = "the sums of a role";
    return fault;
}
