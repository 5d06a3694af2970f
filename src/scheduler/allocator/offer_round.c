/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/allocator/offer_round.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/allocator/allocator.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/homes.h"

#define LOOK_GAP_MS 1000   /* between two looks for unanswered offers */
#define LOOKS_MAX   100000 /* questions whether a framework could use an offer, in one round; the next one goes on */

struct round {
    struct offer_book *book;
    const struct offer_view *view;
    uint64_t now_ms;
    struct allocator_framework *frameworks; /* by number */
    size_t framework_count;
    struct allocator_agent *agents; /* by number: those of this round that have something free */
    size_t agent_count;
    uint32_t last; /* agent that was looked at */
    bool at_end;   /* and there is none behind it */
};

static uint32_t ended_max(const struct round *r, uint32_t agent) {
    uint32_t tasks_max = r->view->tasks_max(r->view->ctx, agent), tenth = tasks_max / 10 ? tasks_max / 10 : 1;
    return tasks_max && tenth < OFFER_ENDED_MAX ? tenth : OFFER_ENDED_MAX;
}

static bool round_filtered(void *ctx, uint32_t framework, uint32_t role, uint32_t agent,
                           const struct resources *free_now) {
    const struct round *r = ctx;
    const struct agent *record = state_agent(r->view->state, agent);
    if (record && agent_ended_tasks(record, framework) >= ended_max(r, agent)) return true;
    if (book_filtered(r->book, framework, role, agent, free_now, r->now_ms)) return true;
    return record && r->view->wanted && !r->view->wanted(r->view->ctx, framework, role, record, free_now);
}

/* The same, but frameworks that do not answer get nothing. */
static bool round_filtered_answering(void *ctx, uint32_t framework, uint32_t role, uint32_t agent,
                                     const struct resources *free_now) {
    const struct round *r = ctx;
    return !book_answers(r->book, framework) || round_filtered(ctx, framework, role, agent, free_now);
}

static int framework_order(const void *a, const void *b) {
    const struct allocator_framework *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

static int agent_order(const void *a, const void *b) {
    const struct allocator_agent *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

/* Collects the frameworks that take offers, with what they use. */
static void gather_frameworks(struct round *r, size_t connected) {
    const struct state *state = r->view->state;
    r->frameworks = calloc(connected, sizeof *r->frameworks);
    CHECK(r->frameworks);
    for (const struct framework *f = NULL; (f = state_framework_next(state, f ? f->number : 0));) {
        if (f->status != FRAMEWORK_CONNECTED || !r->view->subscribed(r->view->ctx, f->number)) continue;
        CHECK(r->framework_count < connected);
        uint32_t all = f->role_count >= 32 ? UINT32_MAX : (1u << f->role_count) - 1;
        struct allocator_framework *af = &r->frameworks[r->framework_count++];
        *af = (struct allocator_framework){.number = f->number,
                                           .gpus_wanted = framework_can(f, CAP_GPU_RESOURCES),
                                           .roles = all & ~f->suppressed,
                                           .behind = book_unanswered_since(r->book, f->number)};
        resources_sum_add(&af->held, &f->used);
    }
}

/* Computes what is neither used nor offered on an agent. False: nothing, or the sum is not exact. */
static bool agent_free(const struct round *r, const struct agent *agent, struct resources *ret) {
    struct resources free_now = {0};
    bool unsure;
    const struct resources *offered = book_offered(r->book, agent->number, &unsure);
    if (unsure) return false;
    agent_free_resources(agent, &free_now);
    homes_keep_room(r->view->state, agent, &free_now);
    if (offered) resources_remain(&free_now, offered);
    *ret = free_now;
    return !resources_empty(&free_now);
}

/* ---- unanswered offers ---- */

/* Whether another framework could use the resources of the offer, with the free ones of its agent. */
static bool wanted_elsewhere(const struct round *r, const struct offer *offer, bool by_answering, size_t *looks) {
    struct allocator_agent agent = {.number = offer->agent};
    const struct agent *record = state_agent(r->view->state, offer->agent);
    bool wanted = false;
    if (record) (void)agent_free(r, record, &agent.free);
    if (resources_add(&agent.free, &offer->resources) == 0)
        for (size_t i = 0; i < r->framework_count && !wanted; i++, ++*looks) {
            const struct allocator_framework *other = &r->frameworks[i];
            if (other->number == offer->framework || (by_answering && other->behind)) continue;
            wanted = allocator_role(other, &agent, round_filtered, (void *)(uintptr_t)r) >= 0;
        }
    resources_done(&agent.free);
    return wanted;
}

static void take_back(struct round *r, struct offer *offer) {
    CHECK(!offer->accepting); /* its tasks may be in the log: invariant offer_is_used_once */
    const struct allocator_framework key = {.number = offer->framework};
    struct allocator_framework *of = bsearch(&key, r->frameworks, r->framework_count, sizeof key, framework_order);
    r->view->taken_back(r->view->ctx, offer);
    book_unanswered(r->book, offer, r->now_ms);
    if (of) of->behind = r->now_ms;
    book_end(r->book, offer);
}

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static void take_back_unanswered(struct round *r) {
    uint64_t timeout_ms = state_config(r->view->state)->offer_timeout_ms;
    uint64_t lapsed_ms = least(timeout_ms, OFFER_LAPSED_MS), first_ms = least(timeout_ms, OFFER_FIRST_LEAST_MS);
    if (first_ms < timeout_ms / 10) first_ms = timeout_ms / 10;
    struct offer_book *book = r->book;
    if (timeout_ms == 0 || r->now_ms < book->look_ms) return;
    book->look_ms = r->now_ms + LOOK_GAP_MS;
    size_t looks = 0, at = book_place(book, book->look_next);
    while (at < book->count && looks < LOOKS_MAX) {
        struct offer *offer = book->items[at];
        uint64_t age_ms = r->now_ms - offer->made_ms;
        uint64_t may_ms = book_answers(book, offer->framework)            ? timeout_ms
                          : book_unanswered_since(book, offer->framework) ? lapsed_ms
                                                                          : first_ms;
        if (age_ms < least(lapsed_ms, first_ms)) break; /* all later offers are younger still */
        book->look_next = offer->number + 1;
        /* Before the full timeout, an offer is not rescinded for a rival that also leaves offers unanswered. */
        if (!offer->accepting && age_ms >= may_ms && wanted_elsewhere(r, offer, age_ms < timeout_ms, &looks))
            take_back(r, offer);
        else
            at++;
    }
    if (looks < LOOKS_MAX) book->look_next = 0;
}

/* ---- what is free ---- */

/* Adds what each framework is offered already to what it holds. */
static void gather_offered(struct round *r) {
    for (size_t i = 0; i < r->book->count; i++) {
        const struct allocator_framework key = {.number = r->book->items[i]->framework};
        struct allocator_framework *af = bsearch(&key, r->frameworks, r->framework_count, sizeof key, framework_order);
        if (af) resources_sum_add(&af->held, &r->book->items[i]->resources);
    }
}

/* Collects the free resources of the next agents of the pass. */
static void gather_agents(struct round *r) {
    struct offer_book *b = r->book;
    r->agents = calloc(ROUND_AGENTS_MAX, sizeof *r->agents);
    CHECK(r->agents);
    r->last = b->next_agent;
    for (unsigned looks = 0; looks < ROUND_AGENTS_MAX; looks++) {
        const struct agent *a = state_agent_next(r->view->state, r->last);
        r->at_end = !a;
        if (!a) return;
        r->last = a->number;
        if (a->status != AGENT_ACTIVE) continue;
        if (a->number > b->summed_to) resources_sum_add(&b->summed, &a->total);
        if (agent_drains(a)) continue;
        struct allocator_agent *aa = &r->agents[r->agent_count];
        aa->number = a->number;
        if (r->view->here(r->view->ctx, a->number) && agent_free(r, a, &aa->free)) r->agent_count++;
    }
}

/* Returns what all agents have together: the sum of this pass if it is complete, else that of the last one. */
static const struct resources *cluster_total(const struct round *r) {
    struct offer_book *b = r->book;
    if (r->last > b->summed_to) b->summed_to = r->last;
    return r->at_end || resources_empty(&b->total) ? &b->summed : &b->total;
}

/* Notes where the next round continues: behind the agent `last`, or with a new pass. */
static bool pass_on(struct offer_book *b, uint32_t last, bool over) {
    b->next_agent = over ? 0 : last;
    if (!over) return true;
    resources_done(&b->total);
    b->total = b->summed;
    b->summed = (struct resources){0};
    b->summed_to = 0;
    return false;
}

/* Offers the agents, which are those of the round or copies of some. Returns how many of them it reached. */
static size_t lend(struct round *r, const struct allocator_agent *agents, size_t agent_count, allocator_filter filter) {
    struct allocation made[ROUND_OFFERS_MAX];
    size_t count;
    size_t done = allocator_run(agents, agent_count, r->frameworks, r->framework_count, cluster_total(r), filter, r,
                                made, ROUND_OFFERS_MAX, &count);
    for (size_t i = 0; i < count; i++) {
        const struct allocator_agent key = {.number = made[i].agent};
        struct allocator_agent *aa = bsearch(&key, r->agents, r->agent_count, sizeof key, agent_order);
        CHECK(aa && !resources_empty(&aa->free)); /* nobody else got it in this round */
        (void)book_lend(r->book, made[i].framework, made[i].role, made[i].agent, &aa->free, r->now_ms);
        resources_done(&aa->free); /* nothing is left of it in this round */
    }
    return done;
}

/* Offers agents whose last offer ended unanswered, to frameworks that answer. Returns how many agents of the round may
 * then be offered to all: those before the first one that it did not reach. */
static size_t lend_owed(struct round *r) {
    struct allocator_agent *owed = calloc(r->agent_count + 1, sizeof *owed);
    size_t count = 0, done = 0, reach = r->agent_count;
    CHECK(owed);
    for (size_t i = 0; i < r->agent_count; i++)
        if (book_owed(r->book, r->agents[i].number)) owed[count++] = r->agents[i];
    if (count > 0) done = lend(r, owed, count, round_filtered_answering);
    if (done < count)
        for (reach = 0; r->agents[reach].number < owed[done].number;)
            reach++;
    free(owed);
    return reach;
}

/* Offers what is free on the next agents of the pass. False: the pass is over. */
static bool lend_next(struct round *r) {
    gather_offered(r);
    gather_agents(r);
    size_t reach = lend_owed(r), done = lend(r, r->agents, reach, round_filtered);
    bool all = done == r->agent_count;
    CHECK(all || done > 0); /* or the pass would never end */
    bool more = pass_on(r->book, all ? r->last : r->agents[done - 1].number, all && r->at_end);
    for (size_t i = 0; i < r->agent_count; i++)
        resources_done(&r->agents[i].free);
    free(r->agents);
    return more;
}

bool offer_round(struct offer_book *book, const struct offer_view *view, uint64_t now_ms) {
    struct round r = {.book = book, .view = view, .now_ms = now_ms};
    CHECK(view->subscribed && view->here && view->tasks_max && view->taken_back);
    struct state_counts counts;
    state_counts(view->state, &counts);
    if (counts.agents_active == 0 || counts.frameworks_connected == 0) return false;
    gather_frameworks(&r, counts.frameworks_connected);
    take_back_unanswered(&r);
    bool more = book->count < OFFERS_MAX && lend_next(&r);
    for (size_t i = 0; i < r.framework_count; i++)
        resources_done(&r.frameworks[i].held);
    free(r.frameworks);
    return more;
}
