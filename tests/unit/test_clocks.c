/* SPDX-License-Identifier: Apache-2.0
 * Whether a master's clock agrees with those of the others. */
#include "../lib/cmocka_all.h"

#include "base/clock.h"
#include "consensus/replica/clocks.h"

#define WALL   INT64_C(1800000000000)
#define MONO   1000000
#define DAY    INT64_C(86400000)
#define YEAR   INT64_C(31536000000)
#define SILENT (-WALL)

static int64_t ahead_ms;

/* The first voter is the one that judges. */
static enum clocks_verdict judge(const int64_t *offsets, unsigned count) {
    struct clock_reading voters[5] = {0};
    for (unsigned i = 0; i < count; i++)
        voters[i] = (struct clock_reading){(uint64_t)(WALL + offsets[i]), MONO};
    return clocks_judge(voters[0], voters, count, &ahead_ms);
}
#define JUDGE(...) judge((int64_t[]){__VA_ARGS__}, sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

static void the_median_decides(void **state) {
    (void)state;
    assert_int_equal(JUDGE(YEAR), CLOCKS_AGREE);
    assert_int_equal(JUDGE(0, YEAR, 0), CLOCKS_AGREE);
    assert_int_equal(JUDGE(0, YEAR, -YEAR), CLOCKS_AGREE);
    assert_int_equal(JUDGE(30000, 0, 0), CLOCKS_AGREE);
    assert_int_equal(JUDGE(-30000, 0, 0), CLOCKS_AGREE);
    assert_int_equal(JUDGE(30001, 0, 0), CLOCKS_DIFFER);
    assert_int_equal(JUDGE(-30001, 0, 0), CLOCKS_DIFFER);
    assert_int_equal(ahead_ms, -30001);
    assert_int_equal(JUDGE(YEAR, 0, YEAR, 0, 0), CLOCKS_DIFFER);
    assert_int_equal(ahead_ms, YEAR);
}

static void of_two_that_differ_neither_is_trusted(void **state) {
    (void)state;
    assert_int_equal(JUDGE(0, YEAR, SILENT), CLOCKS_DIFFER);
    assert_int_equal(JUDGE(YEAR, 0, SILENT), CLOCKS_DIFFER);
    assert_int_equal(JUDGE(0, 5, SILENT), CLOCKS_AGREE);
}

static void a_minority_decides_nothing(void **state) {
    (void)state;
    assert_int_equal(JUDGE(0, SILENT), CLOCKS_UNKNOWN);
    assert_int_equal(JUDGE(0, SILENT, SILENT), CLOCKS_UNKNOWN);
    assert_int_equal(JUDGE(0, YEAR, SILENT, SILENT, SILENT), CLOCKS_UNKNOWN);
}

static enum clocks_verdict later(uint64_t passed_ms, uint64_t jump_ms) {
    const struct clock_reading voters[] = {{WALL + passed_ms + jump_ms, MONO + passed_ms}, {WALL, MONO}, {WALL, MONO}};
    return clocks_judge(voters[0], voters, 3, &ahead_ms);
}

static void readings_run_on_until_they_are_too_old(void **state) {
    (void)state;
    assert_int_equal(later(CLOCKS_FRESH_MS, 0), CLOCKS_AGREE);
    assert_int_equal(later(CLOCKS_FRESH_MS + 1, 0), CLOCKS_UNKNOWN);
    assert_int_equal(later(1, 31000), CLOCKS_DIFFER);
}

/* Returns how far the majority's time is ahead of WALL, five seconds after the readings were taken. */
static int64_t majority(const int64_t *offsets, unsigned count) {
    struct clock_reading voters[5] = {0};
    for (unsigned i = 0; i < count; i++)
        voters[i] = (struct clock_reading){(uint64_t)(WALL + offsets[i]), MONO};
    const struct clock_reading found = clocks_majority(voters, count, MONO + 5000);
    return found.wall_ms ? (int64_t)found.wall_ms - 5000 - WALL : SILENT;
}
#define MAJORITY(...) majority((int64_t[]){__VA_ARGS__}, sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t))

static void only_a_majority_of_all_voters_sets_the_time(void **state) {
    (void)state;
    assert_int_equal(MAJORITY(YEAR, 0, 0), 0);
    assert_int_equal(MAJORITY(-YEAR, 7, 9), 7);
    assert_int_equal(MAJORITY(0, 0, SILENT), 0);
    assert_int_equal(MAJORITY(YEAR, -YEAR, 0, 0, 0), 0);
    assert_int_equal(MAJORITY(YEAR, 0, SILENT), SILENT);
    assert_int_equal(MAJORITY(YEAR, 0, -YEAR), SILENT);
    assert_int_equal(MAJORITY(YEAR, 0, 0, SILENT, SILENT), SILENT);
    assert_int_equal(MAJORITY(YEAR, YEAR, 0, 0), SILENT);
    assert_int_equal(MAJORITY(0, 0), SILENT);
    assert_int_equal(MAJORITY(0), SILENT);
}

static void the_wall_clock_follows_a_reference_only_beyond_the_tolerance(void **state) {
    (void)state;
    const uint64_t begin_ms = clock_system_ms();
    clock_wall_follow(begin_ms + YEAR, clock_mono_ms(), CLOCKS_TOLERANCE_MS);
    assert_in_range(clock_wall_ms(), begin_ms + YEAR, begin_ms + YEAR + DAY);
    assert_in_range(clock_system_ms(), begin_ms, begin_ms + DAY);
    clock_wall_follow(begin_ms + 2 * DAY, clock_mono_ms(), 3 * DAY);
    assert_in_range(clock_wall_ms(), begin_ms, begin_ms + DAY);
    clock_wall_follow(0, clock_mono_ms(), CLOCKS_TOLERANCE_MS);
    assert_in_range(clock_wall_ms(), begin_ms, begin_ms + DAY);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_median_decides),
        cmocka_unit_test(of_two_that_differ_neither_is_trusted),
        cmocka_unit_test(a_minority_decides_nothing),
        cmocka_unit_test(readings_run_on_until_they_are_too_old),
        cmocka_unit_test(only_a_majority_of_all_voters_sets_the_time),
        cmocka_unit_test(the_wall_clock_follows_a_reference_only_beyond_the_tolerance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
