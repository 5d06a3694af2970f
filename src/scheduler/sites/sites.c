/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/sites.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/keyring.h"
#include "scheduler/reader/answer.h"
#include "scheduler/reader/proxy/profile.h"
#include "scheduler/reader/reader.h"
#include "scheduler/sites/alarms.h"
#include "scheduler/sites/checks.h"
#include "scheduler/sites/delivery.h"
#include "scheduler/sites/orders.h"
#include "scheduler/sites/resolver_retry.h"
#include "services/spec/proxy_labels.h"
#include "wire/protobuf.h"

#define SURVEY_MS        100  /* between two passes over the services */
#define SERVICES_PER_MS  20   /* which lengthen that pause */
#define REPLAN_MS        5000 /* after any change, for those that the fingerprint misses */
#define CHOICE_MS        5000 /* because certificates expire, and keys arrive */
#define KEYS_ARRIVAL_MS  30000
#define TRIALS_MS        60000 /* after the last one was requested */
#define PLAN_ARENA_BYTES (2 * (size_t)PROXY_FILE_BYTES_MAX)

struct sites {
    struct site_context context;
    struct site_checks checks;
    struct site_orders orders;
    struct site_delivery delivery;
    struct resolver_retry retry;

    bool is_planned;
    struct arena plan_arena;
    struct reader_request *request; /* under way, or NULL */
    uint64_t fingerprint, planned_index, replan_ms;
    uint64_t surveyed_index, survey_ms;
    uint64_t certificate_revision, choice_ms;
    uint64_t proxy_version;
    uint64_t asked_version, planned_version; /* the newest service version of the request, and of the plan */
    struct reference_trials trials;
    uint64_t trials_end_ms;
};

/* ---- the table ---- */

static bool has_key(const void *ring, const uint8_t key_id[16]) {
    return keys_find(keyring_keys(ring), key_id) != NULL;
}

static bool lacks_keys(const struct leader *lead) {
    const struct acme_account *account = state_acme_account(lead->state);
    for (const struct certificate *r = NULL; (r = certificate_after(lead->state, r));)
        if (r->chain.len && !has_key(lead->keyring, r->key_id)) return true;
    return account && account->sealed.len && !has_key(lead->keyring, account->key_id);
}

static void table_update(struct sites *s) {
    struct site_context *c = &s->context;
    const struct state *state = c->lead->state;
    const struct service *proxy = context_proxy(c);
    site_table_fill(&c->table, s->context.plan, state,
                    proxy ? state_version(state, proxy->version)->created_wall_ms : 0);
    router_table_mark_sites(&c->routers, c->plan, &c->table);
    site_table_choose(&c->table, state, (struct key_check){has_key, c->lead->keyring}, clock_wall_ms());
    c->role_over_limit = s->context.plan ? s->context.plan->role_over_limit : NULL;
    c->awaits_keys = leader_current_for_ms(c->lead) < KEYS_ARRIVAL_MS && lacks_keys(c->lead);
    site_delivery_follow(&s->delivery, c);
    if (c->delivery == PROXY_GETS_ROUTES && resolver_retry_take(&s->retry, &c->table, clock_mono_ms()))
        site_delivery_touch_routes(&s->delivery);
    s->certificate_revision = state_certificate_revision(state);
    s->choice_ms = clock_mono_ms() + CHOICE_MS;
}

/* ---- the plan ---- */

static void plan_take(struct sites *s, const uint8_t *data, size_t len) {
    struct arena before = s->plan_arena;
    arena_init(&s->plan_arena, PLAN_ARENA_BYTES);
    s->context.plan = len ? protobuf_load(&conclave__site_work__plan__descriptor, data, len, &s->plan_arena) : NULL;
    /* Without the plan, the table would be empty, and the proxies would lose their certificates. */
    s->is_planned = s->context.plan || !len;
    if (!s->is_planned) s->fingerprint = 0;
    s->planned_version = s->asked_version;
    site_delivery_set_routes(&s->delivery, s->context.plan ? s->context.plan->file.data : NULL,
                             s->context.plan ? s->context.plan->file.len : 0);
    if (router_table_fill(&s->context.routers, s->context.plan)) proxy_hosts_check_soon(&s->context);
    table_update(s);
    arena_done(&before);
}

static void on_answer(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct sites *s = ctx;
    (void)why;
    s->request = NULL;
    if (rc) {
        s->fingerprint = s->surveyed_index = 0;
        return;
    }
    plan_take(s, answer->data, answer->len);
    reader_answer_release(answer);
}

static void plan_ask(struct sites *s) {
    const struct question q = {
        .kind = QUESTION_PROXY, .encoding = ENCODING_JSON, .limit = UINT64_MAX, .trials = s->trials};
    static const struct soft no_soft;
    const struct state *state = s->context.lead->state;
    struct buf answer;
    for (const struct service *v = NULL; s->context.proxy && (v = state_service_next(state, v ? v->number : 0));)
        if (v->version > s->asked_version) s->asked_version = v->version;
    if (s->context.proxy && !question_is_short(&q, state)) {
        s->request = reader_ask(s->context.parts->reader, &q, on_answer, s);
        if (!s->request) s->fingerprint = s->surveyed_index = 0;
        return;
    }
    buf_init(&answer, PROXY_FILE_BYTES_MAX);
    if (s->context.proxy) answer_write(&q, &(struct view){.state = state, .soft = &no_soft}, &answer);
    if (!answer.failed) plan_take(s, answer.data, answer.len);
    buf_done(&answer);
}

/* Sums up what routes usually depend on, so that a busy cluster does not derive them again at every command. */
static uint64_t services_fingerprint(const struct state *state) {
    uint64_t sum = 0;
    for (const struct service *v = NULL; (v = state_service_next(state, v ? v->number : 0));) {
        const uint64_t facts[] = {v->number, v->version, v->phase, v->stopped, v->removed, v->counts.ready > 0};
        if (!v->job) sum += hash64_of(facts, sizeof facts);
    }
    return sum | 1;
}

/* What was made for one kind of proxy must not reach another. */
static void proxy_follow(struct sites *s) {
    struct site_context *c = &s->context;
    const struct service *proxy = state_cluster_proxy(c->lead->state);
    const enum proxy_delivery delivery =
        proxy ? spec_proxy_delivery(state_version(c->lead->state, proxy->version)->parsed) : PROXY_POLLS;
    if (delivery != c->delivery) {
        site_delivery_clear(&s->delivery);
        s->is_planned = false;
    }
    if (c->proxy != (proxy ? proxy->number : 0) || delivery != c->delivery) s->fingerprint = 0;
    if (s->proxy_version != (proxy ? proxy->version : 0)) agents_former_masters_review(c->parts->agents);
    s->proxy_version = proxy ? proxy->version : 0;
    c->proxy = proxy ? proxy->number : 0;
    c->delivery = delivery;
    proxy_hosts_refresh(c);
}

static void survey(struct sites *s, uint64_t now_ms) {
    const struct state *state = s->context.lead->state;
    const uint64_t index = state_applied_index(state);
    const bool is_overdue = s->context.proxy && index != s->planned_index && now_ms >= s->replan_ms;
    if (s->request || now_ms < s->survey_ms || (index == s->surveyed_index && !is_overdue)) return;
    s->surveyed_index = index;
    s->survey_ms = now_ms + SURVEY_MS + state_service_count(state) / SERVICES_PER_MS;
    proxy_follow(s);
    const uint64_t fingerprint = s->context.proxy ? services_fingerprint(state) : 1;
    if (fingerprint == s->fingerprint && !is_overdue) return;
    s->fingerprint = fingerprint;
    s->planned_index = index;
    s->replan_ms = now_ms + REPLAN_MS;
    plan_ask(s);
}

static void trials_set(struct sites *s, const struct reference_trials *trials) {
    if (memcmp(&s->trials, trials, sizeof *trials) != 0) s->fingerprint = s->surveyed_index = 0;
    s->trials = *trials;
}

void sites_try_references(struct sites *s, const char *service, const struct reference_trials *trials) {
    if (!s || s->context.delivery == PROXY_POLLS) return;
    struct reference_trials next = *trials;
    for (size_t i = 0; i < s->trials.count && next.count < REFERENCE_TRIALS_MAX; i++)
        if (strcmp(s->trials.items[i].service, service) != 0) next.items[next.count++] = s->trials.items[i];
    if (trials->count) s->trials_end_ms = clock_mono_ms() + TRIALS_MS;
    trials_set(s, &next);
}

void sites_tick(struct sites *s, uint64_t now_ms) {
    struct site_context *c = &s->context;
    if (s->trials.count && now_ms >= s->trials_end_ms) trials_set(s, &(struct reference_trials){0});
    survey(s, now_ms);
    if (!s->is_planned) return;
    if (s->certificate_revision != state_certificate_revision(c->lead->state) || now_ms >= s->choice_ms)
        table_update(s);
    site_delivery_tick(&s->delivery, c);
    site_checks_tick(&s->checks, c, now_ms);
    if (!c->awaits_keys) site_orders_tick(&s->orders, c, now_ms);
}

/* ---- readers ---- */

void sites_refresh(struct sites *s) {
    if (s && s->is_planned && s->certificate_revision != state_certificate_revision(s->context.lead->state))
        table_update(s);
}

const struct site_context *sites_context(const struct sites *s) {
    return s && s->is_planned ? &s->context : NULL;
}

struct site_circumstances sites_circumstances(const struct sites *s) {
    const struct service *proxy = context_proxy(&s->context);
    return (struct site_circumstances){.state = s->context.lead->state,
                                       .delivery = s->context.delivery,
                                       .proxy = proxy ? proxy->name : "the proxy",
                                       .proxy_serves = proxy && !proxy->stopped && proxy->counts.ready > 0,
                                       .authority_error = *s->orders.authority_error ? s->orders.authority_error : NULL,
                                       .now_wall_ms = clock_wall_ms()};
}

const struct reference_trials *sites_trials(const struct sites *s) {
    return &s->trials;
}

bool sites_have_read(const struct sites *s, const struct service *service) {
    return service->version <= s->planned_version;
}

bool sites_outdated_hosts(const struct sites *s, bool shows_names, char ret[OUTDATED_HOSTS_BYTES]) {
    return site_delivery_outdated_hosts(&s->delivery, &s->context, shows_names, ret);
}

void sites_alarms(const struct sites *s, struct alarms *ret) {
    if (!s) return;
    const struct site_circumstances circumstances = sites_circumstances(s);
    if (s->is_planned && !s->context.awaits_keys)
        site_alarms_add(&s->context, &circumstances, ret);
    else
        ret->sites_unknown = true;
}

/* ---- life cycle ---- */

struct sites *sites_new(struct master_parts *parts) {
    struct sites *s = calloc(1, sizeof *s);
    CHECK(s);
    s->context = (struct site_context){.parts = parts, .lead = parts->lead};
    return s;
}

void sites_term_ended(struct sites *s) {
    struct master_parts *parts = s->context.parts;
    if (s->request) reader_forget(s->request);
    site_checks_clear(&s->checks);
    site_orders_clear(&s->orders);
    site_delivery_clear(&s->delivery);
    site_table_done(&s->context.table);
    router_table_done(&s->context.routers);
    free(s->context.hosts);
    arena_done(&s->plan_arena);
    memset(s, 0, sizeof *s);
    s->context = (struct site_context){.parts = parts, .lead = parts->lead};
}

void sites_free(struct sites *s) {
    if (!s) return;
    sites_term_ended(s);
    free(s);
}
