/* SPDX-License-Identifier: Apache-2.0
 * Says who has to go on one machine. Tasks that are leaving anyway count as gone. Then borrowers are chosen in their
 * order, those of other roles first, until the need fits. At last each one is spared that turns out not to be needed.
 *
 * No eviction leads back to itself. A guarantee evicts only roles that hold more than their own, and what it starts is
 * sheltered by it. A priority evicts only lower ones of its role. A copy of a service is never evicted. */
#include "scheduler/pool/excess.h"
#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

#define HARM_OWN_ROLE (UINT64_C(1) << 32)

/* ---- rights ---- */

/* It may need something that is guaranteed to others. */
static bool guarantees_forbid(const struct pool *pool, const struct node *leaf, enum asking asking,
                              const struct resources *amounts) {
    struct allowance allowance;
    ledger_allowance(&pool->ledger, leaf->account, asking, &allowance);
    return (allowance_passed(&pool->ledger, &allowance, amounts) & allowance.by_others) != 0;
}

struct warrant warrant_of(struct pool *pool, const struct wish *wish, const struct resources *amounts) {
    const struct node *leaf = wish->leaf;
    bool firm = !leaf_is_batches(leaf);
    struct warrant warrant = {.wish = wish, .title = ledger_title(&pool->ledger, leaf->account, firm, amounts)};
    warrant.outranks = !firm && borrowers_below(pool, leaf->role, demand_of(wish)->batch.priority);
    if (firm && warrant.title && guarantees_forbid(pool, leaf, ASKING_INSTEAD, amounts)) warrant.title = NULL;
    if (!leaf_is_services(leaf)) return warrant;
    const struct demand *demand = demand_of(wish);
    warrant.serves = !guarantees_forbid(pool, leaf, demand->claim ? demand->asking : ASKING_INSTEAD, amounts);
    if (warrant.serves) standings_renew(pool);
    return warrant;
}

bool role_gives_way(struct pool *pool, uint32_t role, const struct node *services) {
    if (role == services->role) return true;
    return role_exceeds_share(pool, role, services->role) &&
           !ledger_shelters(&pool->ledger, ledger_account(&pool->ledger, pool->view.state, role), services->account);
}

static struct account *account_of(struct pool *pool, const struct borrower *b) {
    return ledger_account(&pool->ledger, pool->view.state, b->role);
}

static bool warrant_covers(struct pool *pool, const struct warrant *w, const struct borrower *b) {
    const struct node *leaf = w->wish->leaf;
    if (w->fillers && b->filler) return true;
    if (w->outranks && b->batch && b->role == leaf->role) return b->priority < demand_of(w->wish)->batch.priority;
    if (w->serves && role_gives_way(pool, b->role, leaf)) return true;
    if (!w->title) return false;
    if (!b->batch && state_task(pool->view.state, b->task)->framework == leaf->framework) return false;
    const struct account *account = account_of(pool, b);
    if (leaf_is_batches(leaf) && account_within(account, w->title)) return false; /* it has the same right */
    return !ledger_shelters(&pool->ledger, account, leaf->account);
}

/* A service would evict those tasks as soon as they had started, after a second grace period. */
static bool wish_yields(struct pool *pool, const struct warrant *w, const struct wish *other) {
    return w->serves && leaf_is_batches(other->leaf) && role_gives_way(pool, other->leaf->role, w->wish->leaf);
}

bool warrant_enters(struct pool *pool, const struct warrant *w, struct machine *m) {
    bool entitled = (w->title || w->outranks) && (w->serves || m->borrower_count > 0), yields = false;
    for (struct queue *q = m->berths.next; q != &m->berths; q = q->next, pool->work -= WORK_LOOK) {
        struct berth *berth = QUEUE_ENTRY(q, struct berth, on_machine);
        berth->yields = (entitled && !berth->evicts) || wish_yields(pool, w, berth->wish);
        yields |= berth->yields;
    }
    if (!m->holder) return yields || m->borrower_count > 0;
    bool enters = entitled || wish_yields(pool, w, m->holder);
    for (uint32_t i = 0; !enters && i < m->borrower_count; i++, pool->work -= WORK_LOOK)
        enters = m->borrowers[i].leaving ? m->holder == w->wish : warrant_covers(pool, w, &m->borrowers[i]);
    return enters;
}

/* ---- trials ---- */

struct trial {
    struct pool *pool;
    const struct machine *m;
    const struct plan *plan;
    struct resources unused; /* by the state, once they have gone */
    uint32_t gone;
};

static void trial_count(struct trial *t, const struct resources *taken, bool goes) {
    t->pool->work -= 2 * WORK_SUM;
    t->gone += goes ? 1 : UINT32_MAX;
    if (goes)
        (void)resources_add(&t->unused, taken); /* what does not fit into a set is not counted on */
    else
        resources_remain(&t->unused, taken);
}

static struct trial trial_begin(struct pool *pool, const struct machine *m, const struct plan *plan, bool all) {
    struct trial t = {.pool = pool, .m = m, .plan = plan};
    agent_free_resources(machine_agent(pool, m), &t.unused);
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        const struct borrower *b = &m->borrowers[i];
        if (!b->leaving && !b->chosen && !(all && warrant_covers(pool, plan->warrant, b))) continue;
        struct resources taken = task_resources(state_task(pool->view.state, b->task));
        trial_count(&t, &taken, true);
        resources_done(&taken);
    }
    if (plan->ending && plan->ending->holds) {
        struct resources taken = task_resources(plan->ending);
        trial_count(&t, &taken, true);
        resources_done(&taken);
    }
    return t;
}

static void trial_room(const struct trial *t, struct resources *ret) {
    t->pool->work -= WORK_REFRESH + (int64_t)t->m->berthed * WORK_LOOK;
    resources_copy(ret, &t->unused);
    promises_subtract(t->pool, t->m, &t->plan->outlook, ret);
    if (t->m->reserved_for) resources_keep_for(ret, leaf_role(t->pool, t->plan->warrant->wish->leaf));
}

static bool trial_fits(const struct trial *t) {
    const struct plan *plan = t->plan;
    struct resources room = {0}, taken = {0};
    uint32_t promised = t->m->berthed - (plan->outlook.berth ? plan->outlook.berth->tasks : 0);
    if (machine_places(t->pool, t->m) + t->gone < (int64_t)promised + plan->tasks) return false;
    if (resources_need_short(plan->need, &t->unused)) return false;
    trial_room(t, &room);
    bool fits = resources_need_take(plan->need, &room, &taken);
    if (fits && plan->limited) fits = limits_lack(t->pool, plan->warrant->wish, &taken) == 0;
    resources_done(&room);
    resources_done(&taken);
    return fits;
}

/* A chosen task counts as leaving, so that its role's guarantee or share shelters the next one. The trial may be NULL.
 */
static void choice_set(struct pool *pool, struct trial *t, struct borrower *b, bool chosen) {
    struct resources taken = task_resources(state_task(pool->view.state, b->task));
    b->chosen = chosen;
    ledger_leaving(&pool->ledger, account_of(pool, b), &taken, chosen ? 1 : -1);
    if (t) trial_count(t, &taken, chosen);
    if (resources_have_reserved(&taken)) resources_keep_for(&taken, "*");
    standings_follow(pool, b->role, &taken, chosen ? -1 : 1);
    resources_done(&taken);
}

/* The members of a gang go or stay together. */
static void unit_set(struct trial *t, struct machine *m, struct borrower *b, bool chosen) {
    choice_set(t->pool, t, b, chosen);
    for (uint32_t i = 0; b->in_gang && i < m->borrower_count; i++, t->pool->work -= WORK_LOOK) {
        struct borrower *member = &m->borrowers[i];
        if (member->batch == b->batch && !member->leaving && member->chosen != chosen)
            choice_set(t->pool, t, member, chosen);
    }
}

uint32_t victims_room(struct pool *pool, const struct machine *m, const struct plan *plan, bool all,
                      struct resources *ret) {
    struct trial t = trial_begin(pool, m, plan, all);
    trial_room(&t, ret);
    resources_done(&t.unused);
    return t.gone;
}

/* ---- the choice ---- */

static bool is_own(const struct plan *plan, const struct borrower *b) {
    return b->role == plan->warrant->wish->leaf->role && !(b->filler && plan->warrant->fillers);
}

/* With `freely` it goes by borrower.covered, so those that it has chosen shelter nobody. */
static bool more_choose(struct trial *t, struct machine *m, bool own, bool freely) {
    for (uint32_t i = m->borrower_count; i-- > 0; t->pool->work -= WORK_LOOK) {
        struct borrower *b = &m->borrowers[i];
        if (b->leaving || b->chosen || is_own(t->plan, b) != own) continue;
        if (freely ? !b->covered : !warrant_covers(t->pool, t->plan->warrant, b)) continue;
        unit_set(t, m, b, true);
        if (trial_fits(t)) return true;
    }
    return false;
}

static void needless_spare(struct trial *t, struct machine *m) {
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        struct borrower *b = &m->borrowers[i];
        if (!b->chosen) continue;
        unit_set(t, m, b, false);
        if (!trial_fits(t)) unit_set(t, m, b, true);
    }
}

/* Whether the warrant would cover each victim if that were the last to be chosen. */
static bool all_are_covered(struct trial *t, struct machine *m) {
    bool covered = true;
    for (uint32_t i = 0; covered && i < m->borrower_count; i++) {
        struct borrower *b = &m->borrowers[i];
        if (!b->chosen) continue;
        unit_set(t, m, b, false);
        covered = warrant_covers(t->pool, t->plan->warrant, b);
        unit_set(t, m, b, true);
    }
    return covered;
}

/* The first in the order may be of no use, because a later one has the port or the device. They would still have used
 * up the right against their role. So after a choice in vain, the right is judged only for those that are needed. */
static bool useful_choose(struct trial *t, struct machine *m) {
    uint32_t tried = 0, covered = 0;
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        tried += m->borrowers[i].chosen;
        if (m->borrowers[i].chosen) choice_set(t->pool, t, &m->borrowers[i], false);
    }
    for (uint32_t i = 0; tried > 0 && i < m->borrower_count; i++, t->pool->work -= WORK_LOOK) {
        struct borrower *b = &m->borrowers[i];
        b->covered = !b->leaving && warrant_covers(t->pool, t->plan->warrant, b);
        covered += b->covered;
    }
    if (covered <= tried || !(more_choose(t, m, false, true) || more_choose(t, m, true, true))) return false;
    needless_spare(t, m);
    return all_are_covered(t, m);
}

static void harm_sum(const struct machine *m, struct plan *plan) {
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        const struct borrower *b = &m->borrowers[i];
        if (!b->chosen) continue;
        uint64_t harm = 2 * (uint64_t)((int64_t)b->priority + BATCH_PRIORITY_MAX + 1) + b->in_gang;
        if (is_own(plan, b)) harm += HARM_OWN_ROLE;
        if (harm > plan->harm) plan->harm = harm;
        if (b->task < plan->oldest) plan->oldest = b->task;
        plan->victims++;
    }
}

bool victims_choose(struct pool *pool, struct machine *m, struct plan *plan) {
    plan->harm = plan->victims = 0;
    plan->oldest = UINT64_MAX;
    if (agent_overcommitted(machine_agent(pool, m))) return false; /* not all that a task holds would be free */
    struct trial t = trial_begin(pool, m, plan, false);
    uint32_t leaving = t.gone;
    bool fits = trial_fits(&t) || more_choose(&t, m, false, false) || more_choose(&t, m, true, false);
    if (fits && t.gone > leaving + 1) needless_spare(&t, m);
    if (fits || (fits = useful_choose(&t, m)))
        harm_sum(m, plan);
    else
        victims_settle(pool, m, false);
    resources_done(&t.unused);
    return fits;
}

void victims_settle(struct pool *pool, struct machine *m, bool evict) {
    for (uint32_t i = 0; i < m->borrower_count; i++) {
        if (!m->borrowers[i].chosen) continue;
        choice_set(pool, NULL, &m->borrowers[i], false);
        if (evict) borrower_evict(pool, &m->borrowers[i]);
    }
}
