/* SPDX-License-Identifier: Apache-2.0
 * Evicts borrowers. While anything can be evicted, a pass looks at each waiting wish a few times a second. That
 * is no event, because a right to evict depends on too many things; and short tasks end by themselves meanwhile.
 *
 * A wish with such a right compares a few machines for each of its tasks, evicts on the best, and gets a berth there.
 *
 * Nobody knows how much a framework wants. So it gets room for one task, and four times as much after each launch. The
 * pause before the next eviction doubles whenever it launches nothing. */
#include "scheduler/pool/excess.h"
#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

#define PROBE_WORK      8000
#define REVIEW_MS       1000 /* of a berth */
#define CANDIDATES      16
#define CANDIDATES_BULK 3     /* with more tasks than machines, most of those will have their turn */
#define LOOKS_MAX       64    /* once there is a choice */
#define BERTHS_MAX      20000 /* so this many tasks at most are made room for in one grace period */
#define SETBACKS_MAX    10    /* doublings of a pause */
#define SEARCHED_PER_MS 1     /* a search in vain is followed by a pause in proportion */
#define UNTITLED_MS     1000  /* and by so much more without a guarantee, since each waiting service searches */
#define APPETITE_MAX    7     /* fourfolds */

static uint64_t pause_end_ms(const struct pool *pool, uint32_t setbacks) {
    return pool->now_ms + ((uint64_t)REVIEW_MS << (setbacks < SETBACKS_MAX ? setbacks : SETBACKS_MAX));
}

/* ---- berths ---- */

/* Its victims have gone in vain, which must not happen again and again. */
static void setback(const struct pool *pool, struct wish *wish) {
    if (pool->now_ms >= wish->calm_ms) wish->calm_ms = pause_end_ms(pool, wish->setbacks++);
}

static void berth_review(struct pool *pool, struct timer *timer) {
    struct berth *berth = QUEUE_ENTRY(timer, struct berth, review);
    struct machine *m = berth->machine;
    bool leaving = borrowers_leaving(pool, berth->wish->leaf->role); /* it may wait for its limit */
    struct resources room = {0};
    if (leaving) machine_wake(pool, m);
    for (uint32_t i = 0; !leaving && i < m->borrower_count; i++)
        leaving = m->borrowers[i].leaving;
    if (leaving || (machine_agent(pool, m) && berth_is_ready(pool, berth, &room))) {
        if (!leaving) machine_wake(pool, m);
        timer_set(pool, timer, pool->now_ms + REVIEW_MS, berth_review);
    } else {
        setback(pool, berth->wish);
        berth_release(pool, berth);
    }
    resources_done(&room);
}

static void berth_await(struct pool *pool, struct wish *wish, struct machine *m, const struct resources_need *need) {
    struct berth *berth = berth_make(pool, wish, m, need, 1);
    berth->evicts = true;
    timer_set(pool, &berth->review, pool->now_ms + REVIEW_MS, berth_review);
}

/* Releases the machine's berths of that wish; or, for NULL, those that yield to the plan. */
static void berths_clear(struct pool *pool, struct machine *m, const struct wish *wish) {
    for (struct queue *q = m->berths.next, *next; q != &m->berths; q = next) {
        struct berth *berth = QUEUE_ENTRY(q, struct berth, on_machine);
        next = q->next;
        if (wish ? berth->wish == wish : berth->yields) berth_release(pool, berth);
    }
}

static void bidder_serve(struct pool *pool, struct bidder *bidder, struct machine *m) {
    berths_clear(pool, m, &bidder->wish);
    machines_settle(pool);
    machine_refresh(pool, m);
    if (pool->now_ms >= bidder->wish.calm_ms) bidder->wish.calm_ms = pause_end_ms(pool, bidder->spurned++);
    if (!ledger_owed(&pool->ledger, bidder->node.account, &(struct allowance){0})) return;
    if (bidder_takes(pool, bidder, m, &m->free) != ANSWER_YES) return;
    m->recalled = bidder->recalled = true;
    book_lend(pool, bidder, m, &m->free, false);
    QUEUE_ENTRY(bidder->loans.prev, struct loan, of_bidder)->recalled = true;
    m->recalled = false;
}

/* The guarantees of others were looked at when the berth was made, and it has counted since. */
static bool berth_is_allowed(struct pool *pool, const struct berth *berth, const struct resources *room) {
    const struct demand *demand = demand_of(berth->wish);
    struct account *account = berth->wish->leaf->account;
    struct allowance allowance;
    struct resources taken;
    berth_charge(&pool->ledger, account, berth, -1);
    ledger_allowance(&pool->ledger, account, demand->claim ? ASKING_AGAIN : ASKING_BORROW, &allowance);
    berth_charge(&pool->ledger, account, berth, 1);
    bool allowed =
        resources_need_take(&berth->need, room, &taken) && allowance_passed(&pool->ledger, &allowance, &taken) == 0;
    resources_done(&taken);
    return allowed;
}

/* NO leaves the berth as it is. */
static enum answer demand_serve(struct pool *pool, struct berth *berth, const struct resources *room) {
    struct wish *wish = berth->wish;
    struct demand *demand = demand_of(wish);
    struct machine *m = berth->machine;
    if (demand->batch.gang) return gang_start(pool, demand) ? ANSWER_YES : ANSWER_NO;
    bool allowed = berth_is_allowed(pool, berth, room);
    if (!allowed &&
        borrowers_leaving(pool, wish->leaf->role)) { /* their end on other machines does not wake this one */
        timer_set(pool, &berth->review, pool->now_ms + RECLAIM_PASS_MS, berth_review);
        return ANSWER_NO;
    }
    berth_release(pool, berth);
    enum answer answer = allowed ? demand_suited(pool, demand, m, &(uint64_t){0}) : ANSWER_NO;
    if (answer == ANSWER_YES) {
        wish->setbacks = 0;
        answer = demand_grant(pool, demand, m, room);
    }
    if (answer == ANSWER_LATER) berth_await(pool, wish, m, wish->need);
    if (answer == ANSWER_NO) setback(pool, wish);
    return answer == ANSWER_LATER ? ANSWER_LATER : ANSWER_YES;
}

enum answer reclaim_serve(struct pool *pool, struct machine *m) {
    struct resources room = {0};
    enum answer answer = ANSWER_NO;
    for (struct queue *q = m->berths.next, *next; answer == ANSWER_NO && q != &m->berths; q = next) {
        struct berth *berth = QUEUE_ENTRY(q, struct berth, on_machine);
        struct bidder *bidder = bidder_of(berth->wish->leaf);
        next = q->next;
        if (!berth_is_ready(pool, berth, &room)) continue;
        if (bidder) bidder_serve(pool, bidder, m);
        answer = bidder ? ANSWER_YES : demand_serve(pool, berth, &room);
    }
    resources_done(&room);
    return answer;
}

/* ---- the search for victims ---- */

struct search {
    struct pool *pool;
    struct wish *wish;
    struct warrant warrant;
    struct resources_need need;
    bool sizeless;          /* a framework whose tasks are not known: it needs all that a machine can give, */
    struct allowance slack; /* up to this */
    bool unlimited;         /* the role's limits are seen to in another way */
    bool has_room;          /* the best machine has, without any victim */
    struct machine *best;
    struct plan plan; /* for the best */
    uint64_t rank;
};

/* The right of a service is one against borrowers, so it leaves a poorer framework its offer. */
static bool offers_give_way(const struct search *s, const struct machine *m) {
    if (s->warrant.title || !s->warrant.serves) return true;
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next) {
        const struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        if (!loan->offer.accepting && loan_outbids(loan, demand_of(s->wish))) return false;
    }
    return true;
}

/* If it says yes, victims_settle must follow. */
static enum answer machine_plan(struct search *s, struct machine *m, struct plan *ret, uint64_t *ret_rank) {
    struct pool *pool = s->pool;
    const struct demand *demand = demand_of(s->wish);
    struct resources room = {0};
    *ret = (struct plan){.warrant = &s->warrant,
                         .outlook = {demand, offers_give_way(s, m), BERTHS_UNYIELDING, NULL},
                         .need = &s->need,
                         .tasks = 1,
                         .limited = !s->unlimited};
    *ret_rank = 0;
    pool->work -= WORK_LOOK;
    machine_refresh(pool, m);
    if (!m->takes || !resources_size_within(&s->wish->size, &m->total)) return ANSWER_NO;
    enum answer answer = demand ? demand_suited(pool, demand, m, ret_rank) : ANSWER_YES;
    if (answer != ANSWER_YES) return answer;
    if (!warrant_enters(pool, &s->warrant, m) && !s->has_room) return ANSWER_NO;
    if (s->sizeless) {
        (void)victims_room(pool, m, ret, true, &room);
        resources_keep_for(&room, "*");
        (void)allowance_cap(pool, &s->slack, &room);
        resources_need_done(&s->need);
        for (uint32_t i = 0; i < resources_count(&room); i++) {
            const struct resources_part part = resources_part(&room, i);
            for (uint32_t line = 0; line < pool->ledger.count; line++)
                if (s->slack.milli[line] < UNLIMITED && resources_amount(&part.alone, pool->ledger.names[line]))
                    resources_sum_add(&s->need.amounts, &part.alone);
        }
        resources_done(&room);
    }
    if (resources_empty(&s->need.amounts) || !victims_choose(pool, m, ret)) return ANSWER_NO;
    if (demand) return ANSWER_YES;
    (void)victims_room(pool, m, ret, false, &room);
    answer = bidder_takes(pool, bidder_of(s->wish->leaf), m, &room);
    resources_done(&room);
    if (answer != ANSWER_YES) victims_settle(pool, m, false);
    return answer;
}

static bool is_better(const struct search *s, const struct plan *plan, uint64_t rank) {
    if (!s->best || (plan->victims == 0) != (s->plan.victims == 0)) return !s->best || plan->victims == 0;
    if (rank != s->rank) return rank < s->rank;
    if (plan->harm != s->plan.harm) return plan->harm < s->plan.harm;
    if (plan->victims != s->plan.victims) return (plan->victims < s->plan.victims) != s->sizeless;
    return plan->oldest > s->plan.oldest;
}

static enum answer consider(struct search *s, struct machine *m) {
    struct plan plan;
    uint64_t rank;
    enum answer answer = machine_plan(s, m, &plan, &rank);
    if (answer != ANSWER_YES) return answer;
    victims_settle(s->pool, m, false);
    if (is_better(s, &plan, rank)) s->best = m, s->plan = plan, s->rank = rank;
    return answer;
}

static bool is_harmless(const struct search *s) {
    return s->best && s->plan.victims == 0;
}

/* It begins where tasks are leaving anyway, as they are after a change of leader. */
static enum answer best_find(struct search *s) {
    struct pool *pool = s->pool;
    struct wish *wish = s->wish;
    const struct demand *demand = demand_of(wish);
    if (demand && demand->claim) { /* its room has collected something there */
        enum answer answer = consider(s, demand->claim);
        if (demand->pinned || answer == ANSWER_LATER || is_harmless(s)) return answer;
    }
    for (uint64_t number = 0, looks = 0; looks < LOOKS_MAX && (number = bits_next(&pool->vacated, number));) {
        enum answer answer = pool->work > 0 ? consider(s, machine_get(pool, number)) : ANSWER_LATER;
        if (answer == ANSWER_LATER || is_harmless(s)) return answer;
        if (answer == ANSWER_YES || ++looks > CANDIDATES || pool->work <= 0) (void)bits_drop(&pool->vacated, number);
    }
    unsigned wanted = wish->count > CANDIDATES + pool->contested.count ? CANDIDATES_BULK : CANDIDATES;
    for (unsigned found = 0, looks = 0; wish->searched < pool->contested.count; wish->searched++, looks++) {
        if (s->best && (found >= wanted || looks >= LOOKS_MAX || is_harmless(s))) break;
        if (!s->best && looks > 0 && pool->work <= 0) return ANSWER_LATER;
        uint64_t number = bits_next(&pool->contested, wish->cursor);
        if (!number) number = bits_next(&pool->contested, 0);
        enum answer answer = consider(s, machine_get(pool, number));
        if (answer == ANSWER_LATER) return s->best ? ANSWER_YES : ANSWER_LATER;
        found += answer == ANSWER_YES;
        wish->cursor = number;
    }
    return s->best ? ANSWER_YES : ANSWER_NO;
}

/* Returns whether the wish may evict anybody for one more task. */
static bool search_begin(struct search *s) {
    const struct bidder *b = bidder_of(s->wish->leaf);
    const struct resources_need *need = s->wish->need;
    if (b && !ledger_owed(&s->pool->ledger, b->node.account, &s->slack)) return false;
    s->sizeless = b && !need && (resources_empty(&b->largest) || b->spurned > 1);
    if (s->sizeless) {
        s->warrant = (struct warrant){.wish = s->wish, .title = b->node.account};
        return true;
    }
    const struct resources_need one = b && !need ? (struct resources_need){b->largest, 0} : *need;
    s->warrant = warrant_of(s->pool, s->wish, &one.amounts);
    if (!s->warrant.title && !s->warrant.outranks && !s->warrant.serves) return false;
    resources_need_raise(&s->need, &one);
    return true;
}

/* The borrowers that use up a limit may be on any machines. So a copy looks for its own without regard to that. */
static enum answer place_find(struct search *s) {
    struct demand *demand = demand_of(s->wish);
    struct choice choice = {0};
    s->unlimited = s->warrant.serves && limits_need_victims(s->pool, s->wish);
    if (s->unlimited && !packing_choose(s->pool, demand, NULL, false, &choice)) return ANSWER_LATER;
    s->best = choice.machine;
    s->has_room = s->best != NULL;
    return s->best ? ANSWER_YES : best_find(s);
}

static enum answer one_reclaim(struct pool *pool, struct wish *wish) {
    struct search s = {.pool = pool, .wish = wish};
    if (!search_begin(&s)) return ANSWER_NO;
    enum answer answer = place_find(&s);
    if (answer == ANSWER_NO) wish->calm_ms = pool->now_ms + wish->searched / SEARCHED_PER_MS;
    if (answer == ANSWER_NO && s.warrant.serves && !s.warrant.title) wish->calm_ms += UNTITLED_MS;
    if (answer != ANSWER_LATER) wish->searched = 0;
    if (answer == ANSWER_YES) answer = machine_plan(&s, s.best, &s.plan, &s.rank);
    if (answer == ANSWER_YES) {
        victims_settle(pool, s.best, true);
        if (s.unlimited) limits_relieve(pool, wish);
        berths_clear(pool, s.best, NULL);
        book_rescind_machine(pool, s.best);
        s.best->fill_until_ms = 0;
        berth_await(pool, wish, s.best, &s.need);
        if (s.best->borrower_count > 0) (void)bits_add(&pool->vacated, s.best->number); /* a victim may be larger */
    }
    resources_need_done(&s.need);
    return answer;
}

/* ---- questions that evict nobody ---- */

static bool reclaim_probe(struct pool *pool, struct wish *wish) {
    struct search s = {.pool = pool, .wish = wish, .unlimited = true};
    if (pool->contested.count == 0 || !search_begin(&s)) return false;
    if (best_find(&s) != ANSWER_LATER || s.best) wish->searched = 0;
    resources_need_done(&s.need);
    return s.best != NULL;
}

bool demand_has_place(struct demand *demand) {
    struct pool *pool = demand->pool;
    struct choice choice;
    pool->work = pool->judging = PROBE_WORK;
    if (!wish_is_allowed(pool, &demand->wish, ASKING_INSTEAD)) return false;
    if (!packing_choose(pool, demand, NULL, false, &choice)) return false;
    if (demand->wish.count == 0) demand->seen_unfit = false; /* it does not hear of agents that change */
    return choice.machine || demand->outbid || reclaim_probe(pool, &demand->wish);
}

bool pool_could_make_room(struct pool *pool, uint32_t framework, const struct resources_need *need, uint32_t agent,
                          const struct task *ending) {
    struct machine *m = machine_get(pool, agent);
    if (!m || m->borrower_count == 0) return false;
    const struct demand_terms terms = {.framework = framework, .need = need, .claim = agent, .pinned = true};
    struct demand *demand = demand_new(pool, &terms, NULL, NULL);
    struct resources more = {0}, freed = ending ? task_resources(ending) : (struct resources){0};
    resources_copy(&more, &need->amounts);
    resources_remain(&more, &freed);
    demand->asking = ASKING_INSTEAD;
    const struct warrant warrant = warrant_of(pool, &demand->wish, &more);
    struct plan plan = {.warrant = &warrant,
                        .outlook = {.demand = demand, .with_offers = true, .berths = BERTHS_UNYIELDING},
                        .need = need,
                        .tasks = 1,
                        .ending = ending};
    bool could = warrant_enters(pool, &warrant, m) && victims_choose(pool, m, &plan);
    if (could) victims_settle(pool, m, false);
    resources_done(&more);
    resources_done(&freed);
    demand_free(demand);
    return could;
}

/* ---- passes ---- */

/* Returns for how many tasks it wants berths. What is free, or on offer to it, comes first. */
static uint32_t appetite_of(const struct wish *wish) {
    const struct demand *demand = demand_of(wish);
    if (demand) return demand_parked(demand) || (demand->outbid && queue_empty(&demand->in_seekers)) ? wish->count : 0;
    const struct bidder *bidder = bidder_of(wish->leaf);
    if (!queue_empty(&bidder->loans)) return 0;
    return bidder->spurned ? 1 : UINT32_C(1) << 2 * (bidder->used_up < APPETITE_MAX ? bidder->used_up : APPETITE_MAX);
}

/* A borrower may, and so may what a batch has collected. */
static bool anything_yields(const struct pool *pool) {
    return pool->borrowed.count > 0 || (pool->batch_demands > 0 && pool->contested.count > 0);
}

/* False: it has to go on in the next piece. */
static bool wish_reclaim(struct pool *pool, struct wish *wish) {
    enum answer answer = anything_yields(pool) && pool->now_ms >= wish->calm_ms ? ANSWER_YES : ANSWER_NO;
    while (answer == ANSWER_YES && wish->berthed < appetite_of(wish) && pool->berth_count < BERTHS_MAX)
        answer = pool->work > 0 ? one_reclaim(pool, wish) : ANSWER_LATER;
    if (answer == ANSWER_LATER) return false;
    for (struct queue *q = wish->holds.next; q != &wish->holds; q = q->next)
        backfill_review(pool, QUEUE_ENTRY(q, struct machine, in_holds));
    return true;
}

static bool pass_is_due(const struct pool *pool) {
    return anything_yields(pool) && !queue_empty(&pool->wishing) && pool->now_ms >= pool->pass_ms;
}

bool reclaim_due(const struct pool *pool) {
    return !queue_empty(&pool->wished) || pass_is_due(pool);
}

void reclaim_run(struct pool *pool) {
    if (pass_is_due(pool)) {
        pool->pass_ms = pool->now_ms + RECLAIM_PASS_MS;
        standings_forget(pool);
        for (struct queue *first; (first = pool->wishing.next) != &pool->wishing; queue_push(&pool->wished, first))
            queue_remove(first);
    }
    if (!queue_empty(&pool->wished)) machines_settle(pool);
    for (; !queue_empty(&pool->wished) && pool->work > 0; pool->work -= 2 * WORK_LOOK) {
        struct wish *wish = QUEUE_ENTRY(pool->wished.next, struct wish, in_wishing);
        bool done = wish_reclaim(pool, wish);
        queue_remove(&wish->in_wishing);
        queue_push(done ? &pool->wishing : &pool->wished, &wish->in_wishing);
        if (!done) return;
    }
}
