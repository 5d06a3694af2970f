/* SPDX-License-Identifier: Apache-2.0
 * A borrower is a task that can be evicted: one of a batch, or a revocable one of a framework. The leader lists them
 * for each machine that takes tasks, in the order in which they would go, and sums them up by role for the ledger. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/pool/excess.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/batches/batches.h"
#include "wire/resources_reserved.h"

struct tier { /* the tasks of a role's batches that have one priority, and are not leaving */
    struct ranked by_priority;
    uint32_t count;
};

struct borrowing { /* of one role, without those below it */
    uint32_t count, leaving_count;
    struct resources all, leaving; /* unreserved scalars */
    struct ranking tiers;
};

void borrowers_init(struct pool *pool) {
    slab_init(&pool->borrowings, sizeof(struct borrowing));
}

bool task_is_evictable(const struct state *state, const struct task *task) {
    if (task->in_batch || task->revocable) return true;
    /* An attempt that is lost or unreachable has left its batch, and holds its resources until its agent is back. */
    bool runs = task->holds && !task->kill_wanted && task->state != TASK_UNREACHABLE;
    const struct framework *f = runs ? NULL : state_framework(state, task->framework);
    return f && f->of_batches;
}

/* ---- sums ---- */

static uint64_t tier_key(int32_t priority) {
    return (uint64_t)((int64_t)priority + BATCH_PRIORITY_MAX);
}

static void tier_count(struct borrowing *sums, const struct borrower *b, int sign) {
    if (!b->batch) return;
    struct ranked *at = ranking_from(&sums->tiers, tier_key(b->priority));
    bool known = at && at->key == tier_key(b->priority);
    struct tier *tier = known ? RANKED_ENTRY(at, struct tier, by_priority) : pool_alloc(sizeof *tier);
    if (!known) ranking_put(&sums->tiers, &tier->by_priority, tier_key(b->priority));
    tier->count += (uint32_t)sign;
    if (tier->count > 0) return;
    ranking_remove(&sums->tiers, &tier->by_priority);
    free(tier);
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

/* It also notes the borrower's size. */
static void borrower_count(struct pool *pool, struct borrower *b, int sign) {
    struct borrowing *sums = slab_get(&pool->borrowings, b->role);
    struct account *account = ledger_account(&pool->ledger, pool->view.state, b->role);
    struct resources taken = task_resources(state_task(pool->view.state, b->task));
    b->size = resources_size(&taken);
    unreserved_keep(&taken);
    if (!sums) sums = slab_put(&pool->borrowings, b->role);
    sums->count += (uint32_t)sign;
    sum_change(&sums->all, &taken, sign);
    ledger_evictable(&pool->ledger, account, &taken, sign);
    ledger_free(&pool->ledger, &taken, sign);
    if (b->leaving) {
        sums->leaving_count += (uint32_t)sign;
        sum_change(&sums->leaving, &taken, sign);
        ledger_leaving(&pool->ledger, account, &taken, sign);
    } else {
        tier_count(sums, b, sign);
        standings_follow(pool, b->role, &taken, sign);
    }
    resources_done(&taken);
    if (sums->count > 0) return;
    resources_done(&sums->all);
    resources_done(&sums->leaving);
    slab_drop(&pool->borrowings, b->role);
}

void borrowers_charge(const struct pool *pool, struct ledger *ledger, int sign) {
    const struct borrowing *sums;
    for (uint64_t role = 0; (sums = slab_next(&pool->borrowings, role, &role)); role++) {
        struct account *account = ledger_account(ledger, pool->view.state, (uint32_t)role);
        ledger_evictable(ledger, account, &sums->all, sign);
        ledger_free(ledger, &sums->all, sign);
        ledger_leaving(ledger, account, &sums->leaving, sign);
    }
}

bool borrowers_below(const struct pool *pool, uint32_t role, int32_t priority) {
    const struct borrowing *sums = slab_get(&pool->borrowings, role);
    return sums && sums->tiers.count > 0 && ranking_from(&sums->tiers, 0)->key < tier_key(priority);
}

bool borrowers_leaving(const struct pool *pool, uint32_t role) {
    const struct borrowing *sums = slab_get(&pool->borrowings, role);
    return sums && sums->leaving_count > 0;
}

const struct resources *borrowers_leaving_after(const struct pool *pool, uint32_t *role) {
    uint64_t number = 0;
    const struct borrowing *sums = slab_next(&pool->borrowings, (uint64_t)*role + 1, &number);
    *role = (uint32_t)number;
    return sums ? &sums->leaving : NULL;
}

void borrowers_suppose(struct pool *pool, uint32_t role, bool leaving) {
    const struct borrowing *sums = slab_get(&pool->borrowings, role);
    struct account *account = ledger_account(&pool->ledger, pool->view.state, role);
    if (!sums) return;
    ledger_leaving(&pool->ledger, account, &sums->all, leaving ? 1 : -1);
    ledger_leaving(&pool->ledger, account, &sums->leaving, leaving ? -1 : 1);
}

/* ---- lists ---- */

/* A member of a gang takes all others with it. */
bool borrower_goes_before(const struct borrower *a, const struct borrower *b) {
    if (a->priority != b->priority) return a->priority < b->priority;
    return a->in_gang != b->in_gang ? b->in_gang : a->task > b->task;
}

/* A new leader counts each time limit from now, which only makes it backfill more boldly. */
static void borrower_add(struct pool *pool, struct machine *m, const struct task *task) {
    const struct batch *batch = task->in_batch ? batch_of_task(pool->view.state, task) : NULL;
    struct borrower made = {
        .task = task->number, .ends_ms = UINT64_MAX, .role = task_role(task), .leaving = task->kill_wanted};
    if (batch) {
        made.batch = batch->number;
        made.priority = batch->parsed->priority;
        made.in_gang = batch->parsed->gang > 0;
        made.filler = m->backfilled && !made.in_gang;
        if (batch->parsed->time_limit_ms) made.ends_ms = pool->now_ms + batch->parsed->time_limit_ms;
    }
    borrower_count(pool, &made, 1);
    if (m->borrower_count == m->borrower_room) {
        m->borrower_room = m->borrower_room ? 2 * m->borrower_room : 4;
        struct borrower *grown = realloc(m->borrowers, m->borrower_room * sizeof made);
        CHECK(grown);
        m->borrowers = grown;
    }
    uint32_t at = m->borrower_count++;
    for (; at > 0 && borrower_goes_before(&m->borrowers[at - 1], &made); at--)
        m->borrowers[at] = m->borrowers[at - 1];
    m->borrowers[at] = made;
    if (m->borrower_count == 1) (void)bits_add(&pool->borrowed, m->number);
    if (m->borrower_count == 1) (void)bits_add(&pool->contested, m->number);
    if (made.leaving) (void)bits_add(&pool->vacated, m->number);
}

static void list_free(struct pool *pool, struct machine *m) {
    free(m->borrowers);
    m->borrowers = NULL;
    m->borrower_count = m->borrower_room = 0;
    (void)bits_drop(&pool->borrowed, m->number);
    (void)bits_drop(&pool->vacated, m->number);
}

static void borrower_remove(struct pool *pool, struct machine *m, struct borrower *b) {
    borrower_count(pool, b, -1);
    m->borrower_count--;
    memmove(b, b + 1, (size_t)(m->borrowers + m->borrower_count - b) * sizeof *b);
    if (m->borrower_count == 0) list_free(pool, m);
}

static struct borrower *borrower_find(const struct machine *m, uint64_t task) {
    for (uint32_t i = 0; i < m->borrower_count; i++)
        if (m->borrowers[i].task == task) return &m->borrowers[i];
    return NULL;
}

static void borrower_leaves(struct pool *pool, struct borrower *b) {
    borrower_count(pool, b, -1);
    b->leaving = true;
    borrower_count(pool, b, 1);
}

void borrowers_list(struct pool *pool, struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    m->listed = m->takes;
    standings_forget(pool); /* they have these tasks from the state */
    for (; m->borrower_count > 0; pool->work -= WORK_REFRESH)
        borrower_remove(pool, m, &m->borrowers[m->borrower_count - 1]);
    if (!m->listed) return;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (task->holds && task_is_evictable(pool->view.state, task)) borrower_add(pool, m, task);
    pool->work -= (int64_t)m->borrower_count * WORK_REFRESH;
}

void borrowers_follow(struct pool *pool, struct machine *m, const struct task *task) {
    struct borrower *b = borrower_find(m, task->number);
    if (!b) {
        if (task->holds) borrower_add(pool, m, task);
    } else if (!task->holds) {
        m->progressed |= !b->filler;
        borrower_remove(pool, m, b);
    } else if (task->kill_wanted && !b->leaving) {
        borrower_leaves(pool, b);
        (void)bits_add(&pool->vacated, m->number);
    }
}

void borrowers_forget(struct pool *pool) {
    struct borrowing *sums;
    borrowers_charge(pool, &pool->ledger, -1);
    for (uint64_t role = 0; (sums = slab_next(&pool->borrowings, role, &role)); role++) {
        for (struct ranked *first; (first = ranking_from(&sums->tiers, 0));) {
            ranking_remove(&sums->tiers, first);
            free(RANKED_ENTRY(first, struct tier, by_priority));
        }
        resources_done(&sums->all);
        resources_done(&sums->leaving);
    }
    slab_done(&pool->borrowings);
    standings_forget(pool);
    bits_clear(&pool->borrowed);
    bits_clear(&pool->contested);
    bits_clear(&pool->vacated);
    bits_clear(&pool->victims);
    for (uint64_t number = 0; (number = bits_next(&pool->linked, number));) {
        struct machine *m = machine_get(pool, number);
        list_free(pool, m);
        m->listed = false;
    }
}

/* ---- for the owner ---- */

void borrower_evict(struct pool *pool, struct borrower *borrower) {
    borrower_leaves(pool, borrower);
    (void)bits_add(&pool->victims, borrower->task);
    const struct batch *gang = borrower->in_gang ? state_batch(pool->view.state, borrower->batch) : NULL;
    for (uint64_t number = 0; gang && (number = bits_next(&gang->tasks, number)); pool->work -= WORK_REFRESH) {
        const struct machine *m = machine_get(pool, state_task(pool->view.state, number)->agent);
        struct borrower *member = m ? borrower_find(m, number) : NULL;
        if (!member || member->leaving || member->chosen) continue;
        borrower_leaves(pool, member);
        (void)bits_add(&pool->victims, number);
        (void)bits_add(&pool->vacated, m->number);
    }
}

bool pool_lends(const struct pool *pool) {
    return pool->borrowed.count > 0;
}

uint64_t pool_victim_take(struct pool *pool) {
    return bits_take(&pool->victims, &(uint64_t){0});
}

uint32_t pool_batch_tasks(const struct pool *pool, uint64_t batch, uint32_t agent) {
    const struct machine *m = machine_get(pool, agent);
    uint32_t count = 0;
    for (uint32_t i = 0; m && i < m->borrower_count; i++)
        count += m->borrowers[i].batch == batch;
    return count;
}

/* ---- the check ---- */

static const char *list_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = m->listed ? machine_agent(pool, m) : NULL;
    uint32_t count = 0;
    for (const struct task *task = agent ? agent_task_first(agent) : NULL; task; task = agent_task_after(agent, task)) {
        if (!task->holds || !task_is_evictable(pool->view.state, task)) continue;
        const struct borrower *b = borrower_find(m, task->number);
        if (!b || b->chosen || (task->kill_wanted && !b->leaving))
            return "a task is missing, or is not as it is listed";
        if (b > m->borrowers && !borrower_goes_before(b, b - 1)) return "their order";
        count++;
    }
    return count == m->borrower_count && bits_has(&pool->borrowed, m->number) == (count > 0) ? NULL : "their number";
}

static bool sums_are_sound(const struct pool *pool, uint64_t role, const struct borrowing *sums) {
    struct resources all = {0}, leaving = {0};
    for (uint64_t number = 0; (number = bits_next(&pool->borrowed, number));) {
        const struct machine *m = machine_get(pool, number);
        for (const struct borrower *b = m->borrowers; b < m->borrowers + m->borrower_count; b++) {
            if (b->role != role) continue;
            struct resources taken = task_resources(state_task(pool->view.state, b->task));
            unreserved_keep(&taken);
            resources_sum_add(&all, &taken);
            if (b->leaving) resources_sum_add(&leaving, &taken);
            resources_done(&taken);
        }
    }
    bool sound = resources_equal(&all, &sums->all) && resources_equal(&leaving, &sums->leaving);
    resources_done(&all);
    resources_done(&leaving);
    return sound;
}

const char *borrowers_fault(const struct pool *pool) {
    const struct borrowing *sums;
    const char *fault = NULL;
    for (uint64_t number = 0; !fault && (number = bits_next(&pool->linked, number));)
        fault = list_fault(pool, machine_get(pool, number));
    for (uint64_t role = 0; !fault && (sums = slab_next(&pool->borrowings, role, &role)); role++)
        if (!sums_are_sound(pool, role, sums)) fault = "the sums of a role";
    return fault;
}
