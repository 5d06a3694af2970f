/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/orders.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "scheduler/sites/acme_client.h"
#include "scheduler/sites/sealed_values.h"
#include "scheduler/sites/x509.h"
#include "scheduler/state/backups/backups.h"
#include "wire/restart/backoff.h"

#define PASS_GAP_MS     250
#define ORDER_MS        180000
#define HOOK_ORDER_MS   900000  /* DNS records can take minutes to propagate */
#define OUTAGE_PAUSE_MS 60000   /* at most, between two orders while the authority is unavailable */
#define HOLD_MS         30000   /* until a shared limit is evaluated again for a site */
#define SETTLE_MS       1000    /* in which a result reaches the table and the proxies */
#define REFUSAL_HOLD_MS 3600000 /* after the log has refused a result, because it would refuse the next one too */
#define TEAM_ORDERS_MAX 6
#define CLEANUP_MS      60000
#define CLEANUP_RECORDS 32

typedef Conclave__SiteWork__Issue Issue;

/* ---- the account ---- */

static void on_account_stored(void *ctx, int status, const struct outcome *outcome) {
    (void)status, (void)outcome;
    ((struct site_orders *)ctx)->is_proposing = false;
}

static bool account_is_usable(const struct leader *lead) {
    const struct acme_account *account = state_acme_account(lead->state);
    return account && account->sealed.len && keys_find(keyring_keys(lead->keyring), account->key_id);
}

/* A key that was lost with the keys of secrets is simply replaced. */
static void account_create(struct site_orders *orders, struct leader *lead) {
    Conclave__Log__AcmeSet set = CONCLAVE__LOG__ACME_SET__INIT;
    char thumbprint[THUMBPRINT_BYTES];
    struct arena arena;
    struct err err;
    arena_init(&arena, SITES_ARENA_BYTES);
    char *key = x509_key_generate(&arena);
    set.thumbprint = thumbprint;
    if (key && x509_key_thumbprint(key, thumbprint) &&
        value_seal(lead->keyring, (struct value_label){SEALED_ACCOUNT_KEY, ""}, value_of_text(key), &arena, &set.key,
                   &err) == 0)
        orders->is_proposing = leader_propose(lead, NULL, COMMAND_OF(acme_set, &set), on_account_stored, orders) == 0;
    if (key) value_erase(value_of_text(key));
    arena_done(&arena);
}

/* ---- results ---- */

static void run_release(struct order_run *run) {
    struct site_entry *site = *run->name ? site_table_find(&run->context->table, run->name) : NULL;
    if (site) site->is_ordering = false;
    if (run->issue && run->issue->key) value_erase(value_of_text(run->issue->key));
    site_worker_kill(&run->worker);
    arena_done(&run->arena);
    *run = (struct order_run){0};
}

static void on_result_stored(void *ctx, int status, const struct outcome *outcome) {
    struct order_run *run = ctx;
    if (!run->is_proposing) return; /* The term has ended. */
    struct site_entry *site = site_table_find(&run->context->table, run->name);
    const bool is_refused = status == 0 && outcome->code == OUTCOME_REFUSED;
    if (site) {
        site->order_held_ms = clock_mono_ms() + (is_refused ? REFUSAL_HOLD_MS : SETTLE_MS);
        site->check_due_ms = clock_mono_ms() + SETTLE_MS;
    }
    run_release(run);
}

static const char *role_of(const struct order_run *run) {
    const struct site_entry *site = site_table_find(&run->context->table, run->name);
    return site && !name_is_wildcard(run->name) ? site_role(site, run->context->lead->state) : "";
}

static int failure_propose(struct order_run *run, const char *error) {
    struct leader *lead = run->context->lead;
    Conclave__Log__OrderHistory history =
        order_history_after(state_certificate(lead->state, run->name), run->wish, false, clock_wall_ms());
    return leader_propose(lead, NULL,
                          COMMAND(certificate_fail, .name = run->name, .role = (char *)role_of(run),
                                  .ordered = run->revision, .error = (char *)error, .history = &history),
                          on_result_stored, run);
}

static int certificate_propose(struct order_run *run, struct arena *arena) {
    struct leader *lead = run->context->lead;
    Conclave__Log__CertificateSet set = CONCLAVE__LOG__CERTIFICATE_SET__INIT;
    Conclave__Log__OrderHistory history =
        order_history_after(state_certificate(lead->state, run->name), run->wish, true, clock_wall_ms());
    struct x509_chain chain;
    struct err err;
    if (x509_chain_read(run->issue->chain, run->issue->key, arena, &chain, &err) || !names_have(chain.names, run->name))
        return failure_propose(run, "the certificate authority has returned an unusable certificate");
    int rc = value_seal(lead->keyring, (struct value_label){SEALED_SITE_KEY, run->name}, value_of_text(chain.key),
                        arena, &set.key, &err);
    value_erase(value_of_text(chain.key));
    if (rc) return rc;
    x509_chain_describe(&chain, &set);
    set.name = run->name;
    set.role = (char *)role_of(run);
    set.source = name_is_wildcard(run->name) ? CERTIFICATE_WILDCARD : CERTIFICATE_ACME;
    set.has_privileged = set.privileged = name_is_wildcard(run->name);
    set.has_ordered = true;
    set.ordered = run->revision;
    set.history = &history;
    return leader_propose(lead, NULL, COMMAND_OF(certificate_set, &set), on_result_stored, run);
}

/* A result is kept until the log takes it, because another order would count against the limits. */
static void result_propose(struct order_run *run) {
    const struct certificate *record = state_certificate(run->context->lead->state, run->name);
    struct arena arena;
    /* A request for this very order changes only the revision. */
    if (record && record->requested && record->source != CERTIFICATE_SUPPLIED) run->revision = record->revision;
    arena_init(&arena, SITES_ARENA_BYTES);
    run->is_proposing =
        (run->issue->chain && run->issue->key ? certificate_propose(run, &arena)
                                              : failure_propose(run, run->issue->error ? run->issue->error : "")) == 0;
    arena_done(&arena);
}

static void outage_note(struct site_orders *orders, const struct order_run *run, const char *error, uint64_t now_ms) {
    const struct certificate *c = run->wish.is_renewal ? state_certificate(run->context->lead->state, run->name) : NULL;
    const uint64_t life_ms = c && c->chain.len ? c->expires_wall_ms - c->begins_wall_ms : UINT64_MAX;
    if (strcmp(orders->authority_error, error) != 0) log_event(LOG_WARN, "acme_unavailable", "%s", error);
    (void)snprintf(orders->authority_error, sizeof orders->authority_error, "%s", error);
    orders->due_ms =
        now_ms +
        backoff_delay_ms(1000, 200, life_ms / 50 < OUTAGE_PAUSE_MS ? life_ms / 50 : OUTAGE_PAUSE_MS, orders->outages++);
    /* Another name goes next, in case that the failure depends on this one. */
    struct site_entry *site = site_table_find(&run->context->table, run->name);
    if (site) site->order_held_ms = orders->due_ms + PASS_GAP_MS;
}

static void run_poll(struct site_orders *orders, struct order_run *run, uint64_t now_ms) {
    static const Issue timeout = {
        .has_failure = true, .failure = ACME_FAILURE(REJECTED), .error = (char *)"the order has crashed or timed out"};
    const Conclave__SiteWork__Result *result = NULL;
    if (run->worker.pid) {
        if (!site_worker_finish(&run->worker, now_ms, &run->arena, &result)) return;
        run->issue = result && result->issue ? result->issue : &timeout;
        const char *error = run->issue->error ? run->issue->error : "";
        if (run->issue->has_failure && run->issue->failure == ACME_FAILURE(UNAVAILABLE)) {
            outage_note(orders, run, error, now_ms);
            run_release(run);
            return;
        }
        *orders->authority_error = '\0';
        orders->outages = 0;
        if (run->issue->has_failure)
            log_event(LOG_WARN, "certificate_rejected", "site=%s %s", run->name, error);
        else
            log_event(LOG_INFO, "certificate_issued", "site=%s", run->name);
    }
    if (run->issue && !run->is_proposing) result_propose(run);
}

/* ---- new orders ---- */

static void run_start(struct site_orders *orders, struct order_run *run, struct site_entry *site, uint64_t now_ms) {
    static const Issue no_hook = {.error = (char *)"the leader cannot decrypt the DNS hook: set it again"};
    const struct leader *lead = run->context->lead;
    const struct acme_account *account = state_acme_account(lead->state);
    const struct certificate *record = state_certificate(lead->state, site->name);
    Conclave__SiteWork__Order order = CONCLAVE__SITE_WORK__ORDER__INIT;
    Conclave__SiteWork__Request request = CONCLAVE__SITE_WORK__REQUEST__INIT;
    struct err err;
    memcpy(run->name, site->name, sizeof run->name);
    run->team = site->team;
    run->revision = record ? record->revision : 0;
    arena_init(&run->arena, SITES_ARENA_BYTES);
    site->is_ordering = true;
    site->findings.has_moved = false;
    request.order = &order;
    order.name = site->name;
    order.server = *account->server ? account->server : (char *)ACME_DEFAULT_SERVER;
    order.email = account->email;
    order.ca = account->ca;
    order.account_key = value_open(lead->keyring, (struct value_label){SEALED_ACCOUNT_KEY, ""}, account->key_id,
                                   account->sealed, &run->arena);
    order.has_dns_hook = record && record->source == CERTIFICATE_WILDCARD;
    if (order.has_dns_hook)
        order.dns_hook = value_open(lead->keyring, (struct value_label){SEALED_DNS_HOOK, site->name},
                                    record->hook_key_id, record->sealed_hook, &run->arena);
    int rc = 0;
    if (order.has_dns_hook && !order.dns_hook.data)
        run->issue = &no_hook;
    else
        rc = site_worker_start(&run->worker, &request, now_ms + (order.has_dns_hook ? HOOK_ORDER_MS : ORDER_MS), &err);
    value_erase(order.account_key);
    value_erase(order.dns_hook);
    if (rc) outage_note(orders, run, err.text, now_ms);
    if (rc) run_release(run);
}

static size_t runs_of(const struct site_orders *orders, const uint64_t *team) {
    size_t count = 0;
    for (const struct order_run *run = orders->runs; run < orders->runs + ORDERS_MAX; run++)
        count += *run->name && (!team || run->team == *team);
    return count;
}

struct candidate {
    struct site_entry *site;
    struct order_wish wish;
    uint64_t turn;
};

static bool goes_before(const struct candidate *a, const struct candidate *b) {
    if (!b->site || a->turn != b->turn) return !b->site || a->turn < b->turn;
    if (a->wish.is_renewal != b->wish.is_renewal) return a->wish.is_renewal;
    if (a->wish.is_blind != b->wish.is_blind) return b->wish.is_blind;
    return a->wish.at_wall_ms < b->wish.at_wall_ms;
}

static struct candidate candidate_find(const struct site_orders *orders, const struct site_context *c,
                                       uint64_t now_ms) {
    const uint64_t now_wall_ms = clock_wall_ms();
    struct candidate best = {0};
    for (size_t i = 0; i < c->table.count; i++) {
        struct site_entry *site = c->table.entries[i];
        if (site->is_ordering || now_ms < site->order_held_ms) continue;
        const struct candidate next = {site, order_wish_of(site, c->lead->state, now_wall_ms),
                                       orders->turns[site->team % ORDER_TURNS]};
        if (!next.wish.wanted || next.wish.at_wall_ms > now_wall_ms)
            site->order_hold = NULL;
        else if (goes_before(&next, &best) && runs_of(orders, &site->team) < TEAM_ORDERS_MAX)
            best = next;
    }
    return best;
}

/* Returns whether an order was due. */
static bool order_begin(struct site_orders *orders, struct site_context *c, uint64_t now_ms) {
    struct order_run *run = orders->runs;
    if (runs_of(orders, NULL) >= (orders->outages ? 1 : ORDERS_MAX)) return false;
    const struct candidate next = candidate_find(orders, c, now_ms);
    if (!next.site) return false;
    orders->turns[next.site->team % ORDER_TURNS] = ++orders->turn;
    next.site->order_hold = order_hold_of(&c->table, next.site, next.wish, c->lead->state, clock_wall_ms());
    if (next.site->order_hold) {
        next.site->order_held_ms = now_ms + HOLD_MS;
        return true;
    }
    while (*run->name)
        run++;
    run->context = c;
    run->wish = next.wish;
    run_start(orders, run, next.site, now_ms);
    return true;
}

static void obsolete_remove(const struct site_context *c) {
    size_t removed = 0;
    for (const struct certificate *r = NULL; removed < CLEANUP_RECORDS && (r = certificate_after(c->lead->state, r));) {
        const struct site_entry *site = site_table_find(&c->table, r->name);
        const bool is_served = bits_has(&c->table.served, r->number) || bits_has(&c->table.kept, r->number);
        const bool is_wanted = site && (!r->retired || site->is_ordering);
        if (is_served || is_wanted || !certificate_is_obsolete(r, clock_wall_ms())) continue;
        (void)leader_propose(c->lead, NULL,
                             COMMAND(certificate_remove, .name = r->name, .has_unused = true, .unused = r->revision),
                             NULL, NULL);
        removed++;
    }
}

void site_orders_tick(struct site_orders *orders, struct site_context *c, uint64_t now_ms) {
    for (size_t i = 0; i < ORDERS_MAX; i++)
        run_poll(orders, &orders->runs[i], now_ms);
    /* A rehearsal has the names of production, and would use up their limits. */
    if (c->delivery != PROXY_GETS_CERTIFICATES || state_is_rehearsal(c->lead->state) || now_ms < orders->due_ms) return;
    if (!account_is_usable(c->lead)) {
        if (!orders->is_proposing) account_create(orders, c->lead);
        orders->due_ms = now_ms + PASS_GAP_MS;
        return;
    }
    if (!c->host_count || !order_begin(orders, c, now_ms)) orders->due_ms = now_ms + PASS_GAP_MS;
    if (now_ms < orders->cleanup_ms) return;
    if (orders->cleanup_ms) obsolete_remove(c);
    orders->cleanup_ms = now_ms + CLEANUP_MS;
}

void site_orders_clear(struct site_orders *orders) {
    for (size_t i = 0; i < ORDERS_MAX; i++)
        run_release(&orders->runs[i]);
    memset(orders, 0, sizeof *orders);
}
