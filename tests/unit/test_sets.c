/* SPDX-License-Identifier: Apache-2.0
 * The set of numbers and the ranking, against plain arrays. */
#include "../lib/cmocka_all.h"

#include "base/bits.h"
#include "base/ranking.h"
#include "base/rng.h"

#define SIZE 400

static uint64_t plain_next(const bool *has, const bool *except, uint64_t after) {
    for (uint64_t n = after + 1; n < SIZE; n++)
        if (has[n] && !(except && except[n])) return n;
    return 0;
}

static void a_set_has_what_was_added_and_walks_in_order(void **unused) {
    struct bits sets[2] = {{0}};
    bool plain[2][SIZE] = {{0}};
    struct rng rng;
    (void)unused;
    rng_seed(&rng, 1);
    for (unsigned step = 0; step < 40000; step++) {
        uint64_t n = 1 + rng_below(&rng, SIZE - 1), which = rng_below(&rng, 2), count = 0;
        bool adds = rng_below(&rng, 100) < (step / 2000 % 2 ? 1 : 60);
        assert_int_equal(adds ? bits_add(&sets[which], n) : bits_drop(&sets[which], n), plain[which][n] != adds);
        plain[which][n] = adds;
        if (step % 5000 == 0) bits_add_all(&sets[0], &sets[1]);
        for (unsigned i = 0; i < SIZE; i++)
            count += plain[0][i] |= step % 5000 == 0 && plain[1][i];
        assert_int_equal(sets[0].count, count);
        assert_int_equal(bits_has(&sets[0], n), plain[0][n]);
        assert_int_equal(bits_next(&sets[0], n - 1), plain_next(plain[0], NULL, n - 1));
        assert_int_equal(bits_next_except(&sets[0], &sets[1], n), plain_next(plain[0], plain[1], n));
    }
    bits_clear(&sets[0]);
    bits_clear(&sets[1]);
}

static void taking_goes_round(void **unused) {
    struct bits set = {0};
    uint64_t cursor = 5;
    (void)unused;
    assert_true(bits_add(&set, 3) && bits_add(&set, UINT64_C(1) << 50));
    assert_int_equal(bits_take(&set, &cursor), UINT64_C(1) << 50);
    assert_int_equal(bits_take(&set, &cursor), 3);
    assert_int_equal(bits_take(&set, &cursor), 0);
    bits_clear(&set);
}

static void a_ranking_is_sorted_by_key_and_then_by_arrival(void **unused) {
    static struct ranked entries[SIZE];
    unsigned came[SIZE] = {0};
    struct ranking ranking = {0};
    struct rng rng;
    (void)unused;
    rng_seed(&rng, 2);
    for (unsigned step = 1; step < 5000; step++) {
        uint64_t n = rng_below(&rng, SIZE), from = rng_below(&rng, 50), expected = 0, count = 0;
        came[n] = rng_below(&rng, 3) ? step : 0;
        if (came[n])
            ranking_put(&ranking, &entries[n], rng_below(&rng, 50));
        else
            ranking_remove(&ranking, &entries[n]);
        for (unsigned i = 0; i < SIZE; i++)
            expected += came[i] && entries[i].key >= from;
        for (const struct ranked *at = ranking_from(&ranking, from), *next; at; at = next, count++) {
            next = ranked_next(at);
            assert_true(came[at - entries] && at->key >= from);
            assert_true(!next || at->key < next->key ||
                        (at->key == next->key && came[at - entries] < came[next - entries]));
        }
        assert_int_equal(count, expected);
    }
}

#define TEST(name) cmocka_unit_test(name)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_set_has_what_was_added_and_walks_in_order),
        TEST(taking_goes_round),
        TEST(a_ranking_is_sorted_by_key_and_then_by_arrival),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
