/* SPDX-License-Identifier: Apache-2.0
 * The commands that store the certificates of sites (src/scheduler/apply/sites), and their events. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/rng.h"
#include "certificate_random.h"
#include "scheduler/events/certificate_news.h"
#include "scheduler/state/command.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/sites/certificates.h"
#include "state_world.h"

#define APPLY(...) world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))
#define SITE       ((char *)"shop.test")
#define WILDCARD   ((char *)"*.shop.test")
#define EXPIRES_MS 2000

static struct world w;
static uint8_t bytes[SECRET_SEAL_BYTES + 16] = {1};
static Conclave__Log__SealedValue value = CONCLAVE__LOG__SEALED_VALUE__INIT;
static Conclave__Log__OrderHistory history = CONCLAVE__LOG__ORDER_HISTORY__INIT;

static int opened(void **unused) {
    (void)unused;
    value.key_id = (ProtobufCBinaryData){16, bytes};
    value.sealed = (ProtobufCBinaryData){sizeof bytes, bytes};
    history.orders = 2;
    history.failures = 1;
    history.debt_wall_ms = 777;
    world_start(&w);
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    world_close(&w);
    return 0;
}

static const struct certificate *record(const char *name) {
    return state_certificate(w.state, name);
}

static Conclave__Log__CertificateSet supplied(char *name) {
    Conclave__Log__CertificateSet set = CONCLAVE__LOG__CERTIFICATE_SET__INIT;
    set.name = set.names = name;
    set.role = (char *)"shop";
    set.source = CERTIFICATE_SUPPLIED;
    set.chain = (char *)"chain";
    set.key = &value;
    set.has_expires_wall_ms = true;
    set.expires_wall_ms = EXPIRES_MS;
    return set;
}

/* The result of an order that begins now. */
static Conclave__Log__CertificateSet ordered(char *name) {
    Conclave__Log__CertificateSet set = supplied(name);
    set.source = name_is_wildcard(name) ? CERTIFICATE_WILDCARD : CERTIFICATE_ACME;
    set.has_ordered = true;
    set.ordered = record(name) ? record(name)->revision : 0;
    set.history = &history;
    return set;
}

static enum outcome_code store(Conclave__Log__CertificateSet set) {
    return world_apply(&w, make_packed(COMMAND_OF(certificate_set, &set)->message));
}

static enum outcome_code hook_store(char *name) {
    return APPLY(certificate_set, .name = name, .role = (char *)"", .source = CERTIFICATE_WILDCARD, .dns_hook = &value);
}

static enum outcome_code order_fail(char *name, uint64_t revision) {
    return APPLY(certificate_fail, .name = name, .role = (char *)"other", .ordered = revision, .error = (char *)"no",
                 .history = &history);
}

static void an_order_does_not_overwrite_what_a_user_has_supplied_meanwhile(void **unused) {
    (void)unused;
    const Conclave__Log__CertificateSet result = ordered(SITE);
    assert_int_equal(store(supplied(SITE)), OUTCOME_OK);
    assert_int_equal(store(result), OUTCOME_CONFLICT);
    assert_int_equal(order_fail(SITE, result.ordered), OUTCOME_CONFLICT);
    assert_int_equal(record(SITE)->source, CERTIFICATE_SUPPLIED);
    assert_string_equal(record(SITE)->error, "");
}

static void a_failed_renewal_keeps_the_certificate_and_ends_the_request(void **unused) {
    (void)unused;
    assert_int_equal(store(ordered(SITE)), OUTCOME_OK);
    assert_int_equal(APPLY(certificate_request, .name = SITE), OUTCOME_OK);
    assert_int_equal(APPLY(certificate_request, .name = SITE), OUTCOME_NO_CHANGE);
    assert_int_equal(order_fail(SITE, record(SITE)->revision), OUTCOME_OK);
    assert_int_equal(record(SITE)->expires_wall_ms, EXPIRES_MS);
    assert_string_equal(record(SITE)->error, "no");
    assert_false(record(SITE)->requested);
    assert_int_equal(store(ordered(SITE)), OUTCOME_OK);
    assert_string_equal(record(SITE)->error, "");
}

static void supplying_and_removing_does_not_reset_the_rate_limits(void **unused) {
    (void)unused;
    assert_int_equal(order_fail(SITE, 0), OUTCOME_OK);
    assert_int_equal(APPLY(certificate_remove, .name = SITE), OUTCOME_NOT_FOUND);
    assert_int_equal(store(supplied(SITE)), OUTCOME_OK);
    assert_int_equal(APPLY(certificate_remove, .name = SITE), OUTCOME_OK);
    assert_int_equal(record(SITE)->chain.len + record(SITE)->sealed.len, 0);
    assert_int_equal(record(SITE)->orders, history.orders);
    assert_int_equal(record(SITE)->debt_wall_ms, history.debt_wall_ms);
}

static void a_retired_chain_stays_until_an_order_succeeds_or_it_is_removed_again(void **unused) {
    (void)unused;
    for (int is_ordered = 0; is_ordered < 2; is_ordered++) {
        assert_int_equal(store(supplied(SITE)), OUTCOME_OK);
        assert_int_equal(APPLY(certificate_remove, .name = SITE, .has_retire = true, .retire = true), OUTCOME_OK);
        assert_int_equal(APPLY(certificate_remove, .name = SITE, .has_retire = true, .retire = true),
                         OUTCOME_NO_CHANGE);
        assert_int_equal(order_fail(SITE, record(SITE)->revision), OUTCOME_OK);
        assert_true(record(SITE)->retired && record(SITE)->chain.len && record(SITE)->source == CERTIFICATE_ACME);
        assert_int_equal(is_ordered ? store(ordered(SITE)) : APPLY(certificate_remove, .name = SITE), OUTCOME_OK);
        assert_false(record(SITE)->retired);
        assert_int_equal(record(SITE)->chain.len > 0, is_ordered);
    }
}

static void the_leader_drops_only_an_unchanged_record_of_its_own(void **unused) {
    (void)unused;
    assert_int_equal(store(supplied(SITE)), OUTCOME_OK);
    assert_int_equal(APPLY(certificate_remove, .name = SITE, .has_unused = true, .unused = record(SITE)->revision),
                     OUTCOME_NOT_FOUND);
    assert_int_equal(APPLY(certificate_remove, .name = SITE), OUTCOME_OK);
    const uint64_t revision = record(SITE)->revision;
    assert_int_equal(APPLY(certificate_remove, .name = SITE, .has_unused = true, .unused = revision - 1),
                     OUTCOME_CONFLICT);
    assert_int_equal(APPLY(certificate_remove, .name = SITE, .has_unused = true, .unused = revision), OUTCOME_OK);
    assert_null(record(SITE));
}

static void a_wildcard_keeps_its_hook_and_its_certificate_until_it_is_removed(void **unused) {
    (void)unused;
    assert_int_equal(hook_store(SITE), OUTCOME_REFUSED);
    assert_int_equal(store(ordered(WILDCARD)), OUTCOME_REFUSED);
    assert_int_equal(hook_store(WILDCARD), OUTCOME_OK);
    assert_int_equal(store(ordered(WILDCARD)), OUTCOME_OK);
    assert_int_equal(record(WILDCARD)->sealed_hook.len, sizeof bytes);
    assert_int_equal(hook_store(WILDCARD), OUTCOME_OK);
    assert_int_equal(record(WILDCARD)->chain.len, strlen("chain"));
    assert_int_equal(APPLY(certificate_remove, .name = WILDCARD), OUTCOME_OK);
    assert_int_equal(record(WILDCARD)->sealed_hook.len + record(WILDCARD)->chain.len, 0);
}

static void a_role_supplies_a_limited_number_of_certificates(void **unused) {
    char name[32];
    (void)unused;
    w.checked = false;
    for (int i = 0; i < CERTIFICATES_SUPPLIED_MAX; i++) {
        (void)snprintf(name, sizeof name, "s%d.test", i);
        assert_int_equal(store(supplied(name)), OUTCOME_OK);
    }
    w.checked = true;
    assert_int_equal(store(supplied(name)), OUTCOME_OK); /* a replacement */
    Conclave__Log__CertificateSet more = supplied(SITE);
    assert_int_equal(store(more), OUTCOME_REFUSED);
    assert_int_equal(store(ordered(SITE)), OUTCOME_OK);
    more.has_privileged = more.privileged = true;
    assert_int_equal(store(more), OUTCOME_OK);
}

static void the_account_keeps_the_settings_that_a_command_omits(void **unused) {
    (void)unused;
    assert_int_equal(APPLY(acme_set, .key = &value), OUTCOME_REFUSED);
    assert_int_equal(APPLY(acme_set, .key = &value, .thumbprint = (char *)"print"), OUTCOME_OK);
    assert_int_equal(APPLY(acme_set, .email = (char *)"a@shop.test"), OUTCOME_OK);
    assert_int_equal(APPLY(acme_set, .server = (char *)"https://ca.test"), OUTCOME_OK);
    assert_string_equal(state_acme_account(w.state)->thumbprint, "print");
    assert_string_equal(state_acme_account(w.state)->email, "a@shop.test");
}

static void events_report_orders_but_not_the_output_of_a_hook(void **unused) {
    struct point_news news;
    Conclave__Log__CertificateSet set = ordered(SITE);
    char *error = (char *)"token 1234 is wrong";
    (void)unused;
    assert_true(certificate_news_find(COMMAND_OF(certificate_set, &set)->message, &news));
    assert_int_equal(news.type, EVENT_certificate_issued);
    assert_true(certificate_news_find(COMMAND(certificate_fail, .name = SITE, .error = error)->message, &news));
    assert_int_equal(news.type, EVENT_certificate_rejected);
    assert_non_null(strstr(news.detail, error));
    assert_true(certificate_news_find(COMMAND(certificate_fail, .name = WILDCARD, .error = error)->message, &news));
    assert_null(strstr(news.detail, "1234"));
    assert_false(certificate_news_find(COMMAND(certificate_remove, .name = SITE, .has_unused = true)->message, &news));
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void random_commands_keep_the_invariants(void **unused) {
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    (void)unused;
    rng_seed(&rng, 1);
    for (int i = 0; i < 4000; i++)
        assert_int_equal(world_try(&w, certificate_random(&draw, w.state)), 0);
    assert_true(state_certificate_revision(w.state) > 200);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_order_does_not_overwrite_what_a_user_has_supplied_meanwhile),
        TEST(a_failed_renewal_keeps_the_certificate_and_ends_the_request),
        TEST(supplying_and_removing_does_not_reset_the_rate_limits),
        TEST(a_retired_chain_stays_until_an_order_succeeds_or_it_is_removed_again),
        TEST(the_leader_drops_only_an_unchanged_record_of_its_own),
        TEST(a_wildcard_keeps_its_hook_and_its_certificate_until_it_is_removed),
        TEST(a_role_supplies_a_limited_number_of_certificates),
        TEST(the_account_keeps_the_settings_that_a_command_omits),
        TEST(events_report_orders_but_not_the_output_of_a_hook),
        TEST(random_commands_keep_the_invariants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
