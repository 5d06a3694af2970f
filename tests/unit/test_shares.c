/* SPDX-License-Identifier: Apache-2.0
 * At any limit the shares of a master's descriptors together are no more than it. */
#include "../lib/cmocka_all.h"

#include "scheduler/node/shares.h"

static void the_shares_never_exceed_the_limit(void **state) {
    (void)state;
    for (uint64_t limit = SHARES_LEAST; limit < 200000; limit += limit < 5000 ? 1 : 997) {
        struct shares s;
        shares_make(limit, UINT64_MAX, &s);
        assert_true((uint64_t)s.kept + s.http + s.links <= limit);
        assert_true(s.http > 0 && s.links >= s.http);
        /* some 40 files, 64 links from masters and 14 to them, and those that are refused at this moment (http.h) */
        unsigned refused = s.http / 8 + 1 < 64 ? s.http / 8 + 1 : 64;
        assert_true(s.kept >= 40 + 64 + 14 + refused + shares_refused_at_once(s.links));
    }
}

static void a_usual_and_an_endless_limit_are_shared_as_documented(void **state) {
    (void)state;
    struct shares s;
    shares_make(1024, UINT64_MAX, &s);
    assert_int_equal(s.kept, 256);
    assert_int_equal(s.http, 192);
    assert_int_equal(s.links, 576);
    shares_make(UINT64_MAX, UINT64_MAX, &s); /* "unlimited" */
    assert_int_equal(s.http, SHARES_HTTP_MAX);
    assert_int_equal(s.links, SHARES_LINKS_MAX);
}

static void it_is_tight_before_it_is_full(void **state) {
    (void)state;
    assert_false(shares_tight(79, 100));
    assert_true(shares_tight(80, 100));
    assert_true(shares_tight(8, 8));
    assert_false(shares_tight(0, 8));
}

/* What clients can fill takes no more than what the state leaves, a quarter. The log is there up to twice. */
static void with_little_memory_clients_can_fill_only_their_part(void **state) {
    (void)state;
    struct shares s;
    for (uint64_t memory = UINT64_C(384) << 20; memory < UINT64_C(1) << 40; memory *= 2) {
        shares_make(UINT64_MAX, memory, &s);
        uint64_t filled = s.bodies + s.answers + s.streams + s.waiting + s.events + 2 * s.log;
        assert_true(filled + (uint64_t)s.http * 65536 <= memory / 4 + memory / 32);
        assert_true(s.http >= 128);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_shares_never_exceed_the_limit),
        cmocka_unit_test(a_usual_and_an_endless_limit_are_shared_as_documented),
        cmocka_unit_test(it_is_tight_before_it_is_full),
        cmocka_unit_test(with_little_memory_clients_can_fill_only_their_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
