/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/order_policy.h"

#include <string.h>

#include "base/ipv4.h"
#include "wire/restart/backoff.h"

#define MINUTE_MS 60000ull
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

#define SHORT_LIFE_MS   (10 * DAY_MS)    /* such a certificate is renewed at half of its lifetime */
#define FAILURE_DEBT_MS (30 * MINUTE_MS) /* with the allowance, at most 5 failures fit into any hour */
#define ALLOWANCE_MS    (2 * FAILURE_DEBT_MS)
#define RETRY_MAX_MS    (6 * HOUR_MS)
#define ELSEWHERE_MS    (10 * MINUTE_MS) /* before the first order for a name that another server answers for */

#define ORDER_WINDOW_MS  (3 * HOUR_MS)
#define ORDER_LIMIT      300
#define DOMAIN_WINDOW_MS (7 * DAY_MS)
#define DOMAIN_LIMIT     50
#define DOMAIN_TEAMS_MAX 16

static uint64_t later(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static uint64_t sooner(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* A time in the future was recorded by a wrong clock, and must not count until it has come. */
static bool is_within(uint64_t wall_ms, uint64_t window_ms, uint64_t now_wall_ms) {
    return wall_ms && wall_ms <= now_wall_ms + MINUTE_MS && now_wall_ms < wall_ms + window_ms;
}

static uint64_t debt_of(const struct certificate *c, uint64_t now_wall_ms) {
    return c && c->debt_wall_ms <= now_wall_ms + ALLOWANCE_MS + 2 * FAILURE_DEBT_MS ? c->debt_wall_ms : 0;
}

static uint64_t lifetime_of(const struct certificate *c) {
    return c->expires_wall_ms - c->begins_wall_ms;
}

/* ---- one name ---- */

/* If this master's clock is ahead, each new certificate seems due at once. It is then kept for a while anyway. */
static uint64_t renewal_time(const struct certificate *c, uint64_t now_wall_ms) {
    const uint64_t life_ms = lifetime_of(c);
    uint64_t at_ms = c->begins_wall_ms + (life_ms < SHORT_LIFE_MS ? life_ms / 2 : life_ms / 3 * 2);
    if (c->failures || !is_within(c->ordered_wall_ms, life_ms, now_wall_ms))
        return c->failures || c->requested ? 0 : at_ms;
    if (at_ms <= c->ordered_wall_ms) at_ms = c->ordered_wall_ms + life_ms / 3;
    return c->requested ? sooner(at_ms, c->ordered_wall_ms + sooner(HOUR_MS, life_ms / 10)) : at_ms;
}

static uint64_t retry_time(const struct certificate *c, const struct site_entry *site, struct order_wish wish,
                           uint64_t now_wall_ms) {
    const bool has_news = c->requested || site->findings.has_moved || (c->blind && !wish.is_blind);
    const uint64_t debt_ms = debt_of(c, now_wall_ms), allowance_ms = wish.is_blind && !has_news ? 0 : ALLOWANCE_MS;
    uint64_t at_ms = debt_ms > allowance_ms ? debt_ms - allowance_ms : 0;
    if (!c->failures || has_news || !is_within(c->failed_wall_ms, RETRY_MAX_MS, now_wall_ms)) return at_ms;
    uint64_t delay_ms = backoff_delay_ms(MINUTE_MS / 2, 400, RETRY_MAX_MS, c->failures - 1);
    if (wish.is_renewal) delay_ms = sooner(delay_ms, lifetime_of(c) / 20);
    return later(at_ms, c->failed_wall_ms + delay_ms);
}

static bool can_be_validated(const char *name) {
    uint32_t address;
    return strchr(name, '.') && !strchr(name, '_') && !ipv4_parse(name, strlen(name), &address);
}

struct order_wish order_wish_of(const struct site_entry *site, const struct state *state, uint64_t now_wall_ms) {
    const struct certificate *c = state_certificate(state, site->name);
    const bool is_wildcard = c && c->source == CERTIFICATE_WILDCARD;
    if (!is_wildcard && (!site->needs_certificate || site->is_covered || site->defers_order || !site->findings.dns))
        return (struct order_wish){0};
    struct order_wish wish = {.wanted = can_be_validated(site->name),
                              .is_renewal = c && site->certificate == c->number && c->source != CERTIFICATE_SUPPLIED &&
                                            !c->retired,
                              .is_blind = !is_wildcard && site->findings.dns != SITE_DNS(CLUSTER)};
    if (wish.is_renewal)
        wish.at_wall_ms = site->hides_supplied ? 0 : renewal_time(c, now_wall_ms);
    else if (site->findings.dns == SITE_DNS(ELSEWHERE) && !(c && c->requested) &&
             is_within(site->since_wall_ms, ELSEWHERE_MS, now_wall_ms))
        wish.at_wall_ms = site->since_wall_ms + ELSEWHERE_MS;
    if (c) wish.at_wall_ms = later(wish.at_wall_ms, retry_time(c, site, wish, now_wall_ms));
    return wish;
}

Conclave__Log__OrderHistory order_history_after(const struct certificate *c, struct order_wish wish, bool succeeded,
                                                uint64_t now_wall_ms) {
    Conclave__Log__OrderHistory h = CONCLAVE__LOG__ORDER_HISTORY__INIT;
    if (c && is_within(c->ordered_wall_ms, ORDER_WINDOW_MS, now_wall_ms)) h.orders = c->orders;
    h.orders += !wish.is_renewal;
    h.ordered_wall_ms = now_wall_ms;
    h.first_wall_ms = succeeded && !wish.is_renewal ? now_wall_ms : c ? c->first_wall_ms : 0;
    h.debt_wall_ms = debt_of(c, now_wall_ms);
    h.blind = wish.is_blind;
    if (succeeded) return h;
    h.failures = 1 + (c && c->blind == wish.is_blind ? c->failures : 0);
    h.debt_wall_ms = later(h.debt_wall_ms, now_wall_ms) + FAILURE_DEBT_MS;
    return h;
}

bool certificate_is_obsolete(const struct certificate *c, uint64_t now_wall_ms) {
    /* The margin keeps certificates through most errors of the clock. */
    if (c->source != CERTIFICATE_ACME ||
        (c->chain.len && !c->retired && now_wall_ms < c->expires_wall_ms + lifetime_of(c)))
        return false;
    return !is_within(c->ordered_wall_ms, ORDER_WINDOW_MS, now_wall_ms) &&
           !is_within(c->first_wall_ms, DOMAIN_WINDOW_MS, now_wall_ms);
}

/* ---- limits that teams share ---- */

/* Approximates the public suffix list: two labels, or three below a suffix such as co.uk. */
static const char *registered_domain(const char *name) {
    const char *labels[3] = {name, name, name}; /* the last one first */
    for (const char *dot = name; (dot = strchr(dot, '.'));) {
        memmove(labels + 1, labels, 2 * sizeof *labels);
        labels[0] = ++dot;
    }
    bool is_country_suffix = strlen(labels[0]) == 2 && labels[0] - labels[1] <= (long)sizeof "com";
    return labels[is_country_suffix ? 2 : 1];
}

static size_t teams_in_domain(const struct site_table *t, const char *domain) {
    uint64_t teams[DOMAIN_TEAMS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < t->count && count < DOMAIN_TEAMS_MAX; i++) {
        const struct site_entry *site = t->entries[i];
        if (!site->needs_certificate || strcmp(registered_domain(site->name), domain) != 0) continue;
        size_t known = 0;
        while (known < count && teams[known] != site->team)
            known++;
        if (known == count) teams[count++] = site->team;
    }
    return count;
}

/* Two thirds of the limit go to whoever comes first. Most of the rest is for teams that have had little. */
static bool has_orders_left(uint64_t limit, uint64_t total, uint64_t of_team, bool is_blind) {
    if (total < (is_blind ? limit / 3 : limit / 3 * 2)) return true;
    return total < limit - limit / 30 && of_team < later(limit / 10, 1);
}

const char *order_hold_of(const struct site_table *t, const struct site_entry *site, struct order_wish wish,
                          const struct state *state, uint64_t now_wall_ms) {
    const struct acme_account *account = state_acme_account(state);
    const uint64_t limit = account && account->order_limit ? account->order_limit : ORDER_LIMIT;
    const char *domain = registered_domain(site->name);
    uint64_t total = 0, of_team = 0, in_domain = 0;
    if (wish.is_renewal || name_is_wildcard(site->name)) return NULL;
    for (size_t i = 0; i < t->count; i++) {
        total += t->entries[i]->is_ordering;
        of_team += t->entries[i]->is_ordering && t->entries[i]->team == site->team;
    }
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));) {
        const uint64_t orders = is_within(c->ordered_wall_ms, ORDER_WINDOW_MS, now_wall_ms) ? c->orders : 0;
        total += orders;
        if (role_team(c->role) != site->team) continue;
        of_team += orders;
        in_domain +=
            is_within(c->first_wall_ms, DOMAIN_WINDOW_MS, now_wall_ms) && !strcmp(registered_domain(c->name), domain);
    }
    if (!has_orders_left(limit, total, of_team, wish.is_blind))
        return "the role has used its share of the certificate authority's orders for 3 hours";
    const size_t teams = in_domain ? teams_in_domain(t, domain) : 0;
    if (teams > 1 && in_domain >= DOMAIN_LIMIT * limit / ORDER_LIMIT / teams)
        return "the role has used its share of the domain's new certificates for a week";
    return NULL;
}
