/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/preemption.h"

#include "scheduler/pool/limit_victims.h"
#include "scheduler/pool/private.h"
#include "scheduler/pool/victims.h"
#include "wire/resources_reserved.h"

#define PROBE_WORK       8000
#define REVIEW_MS        1000 /* A nomination is reviewed so often. */
#define CANDIDATES       16
#define CANDIDATES_BULK  3     /* With more tasks than machines, most machines will be used anyway. */
#define VISITS_MAX       64    /* A search that has a choice ends after so many machines. */
#define NOMINATIONS_MAX  20000 /* So in one grace period, victims are evicted for at most so many tasks. */
#define BACKOFFS_MAX     10    /* A backoff doubles at most so often. */
#define SEARCHED_PER_MS  1     /* A search that finds nothing is followed by 1 ms of backoff for so many machines. */
#define NO_GUARANTEE_MS  1000  /* It is so much longer without a guarantee, since every pending service searches. */
#define GROWTH_STEPS_MAX 7     /* The number of tasks for a framework grows fourfold at most so often. */

static uint64_t backoff_end_ms(const struct pool *pool, uint32_t backoffs) {
    return pool->now_ms + ((uint64_t)REVIEW_MS << (backoffs < BACKOFFS_MAX ? backoffs : BACKOFFS_MAX));
}

/* ---- nominations ---- */

/* Its victims were evicted in vain, which must not happen again and again. */
static void back_off(const struct pool *pool, struct pending_request *request) {
    if (pool->now_ms >= request->preemption.backoff_until_ms)
        request->preemption.backoff_until_ms = backoff_end_ms(pool, request->preemption.backoffs++);
}

static void nomination_review(struct pool *pool, struct timer *timer) {
    struct nomination *nomination = QUEUE_ENTRY(timer, struct nomination, review);
    struct machine *m = nomination->machine;
    /* It may be waiting for its limit. */
    bool terminating = preemptibles_terminating(pool, nomination->request->leaf->role);
    struct resources available = {0};
    if (terminating) machine_wake(pool, m);
    for (uint32_t i = 0; !terminating && i < preemptible_count(&m->preemptibles); i++)
        terminating = preemptible_at(&m->preemptibles, i)->terminating;
    if (terminating || (machine_agent(pool, m) && nomination_is_ready(pool, nomination, &available))) {
        if (!terminating) machine_wake(pool, m);
        timer_set(pool, timer, pool->now_ms + REVIEW_MS, nomination_review);
    } else {
        back_off(pool, nomination->request);
        nomination_release(pool, nomination);
    }
    resources_done(&available);
}

static void nominate(struct pool *pool, struct pending_request *request, struct machine *m,
                     const struct resources_need *need, bool by_share) {
    struct nomination *nomination = nomination_new(pool, request, m, need, 1);
    nomination->evicts = true;
    nomination->by_share = by_share;
    timer_set(pool, &nomination->review, pool->now_ms + REVIEW_MS, nomination_review);
}

/* Releases the machine's nominations of that request; or, for NULL, those that yield to the preemptor. */
static void nominations_clear(struct pool *pool, struct machine *m, const struct pending_request *request) {
    for (struct nomination *nomination = nomination_on_machine(&m->nominations, NULL), *next; nomination;
         nomination = next) {
        next = nomination_on_machine(&m->nominations, nomination);
        if (request ? nomination->request == request : nomination->yields) nomination_release(pool, nomination);
    }
}

static void client_serve(struct pool *pool, struct client *client, struct machine *m, bool by_share) {
    nominations_clear(pool, m, &client->request);
    machines_refresh(pool);
    machine_refresh(pool, m);
    if (pool->now_ms >= client->request.preemption.backoff_until_ms)
        client->request.preemption.backoff_until_ms = backoff_end_ms(pool, client->preemption.offers_unused++);
    if (!by_share && !ledger_unmet_guarantee(&pool->ledger, client->node.account, &(struct headroom){0})) return;
    if (client_takes(pool, client, m, &m->free, ALL_RESOURCES) != ANSWER_YES) return;
    client->preemption.offer_outstanding = true;
    offer_make(pool, client, m, &m->free, (struct serve_mode){.cause = OFFER_AFTER_PREEMPTION});
}

/* Only limits count here. The guarantees of others were checked when the nomination was made, and it has been in the
 * ledger since. */
static bool nomination_is_allowed(struct pool *pool, const struct nomination *nomination,
                                  const struct resources *available, enum headroom_mode headroom_mode) {
    struct account *account = nomination->request->leaf->account;
    struct headroom headroom;
    struct resources taken;
    nomination_charge(&pool->ledger, account, nomination, -1);
    ledger_headroom(&pool->ledger, account, headroom_mode, &headroom);
    nomination_charge(&pool->ledger, account, nomination, 1);
    bool allowed = resources_need_take(&nomination->need, available, &taken) &&
                   headroom_exceeded(&pool->ledger, &headroom, &taken) == 0;
    resources_done(&taken);
    return allowed;
}

/* ANSWER_NO leaves the nomination as it is. */
static enum answer demand_serve(struct pool *pool, struct nomination *nomination, const struct resources *available) {
    struct pending_request *request = nomination->request;
    struct demand *demand = demand_of(request);
    struct machine *m = nomination->machine;
    if (demand->batch.gang) return gang_start(pool, demand) ? ANSWER_YES : ANSWER_NO;
    const bool by_share = nomination->by_share;
    const bool allowed =
        nomination_is_allowed(pool, nomination, available, demand->preferred ? HEADROOM_RESTART : HEADROOM_PREEMPTIBLE);
    /* The victims of a fair share may hold the limit of a common parent role. */
    if (!allowed && (preemptibles_terminating(pool, request->leaf->role) ||
                     (by_share && nomination_is_allowed(pool, nomination, available, HEADROOM_AFTER_TERMINATING)))) {
        /* Their end on other machines does not wake this one. */
        timer_set(pool, &nomination->review, pool->now_ms + PREEMPTION_PASS_MS, nomination_review);
        return ANSWER_NO;
    }
    nomination_release(pool, nomination);
    enum answer answer = allowed ? demand_rank(pool, demand, m, &(uint64_t){0}) : ANSWER_NO;
    if (answer == ANSWER_YES) {
        request->preemption.backoffs = 0;
        if (by_share) elastic_launched(pool, request);
        answer = demand_grant(pool, demand, m, available);
    }
    if (answer == ANSWER_LATER) nominate(pool, request, m, request->need, by_share);
    if (answer == ANSWER_NO) back_off(pool, request);
    return answer == ANSWER_LATER ? ANSWER_LATER : ANSWER_YES;
}

enum answer preemption_serve(struct pool *pool, struct machine *m) {
    struct resources available = {0};
    enum answer answer = ANSWER_NO;
    for (struct nomination *nomination = nomination_on_machine(&m->nominations, NULL), *next;
         answer == ANSWER_NO && nomination; nomination = next) {
        struct client *client = client_of(nomination->request->leaf);
        next = nomination_on_machine(&m->nominations, nomination);
        if (!nomination_is_ready(pool, nomination, &available)) continue;
        if (client) client_serve(pool, client, m, nomination->by_share);
        answer = client ? ANSWER_YES : demand_serve(pool, nomination, &available);
    }
    resources_done(&available);
    return answer;
}

/* ---- the search for victims ---- */

struct search {
    struct pool *pool;
    struct pending_request *request;
    struct preemptor preemptor;
    struct resources_need need;
    bool size_unknown;     /* The size of this framework's tasks is unknown, so it needs all that a machine can give. */
    struct headroom slack; /* But it needs no more than this. */
    bool unlimited;        /* The plan ignores the role's limits, because limits_preempt sees to them. */
    bool fits_already;     /* The copy fits on the best machine without any victim. */
    struct machine *best;
    struct plan plan; /* for the best machine */
    uint64_t rank;
};

/* Without a guarantee, a service or a fair share has a right only against preemptible tasks. So a framework with a
 * lower share keeps its offer. */
static bool offers_may_be_rescinded(const struct search *s, const struct machine *m) {
    if (s->preemptor.guarantee || !demand_of(s->request) || !(s->preemptor.as_service || s->preemptor.by_share))
        return true;
    for (const struct allocation *allocation = NULL; (allocation = allocation_on_machine(&m->allocations, allocation));)
        if (!allocation->offer.accepting && offer_outranks(allocation, demand_of(s->request))) return false;
    return true;
}

/* If it says yes, victims_finish must follow. */
static enum answer machine_plan(struct search *s, struct machine *m, struct plan *ret, uint64_t *ret_rank) {
    struct pool *pool = s->pool;
    const struct demand *demand = demand_of(s->request);
    struct resources available = {0};
    *ret = (struct plan){.preemptor = &s->preemptor,
                         .deductions = {demand, offers_may_be_rescinded(s, m), NOMINATIONS_UNYIELDING, NULL},
                         .need = &s->need,
                         .tasks = 1,
                         .limited = !s->unlimited};
    *ret_rank = 0;
    pool->work -= WORK_VISIT;
    machine_refresh(pool, m);
    if (!machine_is_schedulable(m) || !resources_size_within(&s->request->size, &m->total)) return ANSWER_NO;
    enum answer answer = demand ? demand_rank(pool, demand, m, ret_rank) : ANSWER_YES;
    if (answer != ANSWER_YES) return answer;
    if (!preemptor_may_use(pool, &s->preemptor, m) && !s->fits_already) return ANSWER_NO;
    if (s->size_unknown) {
        (void)victims_available(pool, m, ret, true, &available);
        resources_keep_for(&available, "*");
        (void)headroom_cap(pool, &s->slack, &available);
        resources_need_done(&s->need);
        for (uint32_t i = 0; i < resources_count(&available); i++) {
            const struct resources_part part = resources_part(&available, i);
            for (uint32_t line = 0; line < pool->ledger.count; line++)
                if (s->slack.milli[line] < UNLIMITED && resources_amount(&part.alone, pool->ledger.names[line]))
                    resources_sum_add(&s->need.amounts, &part.alone);
        }
        resources_done(&available);
    }
    if (resources_empty(&s->need.amounts) || !victims_choose(pool, m, ret)) return ANSWER_NO;
    if (demand) return ANSWER_YES;
    (void)victims_available(pool, m, ret, false, &available);
    answer = client_takes(pool, client_of(s->request->leaf), m, &available, ALL_RESOURCES);
    resources_done(&available);
    if (answer != ANSWER_YES) victims_finish(pool, m, false);
    return answer;
}

static bool is_better(const struct search *s, const struct plan *plan, uint64_t rank) {
    if (!s->best || (plan->victims == 0) != (s->plan.victims == 0)) return !s->best || plan->victims == 0;
    if (rank != s->rank) return rank < s->rank;
    if (plan->cost != s->plan.cost) return plan->cost < s->plan.cost;
    if (plan->victims != s->plan.victims) return (plan->victims < s->plan.victims) != s->size_unknown;
    return plan->oldest > s->plan.oldest;
}

static enum answer consider(struct search *s, struct machine *m) {
    struct plan plan;
    uint64_t rank;
    enum answer answer = machine_plan(s, m, &plan, &rank);
    if (answer != ANSWER_YES) return answer;
    victims_finish(s->pool, m, false);
    if (is_better(s, &plan, rank)) s->best = m, s->plan = plan, s->rank = rank;
    return answer;
}

static bool needs_no_victims(const struct search *s) {
    return s->best && s->plan.victims == 0;
}

/* It begins where tasks are terminating anyway, as they are after a change of leader. */
static enum answer best_find(struct search *s) {
    struct pool *pool = s->pool;
    struct pending_request *request = s->request;
    const struct demand *demand = demand_of(request);
    if (demand && demand->preferred) { /* Its slot reservation has accumulated something there. */
        enum answer answer = consider(s, demand->preferred);
        if (demand->pinned || answer == ANSWER_LATER || needs_no_victims(s)) return answer;
    }
    for (uint64_t number = 0, visits = 0;
         visits < VISITS_MAX && (number = bits_next(&pool->preemption.hinted_agents, number));) {
        enum answer answer = pool->work > 0 ? consider(s, machine_get(pool, number)) : ANSWER_LATER;
        if (answer == ANSWER_LATER || needs_no_victims(s)) return answer;
        if (answer == ANSWER_YES || ++visits > CANDIDATES || pool->work <= 0)
            (void)bits_drop(&pool->preemption.hinted_agents, number);
    }
    unsigned wanted =
        request->count > CANDIDATES + pool->preemption.candidate_agents.count ? CANDIDATES_BULK : CANDIDATES;
    for (unsigned found = 0, visits = 0; request->preemption.searched < pool->preemption.candidate_agents.count;
         request->preemption.searched++, visits++) {
        if (s->best && (found >= wanted || visits >= VISITS_MAX || needs_no_victims(s))) break;
        if (!s->best && visits > 0 && pool->work <= 0) return ANSWER_LATER;
        uint64_t number = bits_next(&pool->preemption.candidate_agents, request->preemption.search_cursor);
        if (!number) number = bits_next(&pool->preemption.candidate_agents, 0);
        enum answer answer = consider(s, machine_get(pool, number));
        if (answer == ANSWER_LATER) return s->best ? ANSWER_YES : ANSWER_LATER;
        found += answer == ANSWER_YES;
        request->preemption.search_cursor = number;
    }
    return s->best ? ANSWER_YES : ANSWER_NO;
}

/* Returns whether the request may evict anybody for one more task. */
static bool search_begin(struct search *s) {
    const struct client *b = client_of(s->request->leaf);
    const struct resources_need *need = s->request->need;
    const bool is_owed = !b || ledger_unmet_guarantee(&s->pool->ledger, b->node.account, &s->slack);
    /* For a fair share, nothing is evicted on a guess at the size of a framework's tasks. */
    if (!is_owed && !need && resources_empty(&b->largest)) return false;
    s->size_unknown = b && is_owed && !need && (resources_empty(&b->largest) || b->preemption.offers_unused > 1);
    if (s->size_unknown) {
        s->preemptor = (struct preemptor){.request = s->request, .guarantee = b->node.account};
        return true;
    }
    const struct resources_need one = b && !need ? (struct resources_need){b->largest, 0} : *need;
    s->preemptor = preemptor_of(s->pool, s->request, &one.amounts);
    if (!is_owed) s->preemptor.guarantee = NULL;
    if (!s->preemptor.guarantee && !s->preemptor.by_priority && !s->preemptor.as_service && !s->preemptor.by_share)
        return false;
    resources_need_raise(&s->need, &one);
    return true;
}

/* The tasks that use up a limit may be on any machines. So a copy chooses its own machine without regard to the
 * limit. */
static enum answer place_find(struct search *s) {
    struct demand *demand = demand_of(s->request);
    struct choice choice = {0};
    s->unlimited = s->preemptor.as_service && limits_need_victims(s->pool, s->request);
    if (s->unlimited && !packing_choose(s->pool, demand, (struct packing_terms){0}, &choice)) return ANSWER_LATER;
    s->best = choice.machine;
    s->fits_already = s->best != NULL;
    return s->best ? ANSWER_YES : best_find(s);
}

static enum answer preempt_for_one(struct pool *pool, struct pending_request *request) {
    struct search s = {.pool = pool, .request = request};
    if (!search_begin(&s)) return ANSWER_NO;
    enum answer answer = place_find(&s);
    if (answer == ANSWER_NO)
        request->preemption.backoff_until_ms = pool->now_ms + request->preemption.searched / SEARCHED_PER_MS;
    if (answer == ANSWER_NO && s.preemptor.as_service && !s.preemptor.guarantee)
        request->preemption.backoff_until_ms += NO_GUARANTEE_MS;
    if (answer != ANSWER_LATER) request->preemption.searched = 0;
    if (answer == ANSWER_YES) answer = machine_plan(&s, s.best, &s.plan, &s.rank);
    if (answer != ANSWER_LATER && s.preemptor.by_share) elastic_search_ended(pool, request, answer == ANSWER_YES);
    if (answer == ANSWER_YES) {
        victims_finish(pool, s.best, true);
        if (s.unlimited) limits_preempt(pool, request, &request->preemption.search_cursor);
        nominations_clear(pool, s.best, NULL);
        machine_rescind_offers(pool, s.best);
        backfill_close(&s.best->backfill);
        nominate(pool, request, s.best, &s.need, preemptor_reclaims_share(&s.preemptor));
        /* A victim may free more than is needed. */
        if (preemptible_count(&s.best->preemptibles) > 0)
            (void)bits_add(&pool->preemption.hinted_agents, s.best->number);
    }
    resources_need_done(&s.need);
    return answer;
}

/* ---- questions that evict nobody ---- */

static bool preemption_probe(struct pool *pool, struct pending_request *request) {
    struct search s = {.pool = pool, .request = request, .unlimited = true};
    if (pool->preemption.candidate_agents.count == 0 || !search_begin(&s)) return false;
    if (best_find(&s) != ANSWER_LATER || s.best) request->preemption.searched = 0;
    resources_need_done(&s.need);
    return s.best != NULL;
}

bool demand_could_schedule(struct demand *demand) {
    struct pool *pool = demand->pool;
    struct choice choice;
    pool->work = pool->constraint_work = PROBE_WORK;
    if (!quota_allows_request(pool, &demand->request, HEADROOM_REPLACEMENT)) return false;
    if (!packing_choose(pool, demand, (struct packing_terms){0}, &choice)) return false;
    /* It is not pending, so it hears of no machine that changes. */
    if (demand->request.count == 0) packing_restart(&demand->packing);
    return choice.machine || packing_blocked_by_offer(&demand->packing) || preemption_probe(pool, &demand->request);
}

bool pool_could_preempt(struct pool *pool, uint32_t framework, const struct resources_need *need, uint32_t agent,
                        const struct task *ending) {
    struct machine *m = machine_get(pool, agent);
    if (!m || preemptible_count(&m->preemptibles) == 0) return false;
    const struct demand_terms terms = {.framework = framework, .need = need, .preferred = agent, .pinned = true};
    struct demand *demand = demand_new(pool, &terms, NULL, NULL);
    struct resources more = {0}, freed = ending ? task_resources(ending) : (struct resources){0};
    resources_copy(&more, &need->amounts);
    resources_remain(&more, &freed);
    demand->headroom_mode = HEADROOM_REPLACEMENT;
    const struct preemptor preemptor = preemptor_of(pool, &demand->request, &more);
    struct plan plan = {.preemptor = &preemptor,
                        .deductions = {.demand = demand, .with_offers = true, .nominations = NOMINATIONS_UNYIELDING},
                        .need = need,
                        .tasks = 1,
                        .ending = ending};
    bool could = preemptor_may_use(pool, &preemptor, m) && victims_choose(pool, m, &plan);
    if (could) victims_finish(pool, m, false);
    resources_done(&more);
    resources_done(&freed);
    demand_free(demand);
    return could;
}

/* ---- passes ---- */

/* Returns for how many tasks the request wants nominations. It first has to try what is free, or on offer to it. */
static uint32_t nominations_wanted(const struct pending_request *request) {
    const struct demand *demand = demand_of(request);
    if (demand)
        return demand_found_no_machine(demand) ||
                       (packing_blocked_by_offer(&demand->packing) && !demand_is_searching(demand))
                   ? request->count
                   : 0;
    const struct client *client = client_of(request->leaf);
    if (client_has_offers(&client->offers)) return 0;
    return client->preemption.offers_unused
               ? 1
               : UINT32_C(1) << 2 * (client->preemption.offers_used < GROWTH_STEPS_MAX ? client->preemption.offers_used
                                                                                       : GROWTH_STEPS_MAX);
}

/* A preemptible task may yield, and so may what a batch has accumulated. */
static bool anything_yields(const struct pool *pool) {
    return preemptible_agents(&pool->preemptibles)->count > 0 ||
           (pending_batch_demands(&pool->demands) > 0 && pool->preemption.candidate_agents.count > 0);
}

/* Returns false if it has to go on in the next cycle. */
static bool request_preempt(struct pool *pool, struct pending_request *request) {
    enum answer answer =
        anything_yields(pool) && pool->now_ms >= request->preemption.backoff_until_ms ? ANSWER_YES : ANSWER_NO;
    while (answer == ANSWER_YES && request_nominated_tasks(&request->nominations) < nominations_wanted(request) &&
           nominations_count(&pool->nominations) < NOMINATIONS_MAX)
        answer = pool->work > 0 ? preempt_for_one(pool, request) : ANSWER_LATER;
    if (answer == ANSWER_LATER) return false;
    for (struct machine *m = NULL; (m = reserved_machine_next(request, m));)
        backfill_review(pool, m);
    return true;
}

static bool pass_is_due(const struct pool *pool) {
    return anything_yields(pool) && !queue_empty(&pool->preemption.next_pass) &&
           pool->now_ms >= pool->preemption.next_pass_ms;
}

bool preemption_due(const struct pool *pool) {
    return !queue_empty(&pool->preemption.this_pass) || pass_is_due(pool);
}

void preemption_run(struct pool *pool) {
    if (pass_is_due(pool)) {
        pool->preemption.next_pass_ms = pool->now_ms + PREEMPTION_PASS_MS;
        fair_shares_forget(pool);
        for (struct queue *first; (first = pool->preemption.next_pass.next) != &pool->preemption.next_pass;
             queue_push(&pool->preemption.this_pass, first))
            queue_remove(first);
    }
    if (!queue_empty(&pool->preemption.this_pass)) machines_refresh(pool);
    for (; !queue_empty(&pool->preemption.this_pass) && pool->work > 0; pool->work -= 2 * WORK_VISIT) {
        struct pending_request *request =
            QUEUE_ENTRY(pool->preemption.this_pass.next, struct pending_request, preemption.in_pass);
        bool done = request_preempt(pool, request);
        queue_remove(&request->preemption.in_pass);
        queue_push(done ? &pool->preemption.next_pass : &pool->preemption.this_pass, &request->preemption.in_pass);
        if (!done) return;
    }
}
