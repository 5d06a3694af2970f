/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/offers/offers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "scheduler/allocator/allocator.h"
#include "scheduler/allocator/offer_round.h"

#define OFFERS_ROUND_MS  1000 /* a round at least this often, for filters that ran out */
#define OFFERS_GAP_MS    5    /* between rounds that events ask for */
#define OFFERS_BATCH     512  /* in one OFFERS event */
#define OFFERS_UNSENT_MS 60000
#define RULES_STEPS      500000 /* for judging agents by offer constraints in one round: some 2 ms */

struct offers {
    const struct leader *lead;
    struct sessions *sessions;
    struct agents *agents;
    uv_timer_t round;
    bool planned;           /* a round */
    bool passing;           /* the pass over the agents is not over (offer_round.h) */
    bool stale;             /* something has changed since it began: another one must follow */
    uint64_t last_round_ms; /* when the last round ended */
    uint64_t round_ms;      /* how long it took */
    uint64_t pass_ms;       /* all rounds of its pass */
    int64_t first_ms;
    struct latency rounds;
    struct offer_book book;
    struct slab_table rules; /* struct offer_rules *, by number of each framework that has a stream */
    struct offer_rules_budget budget;
};

static void offers_round(struct offers *o);

static void offers_on_timer(uv_timer_t *timer);

/* Schedules the next round. Rounds take at most a fifth of the thread, because it also replicates and answers. The
 * rounds of one pass follow each other closely, and the long pause comes after the last. */
static void offers_plan(struct offers *o) {
    if (o->planned || !o->lead->current) return; /* a master that ends is not current */
    uint64_t now = clock_mono_ms();
    uint64_t next = o->last_round_ms + (o->passing ? 1 + o->round_ms : OFFERS_GAP_MS + 4 * o->pass_ms);
    o->planned = true;
    (void)uv_timer_start(&o->round, offers_on_timer, next > now ? next - now : 0, 0);
}

static void offers_on_timer(uv_timer_t *timer) {
    struct offers *o = timer->data;
    o->planned = false;
    if (!o->lead->current) return;
    if (!o->passing) {
        o->stale = false;
        o->pass_ms = 0;
    }
    offers_round(o);
    if (o->passing || o->stale) offers_plan(o);
}

static void on_framework_ready(void *ctx, uint32_t framework) {
    (void)framework;
    offers_wake(ctx);
}

static void on_framework_gone(void *ctx, uint32_t framework) {
    offers_drop_framework(ctx, framework);
}

static void on_agent_ready(void *ctx, uint32_t agent) {
    (void)agent;
    offers_wake(ctx);
}

static void on_agent_away(void *ctx, uint32_t agent) {
    offers_drop_agent(ctx, agent);
}

struct leader_listener offers_listener(struct offers *o) {
    return (struct leader_listener){.ctx = o,
                                    .on_framework_ready = on_framework_ready,
                                    .on_framework_gone = on_framework_gone,
                                    .on_agent_ready = on_agent_ready,
                                    .on_agent_away = on_agent_away};
}

static void rules_drop(struct offers *o, uint64_t framework) {
    struct offer_rules **rules = slab_get(&o->rules, framework);
    if (!rules) return;
    offer_rules_free(*rules);
    slab_drop(&o->rules, framework);
}

static void rules_drop_all(struct offers *o) {
    for (uint64_t framework = 0; slab_next(&o->rules, framework, &framework);)
        rules_drop(o, framework);
}

int offers_new(const struct leader *lead, uv_loop_t *loop, struct sessions *sessions, struct agents *agents,
               struct offers **ret) {
    struct offers *o = calloc(1, sizeof *o);
    if (!o) return ERR_NOMEM;
    o->lead = lead;
    o->sessions = sessions;
    o->agents = agents;
    o->first_ms = -1;
    book_init(&o->book);
    slab_init(&o->rules, sizeof(struct offer_rules *));
    o->budget.bytes = lead->stream_bytes ? (int64_t)lead->stream_bytes / 2 : INT64_MAX;
    CHECK(uv_timer_init(loop, &o->round) == 0);
    o->round.data = o;
    uv_unref((uv_handle_t *)&o->round);
    *ret = o;
    return 0;
}

void offers_close(struct offers *o) {
    uv_close((uv_handle_t *)&o->round, NULL);
}

void offers_free(struct offers *o) {
    if (!o) return;
    book_done(&o->book);
    rules_drop_all(o);
    slab_done(&o->rules);
    free(o);
}

void offers_reset(struct offers *o) {
    book_clear(&o->book);
    rules_drop_all(o);
    o->first_ms = -1;
    o->last_round_ms = 0;
    o->passing = false;
}

void offers_wake(struct offers *o) {
    o->stale = true;
    offers_plan(o);
}

void offers_tick(struct offers *o, uint64_t now_ms) {
    book_tick(&o->book, now_ms);
    if (now_ms >= o->last_round_ms + OFFERS_ROUND_MS) offers_wake(o);
}

/* ---- what frameworks do with them ---- */

struct offer *offers_find(struct offers *o, const char *id, uint32_t framework) {
    char prefix[112];
    leader_master_id(o->lead, prefix, 100);
    size_t n = strlen(prefix);
    memcpy(prefix + n, "-O", 3);
    if (strncmp(id, prefix, n + 2) != 0) return NULL;
    char *end;
    unsigned long long number = strtoull(id + n + 2, &end, 10);
    if (*end || id[n + 2] < '0' || id[n + 2] > '9') return NULL;
    struct offer *offer = book_offer(&o->book, number);
    return offer && offer->framework == framework && !offer->accepting ? offer : NULL;
}

void offers_answered(struct offers *o, uint32_t framework) {
    book_answered(&o->book, framework);
}

void offers_refuse(struct offers *o, uint32_t framework, uint32_t role, uint32_t agent, const struct resources *refused,
                   uint64_t refuse_ms) {
    book_refuse(&o->book, framework, role, agent, refused, refuse_ms, clock_mono_ms());
}

void offers_return(struct offers *o, struct offer *offer, uint64_t refuse_ms) {
    offers_refuse(o, offer->framework, offer->role, offer->agent, &offer->resources, refuse_ms);
    book_end(&o->book, offer);
    offers_wake(o);
}

void offers_accept(struct offers *o, struct offer *offer) {
    CHECK(book_offer(&o->book, offer->number) == offer && !offer->accepting);
    offer->accepting = true;
}

void offers_settle(struct offers *o, uint64_t number, bool launched) {
    struct offer *offer = book_offer(&o->book, number);
    if (!offer) return;
    book_accepted(&o->book, offer, launched, clock_mono_ms());
    offers_return(o, offer, 0);
}

/* ---- roles, constraints and offer filters ---- */

struct offer_rules_budget *offers_rules_budget(struct offers *o) {
    return &o->budget;
}

/* Offers and decline filters name a role by its index. Offers follow a role that moves, and its filters end. An ACCEPT
 * in the log needs no reservation for a role that is gone, because apply refuses its tasks. */
static void roles_follow(struct offers *o, uint32_t framework, const struct offer_rules *before,
                         const struct offer_rules *after) {
    uint32_t moved = 0;
    for (uint32_t role = 0; role < STATE_ROLES_MAX; role++)
        if (offer_rules_role_after(before, role, after) != (int)role) moved |= UINT32_C(1) << role;
    book_revive(&o->book, framework, moved);
    for (size_t i = o->book.count; i-- > 0;) {
        struct offer *offer = o->book.items[i];
        if (offer->framework != framework) continue;
        int role = offer_rules_role_after(before, offer->role, after);
        if (role >= 0) {
            offer->role = (uint32_t)role;
            continue;
        }
        if (!offer->accepting) sessions_rescind(o->sessions, offer);
        book_end(&o->book, offer);
    }
}

void offers_rules_set(struct offers *o, uint32_t framework, struct offer_rules *rules) {
    struct offer_rules **slot = slab_get(&o->rules, framework);
    if (slot)
        roles_follow(o, framework, *slot, rules);
    else
        slot = slab_put(&o->rules, framework);
    offer_rules_free(*slot);
    *slot = rules;
    offers_wake(o);
}

/* ---- what ends them from outside ---- */

void offers_drop_framework(struct offers *o, uint32_t framework) {
    rules_drop(o, framework);
    book_drop_framework(&o->book, framework, clock_mono_ms());
    offers_wake(o);
}

void offers_revive(struct offers *o, uint32_t framework, uint32_t roles) {
    book_revive(&o->book, framework, roles);
    book_answered(&o->book, framework);
    offers_wake(o);
}

void offers_drop_agent(struct offers *o, uint32_t agent) {
    for (size_t i = o->book.count; i-- > 0;) {
        struct offer *offer = o->book.items[i];
        if (offer->agent != agent || offer->accepting) continue;
        sessions_rescind(o->sessions, offer);
        book_end(&o->book, offer);
    }
}

/* ---- reading ---- */

struct offer_book *offers_book(struct offers *o) {
    return &o->book;
}

uint64_t offers_outstanding(const struct offers *o) {
    return o->book.count;
}

const struct latency *offers_rounds(const struct offers *o) {
    return &o->rounds;
}

int64_t offers_first_ms(const struct offers *o) {
    return o->first_ms;
}

void offers_of_agent(const struct offers *o, uint32_t agent, struct resources *ret) {
    bool unsure;
    const struct resources *offered = book_offered(&o->book, agent, &unsure);
    *ret = (struct resources){0};
    if (offered) resources_copy(ret, offered);
}

const struct offer *offers_from(const struct offers *o, uint64_t number) {
    size_t place = book_place(&o->book, number);
    return place < o->book.count ? o->book.items[place] : NULL;
}

/* ---- one round ---- */

/* Sends offers of one framework in as few OFFERS events as their size allows. An offer that fits into no event is taken
 * back and kept from the framework for a while. Else nobody could use it until the end of the term. */
static void batch_send(struct offers *o, struct offer *const *batch, size_t n) {
    int rc = sessions_offers(o->sessions, batch[0]->framework, batch, n);
    if (rc == 0) return;
    if (rc == ERR_BUSY) { /* the framework does not read: others may use them meanwhile */
        for (size_t i = 0; i < n; i++)
            offers_return(o, batch[i], 0);
        return;
    }
    if (n == 1) {
        offers_return(o, batch[0], OFFERS_UNSENT_MS);
        return;
    }
    batch_send(o, batch, n / 2); /* as deep as the logarithm of OFFERS_BATCH */
    batch_send(o, batch + n / 2, n - n / 2);
}

static int offer_order(const void *a, const void *b) {
    const struct offer *x = *(struct offer *const *)a, *y = *(struct offer *const *)b;
    if (x->framework != y->framework) return x->framework > y->framework ? 1 : -1;
    return (x->number > y->number) - (x->number < y->number);
}

/* The offers made in this round, those of a framework together. */
static void round_send(struct offers *o, size_t first) {
    size_t count = o->book.count - first;
    struct offer **made = calloc(count, sizeof *made);
    CHECK(made);
    memcpy(made, o->book.items + first, count * sizeof *made);
    qsort(made, count, sizeof *made, offer_order);
    for (size_t i = 0, n; i < count; i += n) {
        for (n = 1; i + n < count && n < OFFERS_BATCH && made[i + n]->framework == made[i]->framework;)
            n++;
        batch_send(o, made + i, n);
    }
    free(made);
}

static bool round_subscribed(void *ctx, uint32_t framework) {
    return sessions_take_offers(((struct offers *)ctx)->sessions, framework);
}

static bool round_here(void *ctx, uint32_t agent) {
    return agents_offerable(((struct offers *)ctx)->agents, agent);
}

static uint32_t round_tasks_max(void *ctx, uint32_t agent) {
    return agents_tasks_max(((struct offers *)ctx)->agents, agent);
}

static bool round_wanted(void *ctx, uint32_t framework, uint32_t role, const struct agent *agent,
                         const struct resources *free_now) {
    struct offer_rules **rules = slab_get(&((struct offers *)ctx)->rules, framework);
    return !rules || offer_rules_want(*rules, role, agent, free_now);
}

static void round_taken_back(void *ctx, const struct offer *offer) {
    const struct offers *o = ctx;
    if (book_unanswered_since(&o->book, offer->framework) == 0)
        log_event(LOG_WARN, "offers_unanswered", "framework=%" PRIu32 " first=%" PRIu64, offer->framework,
                  offer->number);
    sessions_rescind(o->sessions, offer);
}

static void offers_round(struct offers *o) {
    uint64_t now = clock_mono_ms(), next_number = o->book.next_number;
    const struct offer_view view = {.state = o->lead->state,
                                    .ctx = o,
                                    .subscribed = round_subscribed,
                                    .here = round_here,
                                    .tasks_max = round_tasks_max,
                                    .taken_back = round_taken_back,
                                    .wanted = round_wanted};
    o->budget.steps = RULES_STEPS;
    o->budget.postponed = false;
    uint64_t begun_us = clock_mono_us();
    o->passing = offer_round(&o->book, &view, now);
    latency_add(&o->rounds, clock_mono_us() - begun_us);
    o->stale |= o->budget.postponed;
    size_t first = book_place(&o->book, next_number);
    if (first < o->book.count) {
        if (o->first_ms < 0) {
            o->first_ms = (int64_t)leader_current_for_ms(o->lead);
            log_event(LOG_INFO, "first_offer", "term=%" PRIu64 " ms=%" PRId64, o->lead->term, o->first_ms);
        }
        round_send(o, first);
    }
    o->last_round_ms = clock_mono_ms();
    o->round_ms = o->last_round_ms - now;
    o->pass_ms += o->round_ms;
}
