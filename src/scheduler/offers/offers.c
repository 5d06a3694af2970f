/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/offers/offers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bits.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/slab.h"
#include "scheduler/node/turn.h"
#include "scheduler/offers/queueing.h"
#include "scheduler/offers/rest.h"
#include "scheduler/state/quota.h"

#define GAP_MS           2   /* between two pieces of work, so that an event carries several offers */
#define BUSY_PAUSE       2   /* times the last piece: the pool takes a third of the thread at most */
#define OFFERS_BATCH     512 /* in one OFFERS event */
#define OFFERS_UNSENT_MS 60000
#define RULES_STEPS      500000 /* for judging agents by offer constraints in one piece: some 2 ms */
#define AUDIT_MS         1000
#define AUDIT_AGENTS     50 /* each time */

struct offers {
    const struct leader *lead;
    struct sessions *sessions;
    struct agents *agents;
    struct pool *pool;
    struct queueing queueing;
    uv_timer_t timer;
    bool planned, closed, yielded;
    uint64_t quota_changes; /* of the state, at the last piece */
    uint64_t next_ms;       /* the next piece does not begin earlier */
    uint64_t audit_ms;
    int64_t first_ms;
    struct latency rounds;
    struct bits behind;      /* frameworks whose stream did not take their offers */
    struct slab_table rules; /* struct offer_rules *, by number of each framework that has a stream */
    struct offer_rules_budget budget;
};

struct pool *offers_pool(struct offers *o) {
    pool_time(o->pool, leader_awake_ms(o->lead, clock_mono_ms()));
    return o->pool;
}

struct batch_queue *offers_queue(const struct offers *o) {
    return o->queueing.queue;
}

/* ---- what the pool asks ---- */

static uint32_t view_places(void *ctx, uint32_t agent) {
    const struct offers *o = ctx;
    if (!o->lead->current || !agents_offerable(o->agents, agent)) return 0;
    uint32_t tasks_max = agents_tasks_max(o->agents, agent);
    return tasks_max ? tasks_max : UINT32_MAX;
}

static enum answer view_wanted(void *ctx, uint32_t framework, uint32_t role, const struct agent *agent,
                               const struct resources *free_now) {
    struct offers *o = ctx;
    struct offer_rules **rules = slab_get(&o->rules, framework);
    o->budget.postponed = false;
    if (!rules || offer_rules_want(*rules, role, agent, free_now)) return ANSWER_YES;
    return o->budget.postponed ? ANSWER_LATER : ANSWER_NO;
}

static void view_rescinded(void *ctx, const struct offer *offer, bool unanswered) {
    const struct offers *o = ctx;
    struct pool_client client;
    if (unanswered && pool_client_read(o->pool, offer->framework, offer->role, &client) &&
        client.state != CLIENT_UNRESPONSIVE)
        log_event(LOG_WARN, "offers_unanswered", "framework=%" PRIu32 " first=%" PRIu64, offer->framework,
                  offer->number);
    sessions_rescind(o->sessions, offer);
}

/* ---- sending ---- */

/* Sends offers of one framework in as few OFFERS events as their size allows. An offer that fits into no event is taken
 * back and kept from the framework for a while. Else nobody could use it until the end of the term. */
static void batch_send(struct offers *o, struct offer *const *batch, size_t n) {
    uint32_t framework = batch[0]->framework;
    int rc = sessions_offers(o->sessions, framework, batch, n);
    if (rc == 0) return;
    if (rc == ERR_BUSY) { /* the framework does not read: others may use them meanwhile */
        for (size_t i = 0; i < n; i++)
            pool_return(o->pool, batch[i]);
        pool_stream_ready(o->pool, framework, false);
        (void)bits_add(&o->behind, framework);
    } else if (n == 1) {
        pool_refuse_rest(o->pool, batch[0], &batch[0]->resources, OFFERS_UNSENT_MS);
        pool_return(o->pool, batch[0]);
    } else {
        batch_send(o, batch, n / 2); /* as deep as the logarithm of OFFERS_BATCH */
        batch_send(o, batch + n / 2, n - n / 2);
    }
}

static int offer_order(const void *a, const void *b) {
    const struct offer *x = *(struct offer *const *)a, *y = *(struct offer *const *)b;
    if (x->framework != y->framework) return x->framework > y->framework ? 1 : -1;
    return (x->number > y->number) - (x->number < y->number);
}

/* Sends the offers from this number on, those of a framework together. Returns whether there were any. */
static bool offers_send(struct offers *o, uint64_t first) {
    size_t count = 0;
    if (first == pool_next_offer(o->pool)) return false;
    struct offer **made = calloc(pool_next_offer(o->pool) - first, sizeof(struct offer *));
    CHECK(made);
    for (struct offer *offer; (offer = pool_offer_from(o->pool, first)); first = offer->number + 1)
        if (!offer->accepting) made[count++] = offer;
    if (count > 0 && o->first_ms < 0) {
        o->first_ms = (int64_t)leader_current_for_ms(o->lead);
        log_event(LOG_INFO, "first_offer", "term=%" PRIu64 " ms=%" PRId64, o->lead->term, o->first_ms);
    }
    qsort(made, count, sizeof(struct offer *), offer_order);
    for (size_t i = 0, n; i < count; i += n) {
        for (n = 1; i + n < count && n < OFFERS_BATCH && made[i + n]->framework == made[i]->framework;)
            n++;
        batch_send(o, made + i, n);
    }
    free(made);
    return count > 0;
}

/* ---- pieces of work ---- */

static bool is_busy(const struct offers *o) {
    return pool_busy(o->pool) || queueing_busy(&o->queueing);
}

/* Batches gain nothing by a gap. But a timer of 0 that its own callback starts would run before the loop polls. */
static uint64_t gap_ms(const struct offers *o, bool offered, bool placed) {
    if (offered || batch_queue_count(o->queueing.queue) == 0) return GAP_MS;
    return !is_busy(o) ? 0 : placed ? 1 : GAP_MS;
}

/* A change of quota and the pool's new ledger each take time for every role, so they do not share a turn. */
static bool yields(struct offers *o) {
    uint64_t changes = state_quota_changes(o->lead->state);
    o->yielded = !o->yielded && changes != o->quota_changes;
    o->quota_changes = changes;
    return o->yielded;
}

static void on_timer(uv_timer_t *timer) {
    struct offers *o = timer->data;
    if (turn_yields(timer, on_timer)) return;
    if (yields(o)) {
        (void)uv_timer_start(timer, on_timer, 1, 0);
        return;
    }
    uint64_t begun_us = clock_mono_us(), first = pool_next_offer(o->pool);
    o->planned = false;
    o->budget.steps = RULES_STEPS;
    (void)offers_pool(o);
    bool placed = queueing_run(&o->queueing);
    if (o->lead->current) latency_add(&o->rounds, clock_mono_us() - begun_us);
    uint64_t pause_ms = gap_ms(o, offers_send(o, first), placed);
    pause_ms += rest_ms(begun_us, BUSY_PAUSE);
    o->next_ms = clock_mono_ms() + pause_ms;
    offers_wake(o);
}

void offers_wake(struct offers *o) {
    if (o->planned || o->closed || !is_busy(o)) return;
    uint64_t now_ms = clock_mono_ms();
    o->planned = true;
    (void)uv_timer_start(&o->timer, on_timer, o->next_ms > now_ms ? o->next_ms - now_ms : 0, 0);
}

static void on_framework_ready(void *ctx, uint32_t framework) {
    struct offers *o = ctx;
    if (!bits_drop(&o->behind, framework)) return;
    pool_stream_ready(offers_pool(o), framework, true);
    offers_wake(o);
}

static void audit(struct offers *o) {
    uint64_t first = pool_next_offer(o->pool);
    for (uint64_t framework = 0; (framework = bits_next(&o->behind, framework));)
        if (sessions_take_offers(o->sessions, (uint32_t)framework)) on_framework_ready(o, (uint32_t)framework);
    o->budget.steps = RULES_STEPS;
    pool_audit(o->pool, AUDIT_AGENTS);
    batch_queue_flush(o->queueing.queue);
    batch_queue_audit(o->queueing.queue);
    (void)offers_send(o, first);
}

void offers_tick(struct offers *o, uint64_t now_ms) {
    pool_time(o->pool, leader_awake_ms(o->lead, now_ms));
    queueing_tick(&o->queueing);
    if (o->lead->current && now_ms >= o->audit_ms) {
        o->audit_ms = now_ms + AUDIT_MS;
        audit(o);
    }
    offers_wake(o);
}

/* ---- life ---- */

static void on_framework_gone(void *ctx, uint32_t framework) {
    offers_drop_framework(ctx, framework);
}

static void on_agent_changed(void *ctx, uint32_t agent) {
    pool_agent_changed(offers_pool(ctx), agent);
    offers_wake(ctx);
}

static void on_agent_measured(void *ctx, uint32_t agent) {
    struct offers *o = ctx;
    pool_agent_measured(o->pool, agent, agents_use(o->agents, agent));
}

struct leader_listener offers_listener(struct offers *o) {
    return (struct leader_listener){.ctx = o,
                                    .on_framework_ready = on_framework_ready,
                                    .on_framework_gone = on_framework_gone,
                                    .on_agent_ready = on_agent_changed,
                                    .on_agent_away = on_agent_changed,
                                    .on_agent_measured = on_agent_measured};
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

int offers_new(struct leader *lead, uv_loop_t *loop, struct sessions *sessions, struct agents *agents,
               struct offers **ret) {
    struct offers *o = calloc(1, sizeof *o);
    if (!o) return ERR_NOMEM;
    o->lead = lead;
    o->sessions = sessions;
    o->agents = agents;
    o->first_ms = -1;
    o->pool = pool_new(&(struct pool_view){
        .state = lead->state, .ctx = o, .max_tasks = view_places, .wanted = view_wanted, .rescinded = view_rescinded});
    queueing_init(&o->queueing, lead, agents, o->pool);
    slab_init(&o->rules, sizeof(struct offer_rules *));
    o->budget.bytes = lead->stream_bytes ? (int64_t)lead->stream_bytes / 2 : INT64_MAX;
    CHECK(uv_timer_init(loop, &o->timer) == 0);
    o->timer.data = o;
    uv_unref((uv_handle_t *)&o->timer);
    *ret = o;
    return 0;
}

void offers_close(struct offers *o) {
    o->closed = true;
    uv_close((uv_handle_t *)&o->timer, NULL);
}

void offers_free(struct offers *o) {
    if (!o) return;
    batch_queue_free(o->queueing.queue);
    pool_free(o->pool);
    rules_drop_all(o);
    slab_done(&o->rules);
    bits_clear(&o->behind);
    free(o);
}

void offers_reset(struct offers *o) {
    batch_queue_lead(o->queueing.queue, o->lead->current);
    pool_term_ended(o->pool);
    rules_drop_all(o);
    bits_clear(&o->behind);
    o->first_ms = -1;
    o->next_ms = 0;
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
    struct offer *offer = pool_offer(o->pool, number);
    return offer && offer->framework == framework && !offer->accepting ? offer : NULL;
}

void offers_answered(struct offers *o, uint32_t framework) {
    pool_answered(offers_pool(o), framework);
    offers_wake(o);
}

void offers_return(struct offers *o, struct offer *offer, uint64_t refuse_ms) {
    pool_declined(o->pool, offer, refuse_ms); /* offers_answered has set the clock */
    offers_wake(o);
}

void offers_accept(struct offers *o, struct offer *offer) {
    pool_accepting(o->pool, offer);
}

void offers_refuse_rest(struct offers *o, uint64_t number, const struct resources *rest, uint64_t refuse_ms) {
    const struct offer *offer = pool_offer(o->pool, number);
    if (offer) pool_refuse_rest(offers_pool(o), offer, rest, refuse_ms);
}

void offers_settle(struct offers *o, uint64_t number, bool launched) {
    struct offer *offer = pool_offer(o->pool, number);
    if (offer) pool_accepted(offers_pool(o), offer, launched);
    offers_wake(o);
}

void offers_revive(struct offers *o, uint32_t framework, uint32_t roles) {
    pool_revive(offers_pool(o), framework, roles);
    offers_wake(o);
}

void offers_request(struct offers *o, uint32_t framework, uint32_t role, const struct resources *wanted) {
    pool_min_offer(offers_pool(o), framework, role, wanted, true);
    offers_wake(o);
}

/* ---- subscriptions ---- */

struct offer_rules_budget *offers_rules_budget(struct offers *o) {
    return &o->budget;
}

void offers_rules_set(struct offers *o, uint32_t framework, struct offer_rules *rules) {
    struct offer_rules **slot = slab_get(&o->rules, framework);
    if (!slot) slot = slab_put(&o->rules, framework);
    offer_rules_free(*slot);
    *slot = rules;
    pool_subscribed(offers_pool(o), framework);
    for (uint32_t role = 0; role < state_framework(o->lead->state, framework)->role_count; role++) {
        struct resources least = offer_rules_least(rules, role);
        pool_min_offer(o->pool, framework, role, &least, false);
        resources_done(&least);
    }
    if (!sessions_take_offers(o->sessions, framework)) {
        pool_stream_ready(o->pool, framework, false);
        (void)bits_add(&o->behind, framework);
    }
    offers_wake(o);
}

void offers_drop_framework(struct offers *o, uint32_t framework) {
    rules_drop(o, framework);
    (void)bits_drop(&o->behind, framework);
    pool_unsubscribed(offers_pool(o), framework);
    offers_wake(o);
}

/* ---- reading ---- */

uint64_t offers_outstanding(const struct offers *o) {
    return pool_figures(o->pool).offers;
}

const struct latency *offers_rounds(const struct offers *o) {
    return &o->rounds;
}

int64_t offers_first_ms(const struct offers *o) {
    return o->first_ms;
}

const struct offer *offers_from(const struct offers *o, uint64_t number) {
    return pool_offer_from(o->pool, number);
}
