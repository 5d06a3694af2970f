/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/victims.h"

#include "scheduler/pool/limit_victims.h"
#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

#define COST_OWN_ROLE (UINT64_C(1) << 32)

/* ---- rights ---- */

/* Whether the amounts need something that is guaranteed to others. */
static bool guarantees_forbid(const struct pool *pool, const struct node *leaf, enum headroom_mode headroom_mode,
                              const struct resources *amounts) {
    struct headroom headroom;
    ledger_headroom(&pool->ledger, leaf->account, headroom_mode, &headroom);
    return (headroom_exceeded(&pool->ledger, &headroom, amounts) & headroom.by_others) != 0;
}

struct preemptor preemptor_of(struct pool *pool, struct pending_request *request, const struct resources *amounts) {
    const struct node *leaf = request->leaf;
    bool regular = !leaf_is_batches(leaf);
    struct preemptor preemptor = {
        .request = request, .guarantee = ledger_covering_guarantee(&pool->ledger, leaf->account, regular, amounts)};
    preemptor.by_priority =
        !regular && preemptibles_below_priority(pool, leaf->role, demand_of(request)->batch.priority);
    if (regular && preemptor.guarantee && guarantees_forbid(pool, leaf, HEADROOM_REPLACEMENT, amounts))
        preemptor.guarantee = NULL;
    if (!leaf_is_services(leaf)) {
        preemptor.by_share = (!regular || !guarantees_forbid(pool, leaf, HEADROOM_REPLACEMENT, amounts)) &&
                             elastic_claim(pool, request, amounts);
        return preemptor;
    }
    const struct demand *demand = demand_of(request);
    preemptor.as_service =
        !guarantees_forbid(pool, leaf, demand->preferred ? demand->headroom_mode : HEADROOM_REPLACEMENT, amounts);
    if (preemptor.as_service) fair_shares_renew(pool);
    return preemptor;
}

bool role_yields_to_service(struct pool *pool, uint32_t role, const struct node *services) {
    if (role == services->role) return true;
    return role_exceeds_share(pool, role, services->role) &&
           !ledger_protects(&pool->ledger, ledger_account(&pool->ledger, pool->view.state, role), services->account);
}

static struct account *account_of(struct pool *pool, const struct preemptible *b) {
    return ledger_account(&pool->ledger, pool->view.state, b->role);
}

static bool may_preempt(struct pool *pool, const struct preemptor *w, const struct preemptible *b) {
    const struct node *leaf = w->request->leaf;
    if (w->of_backfill && b->backfilled) return true;
    if (w->by_priority && b->batch && b->role == leaf->role) return b->priority < demand_of(w->request)->batch.priority;
    if (w->as_service && role_yields_to_service(pool, b->role, leaf)) return true;
    if (w->as_service && demand_of(w->request)->fails_over)
        return !ledger_protects(&pool->ledger, account_of(pool, b), leaf->account);
    if (w->by_share && elastic_task_yields(pool, w->request, b)) return true;
    if (!w->guarantee) return false;
    if (!b->batch && state_task(pool->view.state, b->task)->framework == leaf->framework) return false;
    const struct account *account = account_of(pool, b);
    /* That task runs under the same guarantee. */
    if (leaf_is_batches(leaf) && account_within(account, w->guarantee)) return false;
    return !ledger_protects(&pool->ledger, account, leaf->account);
}

/* A service would evict the other request's tasks as soon as they had started, and wait for a second grace period. */
static bool request_yields(struct pool *pool, const struct preemptor *w, const struct pending_request *other) {
    return w->as_service && leaf_is_batches(other->leaf) &&
           role_yields_to_service(pool, other->leaf->role, w->request->leaf);
}

/* Each nomination that yields lowers its role's share, so only one that evicts may yield at a time. */
static bool yields_to_share(struct pool *pool, const struct preemptor *w, const struct nomination *nomination,
                            bool another_yields) {
    const struct demand *demand = demand_of(nomination->request);
    if (!w->by_share) return false;
    if (nomination->evicts && (another_yields || !nomination->by_share || (demand && demand->batch.gang))) return false;
    return elastic_nomination_yields(pool, w->request, nomination);
}

bool preemptor_may_use(struct pool *pool, const struct preemptor *w, struct machine *m) {
    bool has_right = (w->guarantee || w->by_priority) && (w->as_service || preemptible_count(&m->preemptibles) > 0),
         yields = false;
    for (struct nomination *nomination = NULL; (nomination = nomination_on_machine(&m->nominations, nomination));
         pool->work -= WORK_VISIT) {
        nomination->yields = (has_right && !nomination->evicts) || request_yields(pool, w, nomination->request) ||
                             yields_to_share(pool, w, nomination, yields);
        yields |= nomination->yields;
    }
    if (!machine_reserver(&m->reservation)) return yields || preemptible_count(&m->preemptibles) > 0;
    bool enters = has_right || request_yields(pool, w, machine_reserver(&m->reservation));
    for (uint32_t i = 0; !enters && i < preemptible_count(&m->preemptibles); i++, pool->work -= WORK_VISIT)
        enters = preemptible_at(&m->preemptibles, i)->terminating
                     ? machine_reserver(&m->reservation) == w->request
                     : may_preempt(pool, w, preemptible_at(&m->preemptibles, i));
    return enters;
}

/* ---- trials ---- */

struct trial {
    struct pool *pool;
    const struct machine *m;
    const struct plan *plan;
    struct resources unused; /* what the state would show as unused once the victims have gone */
    uint32_t gone;
};

static void trial_count(struct trial *t, const struct resources *taken, bool goes) {
    t->pool->work -= 2 * WORK_SUM;
    t->gone += goes ? 1 : UINT32_MAX;
    if (goes)
        (void)resources_add(&t->unused, taken); /* If the set overflows, the trial does without these. */
    else
        resources_remain(&t->unused, taken);
}

static struct trial trial_begin(struct pool *pool, const struct machine *m, const struct plan *plan, bool all) {
    struct trial t = {.pool = pool, .m = m, .plan = plan};
    agent_free_resources(machine_agent(pool, m), &t.unused);
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        const struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (!b->terminating && !b->chosen && !(all && may_preempt(pool, plan->preemptor, b))) continue;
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

static void trial_available(const struct trial *t, struct resources *ret) {
    t->pool->work -= WORK_REFRESH + (int64_t)machine_nominated_tasks(&t->m->nominations) * WORK_VISIT;
    resources_copy(ret, &t->unused);
    deductions_apply(t->pool, t->m, &t->plan->deductions, ret);
    if (t->m->reserved_roles) resources_keep_for(ret, leaf_role(t->pool, t->plan->preemptor->request->leaf));
}

static bool trial_fits(const struct trial *t) {
    const struct plan *plan = t->plan;
    struct resources available = {0}, taken = {0};
    uint32_t nominated = machine_nominated_tasks(&t->m->nominations) -
                         (plan->deductions.nomination ? plan->deductions.nomination->tasks : 0);
    if (machine_tasks_left(t->pool, t->m) + t->gone < (int64_t)nominated + plan->tasks) return false;
    if (resources_need_short(plan->need, &t->unused)) return false;
    trial_available(t, &available);
    bool fits = resources_need_take(plan->need, &available, &taken);
    if (fits && plan->limited) fits = limits_lack(t->pool, plan->preemptor->request, &taken) == 0;
    resources_done(&available);
    resources_done(&taken);
    return fits;
}

/* A chosen task counts as terminating, so that its role's guarantee or fair share protects the next one. The trial may
 * be NULL. */
static void choice_set(struct pool *pool, struct trial *t, struct preemptible *b, bool chosen) {
    struct resources taken = task_resources(state_task(pool->view.state, b->task));
    b->chosen = chosen;
    ledger_add_terminating(&pool->ledger, account_of(pool, b), &taken, chosen ? 1 : -1);
    if (t) trial_count(t, &taken, chosen);
    if (resources_have_reserved(&taken)) resources_keep_for(&taken, "*");
    if (b->elastic && b->in_gang)
        elastic_gang_choose(pool, b, chosen);
    else
        fair_shares_follow(pool, b->role, &taken, chosen ? -1 : 1);
    resources_done(&taken);
}

/* The members of a gang go or stay together. */
static void unit_set(struct trial *t, struct machine *m, struct preemptible *b, bool chosen) {
    choice_set(t->pool, t, b, chosen);
    for (uint32_t i = 0; b->in_gang && i < preemptible_count(&m->preemptibles); i++, t->pool->work -= WORK_VISIT) {
        struct preemptible *member = preemptible_at(&m->preemptibles, i);
        if (member->batch == b->batch && !member->terminating && member->chosen != chosen)
            choice_set(t->pool, t, member, chosen);
    }
}

uint32_t victims_available(struct pool *pool, const struct machine *m, const struct plan *plan, bool all,
                           struct resources *ret) {
    struct trial t = trial_begin(pool, m, plan, all);
    trial_available(&t, ret);
    resources_done(&t.unused);
    return t.gone;
}

/* ---- the choice ---- */

static bool is_own(const struct plan *plan, const struct preemptible *b) {
    return b->role == plan->preemptor->request->leaf->role && !(b->backfilled && plan->preemptor->of_backfill);
}

/* With `freely` it goes by preemptible.covered, so the victims that it chooses protect no other task. */
static bool more_choose(struct trial *t, struct machine *m, bool own, bool freely) {
    for (uint32_t i = preemptible_count(&m->preemptibles); i-- > 0; t->pool->work -= WORK_VISIT) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (b->terminating || b->chosen || is_own(t->plan, b) != own) continue;
        if (freely ? !b->covered : !may_preempt(t->pool, t->plan->preemptor, b)) continue;
        unit_set(t, m, b, true);
        if (trial_fits(t)) return true;
    }
    return false;
}

static void needless_reprieve(struct trial *t, struct machine *m) {
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (!b->chosen) continue;
        unit_set(t, m, b, false);
        if (!trial_fits(t)) unit_set(t, m, b, true);
    }
}

/* Whether the preemptor would have the right to each victim if that were the last to be chosen. */
static bool all_are_covered(struct trial *t, struct machine *m) {
    bool covered = true;
    for (uint32_t i = 0; covered && i < preemptible_count(&m->preemptibles); i++) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (!b->chosen) continue;
        unit_set(t, m, b, false);
        covered = may_preempt(t->pool, t->plan->preemptor, b);
        unit_set(t, m, b, true);
    }
    return covered;
}

/* The first tasks in the order may be of no use, because a later one has the port or the device. To choose them would
 * still use up the right against their role. So after a choice that has failed, the right is checked only for the
 * victims that are needed. */
static bool useful_choose(struct trial *t, struct machine *m) {
    uint32_t tried = 0, covered = 0;
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        tried += preemptible_at(&m->preemptibles, i)->chosen;
        if (preemptible_at(&m->preemptibles, i)->chosen)
            choice_set(t->pool, t, preemptible_at(&m->preemptibles, i), false);
    }
    for (uint32_t i = 0; tried > 0 && i < preemptible_count(&m->preemptibles); i++, t->pool->work -= WORK_VISIT) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        b->covered = !b->terminating && may_preempt(t->pool, t->plan->preemptor, b);
        covered += b->covered;
    }
    if (covered <= tried || !(more_choose(t, m, false, true) || more_choose(t, m, true, true))) return false;
    needless_reprieve(t, m);
    return all_are_covered(t, m);
}

static void cost_sum(const struct machine *m, struct plan *plan) {
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        struct preemptible *b = preemptible_at(&m->preemptibles, i);
        if (!b->chosen) continue;
        uint64_t cost = 2 * (uint64_t)((int64_t)b->priority + BATCH_PRIORITY_MAX + 1) + (b->in_gang || b->no_requeue);
        if (is_own(plan, b)) cost += COST_OWN_ROLE;
        if (cost > plan->cost) plan->cost = cost;
        if (b->task < plan->oldest) plan->oldest = b->task;
        b->for_share = preemptor_reclaims_share(plan->preemptor) && b->elastic &&
                       b->role != plan->preemptor->request->leaf->role &&
                       !(b->backfilled && plan->preemptor->of_backfill);
        plan->victims++;
    }
}

bool victims_choose(struct pool *pool, struct machine *m, struct plan *plan) {
    plan->cost = plan->victims = 0;
    plan->oldest = UINT64_MAX;
    if (agent_overcommitted(machine_agent(pool, m))) return false; /* Not all that a victim holds would become free. */
    struct trial t = trial_begin(pool, m, plan, false);
    uint32_t terminating = t.gone;
    bool fits = trial_fits(&t) || more_choose(&t, m, false, false) || more_choose(&t, m, true, false);
    if (fits && t.gone > terminating + 1) needless_reprieve(&t, m);
    if (fits || (fits = useful_choose(&t, m)))
        cost_sum(m, plan);
    else
        victims_finish(pool, m, false);
    resources_done(&t.unused);
    return fits;
}

void victims_finish(struct pool *pool, struct machine *m, bool evict) {
    for (uint32_t i = 0; i < preemptible_count(&m->preemptibles); i++) {
        if (!preemptible_at(&m->preemptibles, i)->chosen) continue;
        choice_set(pool, NULL, preemptible_at(&m->preemptibles, i), false);
        if (evict)
            preemptible_evict(pool, preemptible_at(&m->preemptibles, i));
        else
            preemptible_at(&m->preemptibles, i)->for_share = false;
    }
}
