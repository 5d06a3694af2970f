/* SPDX-License-Identifier: Apache-2.0
 * When an agent asks the leader about a name, and what it answers meanwhile. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "agent/dns/cache.h"

#define T0   100000
#define HOUR 3600000

static struct dns_cache cache;

/* With 0 bytes there is no such service. */
static void put(const char *name, uint64_t asked_ms, size_t bytes) {
    static uint8_t address[1 << 20];
    Conclave__Link__Lookup lookup = CONCLAVE__LINK__LOOKUP__INIT;
    Conclave__Link__Endpoints endpoints = CONCLAVE__LINK__ENDPOINTS__INIT;
    Conclave__Link__Endpoint copy = CONCLAVE__LINK__ENDPOINT__INIT, *copies = &copy;
    lookup.service = (char *)name;
    lookup.asked_ms = asked_ms;
    copy.address = (ProtobufCBinaryData){bytes, address};
    endpoints.lookup = &lookup;
    endpoints.exists = bytes > 0;
    endpoints.n_copies = bytes > 0;
    endpoints.copies = &copies;
    dns_cache_put(&cache, &endpoints);
}

static void learn(const char *name, size_t bytes) {
    assert_true(dns_cache_get(&cache, name, 0, T0).ask);
    put(name, T0, bytes);
}

static void begin(void) {
    dns_cache_init(&cache, T0);
    dns_cache_linked(&cache, true, T0);
    learn("web", 4);
}

#define GET(name, waited_ms, after_ms) dns_cache_get(&cache, name, waited_ms, T0 + (after_ms))

static void age_and_ttl_together_are_five_seconds(void **state) {
    (void)state;
    begin();
    assert_false(GET("web", 0, 2499).ask);
    assert_true(GET("web", 0, 2500).ask);
    assert_false(GET("web", 0, 2699).ask);
    assert_true(GET("web", 0, 2700).ask);
    assert_int_equal(GET("web", 0, 3000).ttl_s, 2);
    assert_int_equal(GET("web", 0, 4001).ttl_s, 0);
    assert_int_equal(GET("web", 0, 4999).verdict, CACHE_FRESH);
    assert_int_equal(GET("web", 0, 5000).verdict, CACHE_WAIT);
    put("web", T0 + 2700, 4);
    put("web", T0 + 2500, 4); /* older */
    put("web", T0 + 6000, 4); /* never asked */
    assert_int_equal(GET("web", 0, 7699).verdict, CACHE_FRESH);
    assert_int_equal(GET("web", 0, 7700).verdict, CACHE_WAIT);
    assert_int_equal(GET("web", 1000, 8700).verdict, CACHE_STALE);
    dns_cache_done(&cache);
}

static void an_unknown_name_is_asked_again_after_a_second(void **state) {
    (void)state;
    begin();
    learn("new", 0);
    assert_int_equal(GET("new", 0, 999).verdict, CACHE_FRESH);
    assert_int_equal(GET("new", 0, 1000).verdict, CACHE_WAIT);
    dns_cache_done(&cache);
}

static void old_answers_serve_ten_minutes_without_a_leader(void **state) {
    (void)state;
    begin();
    dns_cache_linked(&cache, false, T0 + HOUR);
    assert_false(GET("web", 0, HOUR).ask);
    assert_int_equal(GET("web", 0, HOUR + 999).verdict, CACHE_WAIT);
    assert_int_equal(GET("web", 0, HOUR + 1000).verdict, CACHE_STALE);
    assert_int_equal(GET("new", 3999, HOUR + 9000).verdict, CACHE_WAIT);
    assert_int_equal(GET("new", 4000, HOUR + 9001).verdict, CACHE_FAIL);
    assert_int_equal(GET("web", 0, HOUR + 599999).verdict, CACHE_STALE);
    assert_int_equal(GET("web", 4000, HOUR + 604000).verdict, CACHE_FAIL);
    dns_cache_linked(&cache, true, T0 + 2 * HOUR);
    assert_true(GET("web", 0, 2 * HOUR).ask);
    assert_int_equal(GET("web", 0, 2 * HOUR).verdict, CACHE_WAIT);
    dns_cache_done(&cache);
}

static void it_is_bounded_and_keeps_what_is_in_use(void **state) {
    (void)state;
    char name[32];
    begin();
    for (int i = 0; i < 20000; i++) {
        (void)snprintf(name, sizeof name, "wrong%d", i);
        learn(name, 0);
    }
    assert_true(map_count(&cache.by_name) < 10000);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(name, sizeof name, "big%d", i);
        learn(name, 1 << 20);
        assert_int_equal(GET("web", 0, 0).verdict, CACHE_FRESH);
    }
    assert_int_equal(GET("big0", 0, 0).verdict, CACHE_WAIT);
    dns_cache_done(&cache);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(age_and_ttl_together_are_five_seconds),
        cmocka_unit_test(an_unknown_name_is_asked_again_after_a_second),
        cmocka_unit_test(old_answers_serve_ten_minutes_without_a_leader),
        cmocka_unit_test(it_is_bounded_and_keeps_what_is_in_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
