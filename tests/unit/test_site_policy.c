/* SPDX-License-Identifier: Apache-2.0
 * When certificates are ordered, which one serves a site, and how a site is judged (scheduler/sites). */
#include "../lib/cmocka_all.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/rng.h"
#include "scheduler/reader/proxy/profile.h"
#include "scheduler/sites/order_policy.h"
#include "scheduler/sites/probes.h"
#include "scheduler/sites/resolver_retry.h"
#include "scheduler/sites/verdict.h"
#include "scheduler/state/state_private.h"
#include "state_world.h"

#define MINUTE     60000ull
#define HOUR       (60 * MINUTE)
#define DAY        (24 * HOUR)
#define START      (20000 * DAY)
#define ROUTES_MAX 500

/* The records are written directly, so that the test controls the clock. */
static struct {
    struct world world;
    struct site_table table;
    PlannedRoute routes[ROUTES_MAX], *list[ROUTES_MAX];
    char names[ROUTES_MAX][40];
    Conclave__SiteWork__Plan plan;
    uint64_t now;
    bool lacks_key;
} f;

static bool has_key(const void *ctx, const uint8_t key_id[16]) {
    (void)ctx, (void)key_id;
    return !f.lacks_key;
}

static void refresh(void) {
    site_table_fill(&f.table, &f.plan, f.world.state, 0);
    site_table_choose(&f.table, f.world.state, (struct key_check){has_key, NULL}, f.now);
}

static struct site_entry *site_add(const char *name, const char *role, Conclave__SiteWork__Finding__Dns dns) {
    const size_t i = f.plan.n_routes++;
    (void)snprintf(f.names[i], sizeof f.names[i], "%s", name);
    f.routes[i] = (PlannedRoute){.name = f.names[i],
                                 .url = f.names[i],
                                 .service = (char *)"web",
                                 .role = (char *)role,
                                 .needs_certificate = true,
                                 .serving = true,
                                 .checked = true,
                                 .deployed_wall_ms = f.now};
    f.list[i] = &f.routes[i];
    refresh();
    struct site_entry *site = site_table_find(&f.table, name);
    site->findings.dns = dns;
    return site;
}

static struct certificate *certificate_add(const char *name, const char *role, enum certificate_source source,
                                           const char *names, uint64_t life) {
    struct certificate *c = certificate_change(f.world.state, name);
    text_set(&c->role, role);
    text_set(&c->names, names);
    bytes_set(&c->chain, (const uint8_t *)"PEM", life ? 3 : 0);
    c->source = source;
    c->retired = false;
    c->privileged = !*role;
    c->begins_wall_ms = f.now;
    c->expires_wall_ms = f.now + life;
    return c;
}

/* Places the order if it is due and permitted. A lifetime of 0 makes it fail. */
static bool order_try(struct site_entry *site, uint64_t life) {
    const struct order_wish wish = order_wish_of(site, f.world.state, f.now);
    if (!wish.wanted || wish.at_wall_ms > f.now || order_hold_of(&f.table, site, wish, f.world.state, f.now))
        return false;
    const Conclave__Log__OrderHistory h =
        order_history_after(state_certificate(f.world.state, site->name), wish, life, f.now);
    const char *role = site->routes[0]->role;
    struct certificate *c = life ? certificate_add(site->name, role, CERTIFICATE_ACME, site->name, life)
                                 : certificate_change(f.world.state, site->name);
    text_set(&c->role, role);
    c->orders = h.orders;
    c->ordered_wall_ms = h.ordered_wall_ms;
    c->first_wall_ms = h.first_wall_ms;
    c->failures = h.failures;
    c->debt_wall_ms = h.debt_wall_ms;
    c->blind = h.blind;
    c->requested = site->findings.has_moved = false;
    if (!life) c->failed_wall_ms = f.now;
    refresh();
    return true;
}

static const char *code_of(const struct site_entry *site) {
    const struct site_circumstances c = {f.world.state, PROXY_GETS_CERTIFICATES, "proxy", true, NULL, f.now};
    struct site_verdict verdict;
    site_judge(site, &c, &verdict);
    return verdict.code ? verdict.code : "";
}

static int setup(void **state) {
    (void)state;
    memset(&f, 0, sizeof f);
    world_start(&f.world);
    f.plan.routes = f.list;
    f.now = START;
    return 0;
}

static int teardown(void **state) {
    (void)state;
    site_table_done(&f.table);
    world_close(&f.world);
    return 0;
}

static void a_certificate_is_renewed_by_the_fraction_of_its_lifetime(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_true(order_try(site, 45 * DAY));
    assert_int_equal(order_wish_of(site, f.world.state, f.now).at_wall_ms, f.now + 30 * DAY);
    f.now += 30 * DAY;
    assert_true(order_try(site, 6 * DAY));
    assert_int_equal(order_wish_of(site, f.world.state, f.now).at_wall_ms, f.now + 3 * DAY);
}

static void an_alert_comes_when_a_quarter_of_the_lifetime_is_left(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_string_equal(code_of(site), "");
    f.now += 2 * MINUTE;
    assert_string_equal(code_of(site), "SITE_NO_CERTIFICATE");
    assert_true(order_try(site, 40 * DAY));
    f.now += 30 * DAY - 1;
    assert_string_equal(code_of(site), "");
    f.now += 1;
    assert_string_equal(code_of(site), "SITE_CERTIFICATE_EXPIRING");
    f.now += 10 * DAY;
    assert_string_equal(code_of(site), "SITE_CERTIFICATE_EXPIRED");
}

static void no_hour_has_more_than_five_failures_whatever_users_do(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(UNKNOWN));
    uint64_t failed[6] = {0};
    struct rng rng;
    size_t count = 0;
    (void)state;
    rng_seed(&rng, 1);
    for (; f.now < START + 10 * DAY; f.now += rng_below(&rng, 2 * MINUTE)) {
        if (f.now / DAY % 2) site->findings.dns = (Conclave__SiteWork__Finding__Dns)(1 + rng_below(&rng, 4));
        if (rng_below(&rng, 50) == 0) site->findings.has_moved = true;
        if (rng_below(&rng, 50) == 0) certificate_change(f.world.state, "a.test")->requested = true;
        if (!order_try(site, 0)) continue;
        failed[count++ % 6] = f.now;
        assert_true(f.now - failed[count % 6] > HOUR);
    }
    assert_true(count > 100);
}

static void a_parked_name_is_ordered_as_soon_as_it_reaches_the_cluster(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(ELSEWHERE));
    size_t failures = 0;
    (void)state;
    assert_false(order_try(site, 0));
    for (; f.now < START + 30 * DAY; f.now += MINUTE) {
        site->findings.dns = SITE_DNS(CLUSTER);
        assert_true(order_wish_of(site, f.world.state, f.now).at_wall_ms <= f.now);
        site->findings.dns = SITE_DNS(ELSEWHERE);
        failures += order_try(site, 0);
    }
    assert_in_range(failures, 100, 140);
}

static void a_wrong_clock_causes_no_flood_of_orders_and_no_lapse(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    f.now = START + 400 * DAY;
    assert_true(order_try(site, 90 * DAY));
    struct certificate *c = certificate_change(f.world.state, "a.test");
    c->begins_wall_ms = START;
    c->expires_wall_ms = START + 90 * DAY;
    f.now += DAY;
    assert_false(order_try(site, 90 * DAY));
    assert_int_equal(order_wish_of(site, f.world.state, START + DAY).at_wall_ms, START + 60 * DAY);
}

static size_t sites_order(const char *role, const char *domain, size_t count, uint64_t life) {
    size_t ordered = 0;
    for (size_t i = 0; i < count; i++) {
        char name[40];
        (void)snprintf(name, sizeof name, "s%zu.%s", f.plan.n_routes, domain);
        ordered += order_try(site_add(name, role, SITE_DNS(CLUSTER)), life);
    }
    return ordered;
}

static void a_team_cannot_use_up_the_orders_of_another(void **state) {
    (void)state;
    assert_int_equal(sites_order("red", "test", 250, DAY), 200);
    assert_int_equal(sites_order("red/again", "test", 10, 0), 0);
    assert_int_equal(sites_order("blue", "test", 40, HOUR), 30);
    f.now += HOUR / 2;
    assert_true(order_try(site_table_find(&f.table, "s260.test"), HOUR)); /* a renewal */
    f.now += 3 * HOUR;
    assert_int_equal(sites_order("red", "test", 10, DAY), 10);
}

static void teams_share_the_certificates_of_a_domain(void **state) {
    (void)state;
    assert_int_equal(sites_order("blue", "example.co.uk", 1, DAY), 1);
    assert_int_equal(sites_order("red", "example.co.uk", 40, DAY), 25);
    assert_int_equal(sites_order("red", "other.co.uk", 40, DAY), 40);
}

static void a_supplied_certificate_never_serves_a_name_of_another_role(void **state) {
    struct site_entry *own = site_add("a.test", "red", SITE_DNS(CLUSTER));
    const uint64_t number = certificate_add("a.test", "red", CERTIFICATE_SUPPLIED, "a.test b.test", DAY)->number;
    (void)state;
    refresh();
    assert_true(bits_has(&f.table.served, number));
    assert_false(order_wish_of(own, f.world.state, f.now).wanted);
    struct site_entry *other = site_add("b.test", "blue", SITE_DNS(CLUSTER));
    assert_false(bits_has(&f.table.served, number));
    assert_true(order_wish_of(other, f.world.state, f.now).wanted && order_wish_of(own, f.world.state, f.now).wanted);
}

static void a_supplied_certificate_outlasts_a_missing_key(void **state) {
    const uint64_t number = certificate_add("a.test", "red", CERTIFICATE_SUPPLIED, "a.test", DAY)->number;
    f.lacks_key = true;
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_false(order_try(site, DAY));
    assert_string_equal(code_of(site), "SITE_NO_CERTIFICATE");
    f.lacks_key = false;
    refresh();
    assert_int_equal(site->certificate, number);
}

static void proxies_keep_a_certificate_that_the_leader_cannot_decrypt_until_it_is_replaced(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_true(order_try(site, DAY));
    const uint64_t number = site->certificate;
    f.lacks_key = true;
    refresh();
    assert_true(bits_has(&f.table.kept, number) && !bits_has(&f.table.served, number));
    f.lacks_key = false; /* for the new certificate */
    assert_true(order_try(site, DAY));
    assert_true(!bits_has(&f.table.kept, number) && bits_has(&f.table.served, number));
}

static void an_imported_certificate_is_renewed_early_if_it_hides_a_supplied_one(void **state) {
    (void)certificate_add("a.test", "red", CERTIFICATE_ACME, "a.test b.test", DAY);
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_false(order_try(site, DAY));
    (void)certificate_add("b.test", "red", CERTIFICATE_SUPPLIED, "b.test", DAY);
    (void)site_add("b.test", "red", SITE_DNS(CLUSTER));
    assert_true(order_try(site, DAY));
    assert_false(order_try(site, DAY));
}

static uint64_t retired_add(const char *name, const char *role, const char *names) {
    struct certificate *c = certificate_add(name, role, CERTIFICATE_ACME, names, DAY);
    c->retired = true;
    return c->number;
}

static void a_removed_certificate_serves_until_each_of_its_sites_has_another(void **state) {
    const uint64_t number = retired_add("a.test", "red", "a.test b.test");
    struct site_entry *first = site_add("a.test", "red", SITE_DNS(CLUSTER));
    struct site_entry *second = site_add("b.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_false(order_try(first, DAY));
    assert_true(order_try(second, 0));
    assert_true(first->certificate == number && second->certificate == number && bits_has(&f.table.served, number));
    f.now += MINUTE;
    assert_true(order_try(second, DAY));
    assert_true(first->certificate == number && second->certificate != number);
    assert_true(order_try(first, DAY));
}

static void a_removed_certificate_serves_no_other_role_and_not_past_its_expiry(void **state) {
    const uint64_t own = retired_add("a.test", "red", "a.test b.test"),
                   wildcard = retired_add("*.x.test", "", "*.x.test");
    const struct site_entry *below = site_add("a.x.test", "blue", SITE_DNS(CLUSTER));
    (void)state;
    (void)site_add("a.test", "red", SITE_DNS(CLUSTER));
    assert_true(bits_has(&f.table.served, own) && below->certificate == wildcard);
    (void)site_add("b.test", "blue", SITE_DNS(CLUSTER));
    assert_false(bits_has(&f.table.served, own));
    f.now += DAY;
    refresh();
    assert_false(bits_has(&f.table.served, wildcard));
}

static void an_expiring_certificate_does_not_hide_an_outage(void **state) {
    struct site_entry *site = site_add("a.test", "red", SITE_DNS(CLUSTER));
    struct site_verdict verdict;
    (void)state;
    assert_true(order_try(site, DAY));
    const struct site_circumstances c = {f.world.state, PROXY_GETS_CERTIFICATES, "proxy", false, NULL, f.now + DAY - 1};
    site_judge(site, &c, &verdict);
    assert_string_equal(verdict.code, "SITE_CERTIFICATE_EXPIRING");
    assert_true(verdict.outage);
    assert_string_equal(verdict.note, "it is also down, because proxy has no healthy copy");
}

static void a_supplied_certificate_that_no_rule_names_is_watched(void **state) {
    struct site_circumstances c = {f.world.state, PROXY_GETS_CERTIFICATES, "proxy", true, NULL, f.now};
    struct site_verdict verdict;
    (void)state;
    (void)certificate_add("*.x.test", "", CERTIFICATE_SUPPLIED, "*.x.test", DAY);
    refresh();
    const struct site_entry *site = site_table_find(&f.table, "*.x.test");
    site_judge(site, &c, &verdict);
    assert_null(verdict.code);
    c.now_wall_ms += DAY - 1;
    site_judge(site, &c, &verdict);
    assert_string_equal(verdict.code, "SITE_CERTIFICATE_EXPIRING");
    assert_true(verdict.alerts && strstr(verdict.next, "set-cert '*.x.test' --cert"));
    c.now_wall_ms++;
    site_judge(site, &c, &verdict);
    assert_string_equal(verdict.code, "SITE_CERTIFICATE_EXPIRED");
}

static void a_wildcard_serves_one_level_until_it_expires(void **state) {
    const uint64_t number = certificate_add("*.x.test", "", CERTIFICATE_SUPPLIED, "*.x.test", DAY)->number;
    struct site_entry *site = site_add("a.x.test", "red", SITE_DNS(CLUSTER));
    (void)state;
    assert_int_equal(site->certificate, number);
    assert_false(order_try(site, DAY));
    assert_true(order_try(site_add("b.a.x.test", "red", SITE_DNS(CLUSTER)), DAY));
    f.now += DAY - DAY / 24;
    refresh();
    assert_int_equal(site->certificate, number);
    assert_true(order_try(site, DAY));
    assert_false(order_try(site, DAY));
    assert_string_equal(code_of(site), "");
}

static bool may_contact(const char *text) {
    struct sockaddr_in ipv4 = {.sin_family = AF_INET};
    struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6};
    if (inet_pton(AF_INET, text, &ipv4.sin_addr) == 1) return probe_may_contact((struct sockaddr *)&ipv4);
    assert_int_equal(inet_pton(AF_INET6, text, &ipv6.sin6_addr), 1);
    return probe_may_contact((struct sockaddr *)&ipv6);
}

static void checks_avoid_local_addresses(void **state) {
    static const char *const local[] = {"127.0.0.1", "0.0.0.0", "169.254.1.1", "::1", "fe80::1", "::ffff:127.0.0.1"};
    (void)state;
    for (size_t i = 0; i < sizeof local / sizeof *local; i++)
        assert_false(may_contact(local[i]));
    assert_true(may_contact("10.0.0.1") && may_contact("203.0.113.1") && may_contact("2001:db8::1"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static unsigned resolver_retries(struct site_entry *site, uint64_t duration_ms, bool keeps_moving) {
    struct resolver_retry retry = {0};
    unsigned count = 0;
    for (uint64_t ms = 1; ms < duration_ms; ms += MINUTE) {
        site->findings.has_moved = keeps_moving;
        count += resolver_retry_take(&retry, &f.table, ms);
    }
    return count;
}

static void the_single_proxy_retries_within_the_limit_on_failures(void **unused) {
    (void)unused;
    struct site_entry *site = site_add("a.example.com", "*", SITE_DNS(CLUSTER));
    site->findings.served.is_known = true;
    assert_int_equal(resolver_retries(site, HOUR, false), 2);
    assert_int_equal(resolver_retries(site, DAY, false), 7);
    assert_int_equal(resolver_retries(site, HOUR, true), 4);
    site->findings.dns = SITE_DNS(ELSEWHERE);
    assert_int_equal(resolver_retries(site, DAY, false), 0);
    site->findings.dns = SITE_DNS(CLUSTER);
    site->findings.served.expires_wall_ms = START + DAY;
    assert_int_equal(resolver_retries(site, DAY, true), 0);
}

static unsigned resolver_rounds(uint64_t from_ms, uint64_t to_ms) {
    unsigned count = 0;
    for (uint64_t ms = START + from_ms; ms < START + to_ms; ms += MINUTE)
        count += resolver_round_wall_ms(START, ms) != resolver_round_wall_ms(START, ms + MINUTE);
    return count;
}

static void a_polling_proxy_retries_within_that_limit_too(void **unused) {
    (void)unused;
    assert_in_range(resolver_rounds(0, HOUR), 2, 4);
    assert_in_range(resolver_rounds(HOUR, DAY), 22, 24);
    assert_int_equal(resolver_rounds(2 * DAY, 3 * DAY), 4);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_single_proxy_retries_within_the_limit_on_failures),
        cmocka_unit_test(a_polling_proxy_retries_within_that_limit_too),
        TEST(a_certificate_is_renewed_by_the_fraction_of_its_lifetime),
        TEST(an_alert_comes_when_a_quarter_of_the_lifetime_is_left),
        TEST(no_hour_has_more_than_five_failures_whatever_users_do),
        TEST(a_parked_name_is_ordered_as_soon_as_it_reaches_the_cluster),
        TEST(a_wrong_clock_causes_no_flood_of_orders_and_no_lapse),
        TEST(a_team_cannot_use_up_the_orders_of_another),
        TEST(teams_share_the_certificates_of_a_domain),
        TEST(a_supplied_certificate_never_serves_a_name_of_another_role),
        TEST(a_supplied_certificate_outlasts_a_missing_key),
        TEST(proxies_keep_a_certificate_that_the_leader_cannot_decrypt_until_it_is_replaced),
        TEST(an_imported_certificate_is_renewed_early_if_it_hides_a_supplied_one),
        TEST(a_removed_certificate_serves_until_each_of_its_sites_has_another),
        TEST(a_removed_certificate_serves_no_other_role_and_not_past_its_expiry),
        TEST(an_expiring_certificate_does_not_hide_an_outage),
        TEST(a_supplied_certificate_that_no_rule_names_is_watched),
        TEST(a_wildcard_serves_one_level_until_it_expires),
        cmocka_unit_test(checks_avoid_local_addresses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
