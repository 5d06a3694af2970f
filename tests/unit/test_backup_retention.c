/* SPDX-License-Identifier: Apache-2.0
 * Retention of cluster backups: examples, and three years of hourly backups with outages and clock errors. */
#include "../lib/cmocka_all.h"

#include <stdbool.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "backup/retention.h"
#include "base/array.h"
#include "base/rng.h"

#define HOUR_MS UINT64_C(3600000)
#define DAY_MS  (24 * HOUR_MS)
#define NOON_MS UINT64_C(1798891200000) /* Saturday, 2 January 2027 */

typedef Conclave__Backup__Entry Entry;
typedef Conclave__Backup__Retention Retention;

/* ---- examples ---- */

/* A year of hourly backups; the position in `hourly` is the age in hours. */
static Entry hourly[365 * 24], *selected[ARRAY_SIZE(hourly)];

static int hourly_setup(void **state) {
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(hourly); i++)
        hourly[i] = (Entry){.snapshot = "", .index = 10000 - i, .wall_ms = NOON_MS - i * HOUR_MS};
    return 0;
}

/* The cluster has written the `total` latest of these backups. */
static void assert_kept(const Retention *retention, size_t total, const size_t *ages, size_t count) {
    for (size_t i = 0; i < total; i++)
        selected[total - 1 - i] = &hourly[i];
    backup_entries_sort(selected, total);
    assert_int_equal(backup_retention_select(retention, selected, total), count);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(selected[i] - hourly, ages[i]);
}

#define YEAR              ARRAY_SIZE(hourly)
#define EVENING(days_ago) ((days_ago)*24 - 11)

static void the_last_backup_of_each_period_is_kept(void **state) {
    static const size_t ages[] = {0,           EVENING(1),  EVENING(2),  EVENING(3),  EVENING(4),
                                  EVENING(5),  EVENING(6),  EVENING(13), EVENING(20), EVENING(33),
                                  EVENING(63), EVENING(94), EVENING(124)};
    (void)state;
    assert_kept(&(Retention)CONCLAVE__BACKUP__RETENTION__INIT, YEAR, ages, ARRAY_SIZE(ages));
}

static void the_latest_backup_survives_any_policy_and_clock(void **state) {
    (void)state;
    hourly[0].wall_ms = 0;
    hourly[5].wall_ms = UINT64_MAX;
    assert_kept(&(Retention){.last = 0}, YEAR, (size_t[]){0}, 1);
}

static void the_last_backup_before_a_restore_is_kept(void **state) {
    (void)state;
    hourly[0].incarnation = 1;
    hourly[0].index = 5;
    assert_kept(&(Retention){.daily = 2}, YEAR, (size_t[]){0, 1, EVENING(1)}, 3);
}

static void the_oldest_backup_with_data_is_kept_while_weeks_or_months_are_unused(void **state) {
    (void)state;
    for (size_t i = 0; i < 99; i++)
        hourly[i].volumes = 1;
    assert_kept(&(Retention){.daily = 1, .weekly = 2}, 100, (size_t[]){0, 98}, 2);
    assert_kept(&(Retention){.daily = 1, .weekly = 1}, 100, (size_t[]){0}, 1);
}

static void a_date_from_the_future_displaces_no_backup(void **state) {
    (void)state;
    hourly[0].wall_ms += 400 * DAY_MS;
    assert_kept(&(Retention){.monthly = 2}, YEAR, (size_t[]){0, 1, EVENING(2), EVENING(33)}, 4);
}

static void a_clock_that_alternates_between_two_days_leaves_a_third(void **state) {
    (void)state;
    for (size_t i = 1; i < 12; i += 2)
        hourly[i].wall_ms -= DAY_MS;
    for (size_t i = 0; i < YEAR; i++)
        selected[i] = &hourly[i];
    const size_t count = backup_retention_select(&(Retention){.daily = 3}, selected, YEAR);
    assert_in_range(count, 3, 3 + 4 * 3);
    assert_true(selected[count - 1] - hourly >= EVENING(2));
}

static void a_backup_with_a_wrong_date_expires_too(void **state) {
    (void)state;
    hourly[EVENING(2)].wall_ms += 400 * DAY_MS;
    assert_kept(&(Retention){.daily = 2}, YEAR, (size_t[]){0, EVENING(1)}, 2);
}

/* ---- three years ---- */

#define HOURS      (3 * 365 * 24)
#define STORED_MAX 1000
#define EXTRAS_MAX 32
#define SEEDS      40

enum rule { DAILY, WEEKLY, MONTHLY, RULES };

struct target {
    Entry written[HOURS];      /* by the hour of the true time */
    Entry *stored[STORED_MAX]; /* the latest first */
    size_t count;
};

static struct target faulty, exact; /* The same cluster, with its own clock and with a correct one. */

static uint64_t period_of(enum rule rule, uint64_t wall_ms) {
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm date;
    assert_non_null(gmtime_r(&seconds, &date));
    if (rule == MONTHLY) return (uint64_t)date.tm_year * 12 + (uint64_t)date.tm_mon;
    return wall_ms / DAY_MS - (rule == WEEKLY ? (uint64_t)(date.tm_wday + 6) % 7 : 0);
}

static void target_write(struct target *t, size_t hour, uint64_t wall_ms) {
    assert_true(t->count < STORED_MAX);
    t->written[hour] = (Entry){.snapshot = "", .index = hour, .wall_ms = wall_ms};
    memmove(t->stored + 1, t->stored, t->count++ * sizeof(Entry *));
    t->stored[0] = &t->written[hour];
}

static size_t distinct_periods(const struct target *t, enum rule rule) {
    uint64_t periods[STORED_MAX];
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        size_t k = 0;
        periods[count] = period_of(rule, t->stored[i]->wall_ms);
        while (periods[k] != periods[count])
            k++;
        count += k == count;
    }
    return count;
}

static void target_prune(struct target *t, const Retention *policy) {
    const size_t promised[RULES] = {policy->daily, policy->weekly, policy->monthly};
    size_t before[RULES];
    for (enum rule rule = DAILY; rule < RULES; rule++)
        before[rule] = distinct_periods(t, rule);
    t->count = backup_retention_select(policy, t->stored, t->count);
    for (enum rule rule = DAILY; rule < RULES; rule++)
        assert_true(distinct_periods(t, rule) >= MIN(before[rule], promised[rule]));
    assert_true(t->count <=
                policy->last + promised[DAILY] + promised[WEEKLY] + promised[MONTHLY] + RULES * EXTRAS_MAX + 1);
}

static bool is_stored(const struct target *t, size_t hour) {
    for (size_t i = 0; i < t->count; i++)
        if (t->stored[i]->index == hour) return true;
    return false;
}

static bool has_true_date(size_t hour) {
    return faulty.written[hour].wall_ms == exact.written[hour].wall_ms;
}

/* Compares the backups that end a day. If one or its successor has a wrong date, a neighbor ends the period instead. */
static void assert_no_backup_is_lost(uint64_t seed) {
    for (size_t i = 0; i < exact.count; i++) {
        const Entry *entry = exact.stored[i];
        if (entry->wall_ms % DAY_MS != 23 * HOUR_MS || !has_true_date(entry->index)) continue;
        if (i > 0 && !has_true_date(entry->index + 1)) continue;
        if (!is_stored(&faulty, entry->index))
            fail_msg("seed %d: the backup of hour %d is missing", (int)seed, (int)entry->index);
    }
}

struct accidents {
    uint64_t error_min_ms, error_hours_max; /* the size and the duration of a clock error */
    uint64_t calm_hours_min;                /* between two of them */
    uint64_t outages;                       /* in 100,000 hours */
    bool compares;
};

static void years_run(uint64_t seed, const struct accidents *accidents) {
    struct rng rng;
    rng_seed(&rng, seed);
    const Retention policy = {.last = (uint32_t)rng_between(&rng, 1, 24),
                              .daily = (uint32_t)rng_between(&rng, 7, 14),
                              .weekly = (uint32_t)rng_between(&rng, 2, 8),
                              .monthly = (uint32_t)rng_between(&rng, 2, 12)};
    uint64_t offset_ms = 0, change_hour = rng_below(&rng, 2000), outage_end = 0;
    faulty.count = exact.count = 0;
    for (size_t hour = 0; hour < HOURS; hour++) {
        if (hour == change_hour && offset_ms) {
            offset_ms = 0;
            change_hour += accidents->calm_hours_min + rng_between(&rng, 1, 1000);
        } else if (hour == change_hour) {
            offset_ms = accidents->error_min_ms + rng_below(&rng, DAY_MS << rng_below(&rng, 14));
            if (rng_below(&rng, 2)) offset_ms = UINT64_MAX - offset_ms; /* The clock is behind. */
            change_hour += rng_between(&rng, 1, accidents->error_hours_max);
        }
        if (rng_below(&rng, 100000) < accidents->outages) outage_end = hour + rng_below(&rng, 1500);
        if (hour < outage_end) continue;
        target_write(&faulty, hour, NOON_MS + hour * HOUR_MS + offset_ms);
        target_write(&exact, hour, NOON_MS + hour * HOUR_MS);
        if (rng_below(&rng, 24) > 0 && faulty.count < 200) continue;
        target_prune(&faulty, &policy);
        target_prune(&exact, &policy);
        if (accidents->compares) assert_no_backup_is_lost(seed);
    }
}

static void each_rule_keeps_the_distinct_periods_that_it_promises(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        years_run(seed, &(struct accidents){.error_min_ms = 1, .error_hours_max = 1 << seed % 12, .outages = 30});
}

static void a_wrong_clock_costs_no_backup(void **state) {
    const struct accidents accidents = {
        .error_min_ms = 2 * DAY_MS, .error_hours_max = 5 * 24, .calm_hours_min = 60 * 24, .compares = true};
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        years_run(seed, &accidents);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_last_backup_of_each_period_is_kept, hourly_setup),
        cmocka_unit_test_setup(the_latest_backup_survives_any_policy_and_clock, hourly_setup),
        cmocka_unit_test_setup(the_last_backup_before_a_restore_is_kept, hourly_setup),
        cmocka_unit_test_setup(the_oldest_backup_with_data_is_kept_while_weeks_or_months_are_unused, hourly_setup),
        cmocka_unit_test_setup(a_date_from_the_future_displaces_no_backup, hourly_setup),
        cmocka_unit_test_setup(a_clock_that_alternates_between_two_days_leaves_a_third, hourly_setup),
        cmocka_unit_test_setup(a_backup_with_a_wrong_date_expires_too, hourly_setup),
        cmocka_unit_test(each_rule_keeps_the_distinct_periods_that_it_promises),
        cmocka_unit_test(a_wrong_clock_costs_no_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
