/* SPDX-License-Identifier: Apache-2.0
 * Cron entries: what is read, and when it is due, also where clocks change. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/rng.h"
#include "services/spec/calendar.h"
#include "services/spec/zones.h"

static struct cron entry(const char *text) {
    struct cron cron = {0};
    struct err err;
    if (cron_read(text, &cron, &err)) fail_msg("%s", err.text);
    return cron;
}

static uint64_t utc(const char *text) {
    struct tm tm = {0};
    assert_non_null(strptime(text, strlen(text) > 16 ? "%F %T" : "%F %R", &tm));
    return (uint64_t)timegm(&tm);
}

/* Each moment, in UTC, must be the next due one after the one before. */
static void due(const char *text, const char *zone_name, const char *const *moments) {
    struct zones *zones = zones_new();
    const struct zone *zone = NULL;
    const struct cron cron = entry(text);
    assert_int_equal(zones_find(zones, zone_name, &zone, NULL), 0);
    for (; moments[1]; moments++)
        if (cron_next(&cron, zone, utc(moments[0])) != utc(moments[1]))
            fail_msg("'%s' is not next due at %s", text, moments[1]);
    zones_free(zones);
}
#define DUE(text, zone, ...) due(text, zone, (const char *const[]){__VA_ARGS__, NULL})

static void entries_mean_what_crontab_says(void **state) {
    (void)state;
    DUE("5-25/20,59 3 * * *", "UTC", "2027-01-01 00:00", "2027-01-01 03:05", "2027-01-01 03:25", "2027-01-01 03:59");
    DUE("10/40 * * * * *", "UTC", "2027-01-01 00:00:10", "2027-01-01 00:00:50", "2027-01-01 00:01:10");
    DUE("\t0 0  * FEB sat-sun ", "UTC", "2027-01-01 00:00", "2027-02-06 00:00", "2027-02-07 00:00", "2027-02-13 00:00");
    DUE("0 0 5 * 7", "UTC", "2027-01-01 00:00", "2027-01-03 00:00", "2027-01-05 00:00", "2027-01-10 00:00");
    DUE("0 0 */2 * 0", "UTC", "2027-01-01 00:00", "2027-01-03 00:00", "2027-01-17 00:00");
    DUE("0 0 29 2 */7", "UTC", "2088-02-29 00:00", "2128-02-29 00:00");
    DUE("@monthly", "Asia/Kathmandu", "2027-01-01 00:00", "2027-01-31 18:15");
}

static void spaces_around_a_word_do_not_count(void **state) {
    (void)state;
    DUE(" @weekly ", "UTC", "2027-01-01 00:00", "2027-01-03 00:00");
}

static void a_step_from_a_weekday_ends_on_saturday(void **state) {
    (void)state;
    DUE("0 0 * * mon/2", "UTC", "2027-01-01 00:00", "2027-01-04 00:00", "2027-01-06 00:00", "2027-01-08 00:00");
    DUE("0 0 * * 7/2", "UTC", "2027-01-01 00:00", "2027-01-03 00:00");
}

static void wrong_entries_are_refused(void **state) {
    (void)state;
    static const char *const texts[] = {
        "",           "* * * *",     "* * * * * * *", "60 * * * *",        "* 24 * * *", "* * 0 * *",  "* * * 13 *",
        "* * * * 8",  "*/0 * * * *", "*/90 * * * *",  "5-1 * * * *",       "1- * * * *", "-1 * * * *", "1, * * * *",
        "/5 * * * *", "** * * * *",  "* * * * mo",    "* * * mon *",       "0 0 30 2 *", "0 0 L * *",  "@reboot",
        "@daily 5",   "@dai",        "* * * * 8/2",   "4294967296 * * * *"};
    struct cron cron;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (cron_read(texts[i], &cron, NULL) != ERR_INVALID) fail_msg("'%s'", texts[i]);
    static const char *const foreign[][2] = {{"@every 10m", "@every is not"},
                                             {"CRON_TZ=UTC 0 3 * * *", "--zone"},
                                             {"0 3 * * * /bin/backup", "the command"},
                                             {"0 3 * * * backup now", "the command"},
                                             {"0 0 L * *", "L, W and #"},
                                             {"0 0 * * 5#2", "L, W and #"}};
    struct err err;
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        if (cron_read(foreign[i][0], &cron, &err) == 0 || !strstr(err.text, foreign[i][1]))
            fail_msg("'%s'", foreign[i][0]);
    assert_int_equal(cron_read("0 0 3 * JUL WED,mon", &cron, NULL), 0);
}

static void nothing_is_due_after_the_calendar(void **state) {
    (void)state;
    const struct cron cron = entry("* * * * * *");
    assert_int_equal(cron_next(&cron, NULL, CALENDAR_END_S - 1), CRON_NEVER);
    assert_int_equal(cron_next(&cron, NULL, UINT64_MAX), CRON_NEVER);
}

static void a_time_that_is_left_out_is_due_right_after_the_gap(void **state) {
    (void)state;
    DUE("15,30 2 * * *", "Europe/Berlin", "2024-03-30 01:30", "2024-03-31 01:00", "2024-04-01 00:15");
    DUE("15 2 * * *", "Australia/Lord_Howe", "2024-10-04 15:45", "2024-10-05 15:30", "2024-10-06 15:15");
    DUE("@daily", "America/Sao_Paulo", "2018-11-03 03:00", "2018-11-04 03:00", "2018-11-05 02:00");
    DUE("0 12 * * *", "Pacific/Apia", "2011-12-29 22:00", "2011-12-30 10:00", "2011-12-30 22:00"); /* a whole day */
}

static void an_hourly_entry_gets_no_extra_run_at_the_gap(void **state) {
    (void)state;
    DUE("30 * * * *", "Europe/Berlin", "2024-03-30 23:30", "2024-03-31 00:30", "2024-03-31 01:30");
}

static void a_time_that_comes_twice_is_due_twice_only_for_a_star(void **state) {
    (void)state;
    DUE("30 2 * * *", "Europe/Berlin", "2024-10-26 00:30", "2024-10-27 00:30", "2024-10-28 01:30");
    DUE("30 * * * *", "Europe/Berlin", "2024-10-26 23:30", "2024-10-27 00:30", "2024-10-27 01:30", "2024-10-27 02:30");
    DUE("45 1 * * *", "Australia/Lord_Howe", "2024-04-05 14:45", "2024-04-06 14:45", "2024-04-07 15:15");
    DUE("@daily", "America/Havana", "2024-11-02 04:00", "2024-11-03 04:00", "2024-11-04 05:00");
    DUE("30 23 * * *", "America/Sao_Paulo", "2019-02-16 01:30", "2019-02-17 01:30", "2019-02-18 02:30");
}

/* ---- against a walk that looks at the clock every minute ---- */

static bool matches(const struct cron *cron, time_t local) {
    struct tm tm;
    const uint64_t *v = cron->values;
    gmtime_r(&local, &tm);
    bool day = v[CRON_DAY] >> tm.tm_mday & 1, weekday = v[CRON_WEEKDAY] >> tm.tm_wday & 1;
    if (!(v[CRON_MINUTE] >> tm.tm_min & v[CRON_HOUR] >> tm.tm_hour & v[CRON_MONTH] >> (tm.tm_mon + 1) & 1))
        return false;
    return cron->star[CRON_DAY] || cron->star[CRON_WEEKDAY] ? day && weekday : day || weekday;
}

/* Returns how many moments were due. */
static unsigned walk(const char *text, const struct zone *zone, uint64_t from, uint64_t to, struct rng *rng) {
    const struct cron cron = entry(text);
    time_t highest = (time_t)from + zone_offset(zone, (time_t)from);
    uint64_t last = from, first = 0;
    unsigned count = 0;
    for (uint64_t at = from + 60; at <= to; at += 60) {
        time_t local = (time_t)at + zone_offset(zone, (time_t)at);
        bool is_due = cron.star[CRON_HOUR] && matches(&cron, local);
        for (; highest < local; highest += 60)
            is_due |= !cron.star[CRON_HOUR] && matches(&cron, highest + 60);
        if (!is_due) continue;
        if (cron_next(&cron, zone, last) != at || cron_next(&cron, zone, at - 1) != at ||
            cron_next(&cron, zone, rng_between(rng, last, at - 1)) != at)
            fail_msg("'%s' is not next due at %llu", text, (unsigned long long)at);
        if (count++ == 0) first = at;
        last = at;
    }
    assert_true(cron_next(&cron, zone, last) > to);
    if (count) assert_int_equal(cron_latest(&cron, zone, first, to), last);
    return count;
}

static void due_moments_are_those_of_a_walk(void **state) {
    (void)state;
    static const char *const changes[][2] = {
        {"Europe/Berlin", "2024-03-31 00:00"},       {"Europe/Berlin", "2024-10-27 00:00"},
        {"Europe/Dublin", "2050-10-30 00:00"},       {"Australia/Lord_Howe", "2024-04-07 00:00"},
        {"Australia/Lord_Howe", "2024-10-06 00:00"}, {"Pacific/Apia", "2011-12-30 00:00"},
        {"America/Sao_Paulo", "2018-11-04 00:00"},   {"America/Sao_Paulo", "2019-02-17 00:00"},
        {"America/St_Johns", "2010-03-14 00:00"},    {"America/St_Johns", "2010-11-07 00:00"},
        {"America/Havana", "2024-11-03 00:00"},      {"America/Nuuk", "2024-03-31 00:00"},
        {"Antarctica/Troll", "2024-10-27 00:00"},    {"Antarctica/Casey", "2010-03-05 00:00"}};
    static const char *const minutes[] = {"0", "1,59", "*/15"}, *const hours[] = {"*", "*/2", "0",   "1",
                                                                                  "2", "23",  "0-23"};
    static const char *const days[] = {"* * *", "* * sun", "30 * sat"};
    struct zones *zones = zones_new();
    struct rng rng;
    unsigned count = 0;
    rng_seed(&rng, 1);
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        const struct zone *zone = NULL;
        uint64_t day = utc(changes[i][1]);
        assert_int_equal(zones_find(zones, changes[i][0], &zone, NULL), 0);
        for (unsigned k = 0; k < 3 * 7 * 3; k++) {
            char text[64];
            (void)snprintf(text, sizeof text, "%s %s %s", minutes[k % 3], hours[k / 3 % 7], days[k / 21]);
            count += walk(text, zone, day - 2 * DAY_S, day + 2 * DAY_S, &rng);
        }
    }
    print_message("%u due moments\n", count);
    assert_true(count > 10000);
    zones_free(zones);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_mean_what_crontab_says),
        cmocka_unit_test(spaces_around_a_word_do_not_count),
        cmocka_unit_test(a_step_from_a_weekday_ends_on_saturday),
        cmocka_unit_test(wrong_entries_are_refused),
        cmocka_unit_test(nothing_is_due_after_the_calendar),
        cmocka_unit_test(a_time_that_is_left_out_is_due_right_after_the_gap),
        cmocka_unit_test(an_hourly_entry_gets_no_extra_run_at_the_gap),
        cmocka_unit_test(a_time_that_comes_twice_is_due_twice_only_for_a_star),
        cmocka_unit_test(due_moments_are_those_of_a_walk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
