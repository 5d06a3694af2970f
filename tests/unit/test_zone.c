/* SPDX-License-Identifier: Apache-2.0
 * The calendar and the zone files, against the C library and against hostile input. */
#include "../lib/cmocka_all.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "services/spec/calendar.h"
#include "services/spec/zones.h"

#define ZONEINFO "/usr/share/zoneinfo/"
#define YEAR_S   INT64_C(31556952)
#define STEP_S   (61 * DAY_S + 1)

static void the_calendar_is_that_of_the_c_library(void **state) {
    (void)state;
    for (int64_t day = -800; day < CALENDAR_END_S / DAY_S; day += day < 50000 ? 1 : 97) {
        struct tm tm;
        gmtime_r(&(time_t){day * DAY_S}, &tm);
        struct date date = calendar_date(day), wanted = {tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday};
        assert_memory_equal(&date, &wanted, sizeof date);
        assert_int_equal(calendar_days(date), day);
        assert_int_equal(calendar_weekday(day), tm.tm_wday);
    }
}

static long offset_compare(const struct zone *zone, time_t at) {
    struct tm tm;
    localtime_r(&at, &tm);
    if (zone_offset(zone, at) != tm.tm_gmtoff)
        fail_msg("%s at %ld: %d, wanted %ld", getenv("TZ"), (long)at, zone_offset(zone, at), tm.tm_gmtoff);
    return tm.tm_gmtoff;
}

/* Compares every two months up to 2066, and narrows each change down to its second. */
static void zone_compare(const struct zone *zone, const char *tz, time_t from) {
    assert_int_equal(setenv("TZ", tz, 1), 0);
    tzset();
    for (time_t at = from; at < 96 * YEAR_S; at += STEP_S) {
        long before = offset_compare(zone, at);
        if (zone_offset(zone, at + STEP_S) == before) continue;
        for (time_t low = at, high = at + STEP_S; high - low > 1;) {
            time_t middle = low + (high - low) / 2;
            *(offset_compare(zone, middle) == before ? &low : &high) = middle;
        }
    }
    offset_compare(zone, CALENDAR_END_S - 180 * DAY_S);
}

static struct zones *zones;
static unsigned compared;

static int file_compare(const char *path, const struct stat *st, int kind, struct FTW *walk) {
    const struct zone *zone = NULL;
    struct err err;
    (void)st;
    (void)walk;
    if (kind != FTW_F) return 0;
    const char *name = path + strlen(ZONEINFO);
    if (*name < 'A' || *name > 'Z' || !strchr(name, '/')) return 0;
    if (zones_find(zones, name, &zone, &err)) fail_msg("%s", err.text);
    zone_compare(zone, name, 0);
    compared++;
    return 0;
}

static void every_zone_is_that_of_the_c_library(void **state) {
    (void)state;
    zones = zones_new();
    assert_int_equal(nftw(ZONEINFO, file_compare, 8, FTW_PHYS), 0);
    assert_true(compared > 300);
    print_message("%u zones\n", compared);
    zones_free(zones);
}

/* A file with one type and no changes. NULL: it is refused. */
static struct zone *of_rule(const char *rule) {
    uint8_t file[512] = {'T', 'Z', 'i', 'f', '2', [44] = 'T', 'Z', 'i', 'f', '2', [44 + 39] = 1};
    struct zone *zone = NULL;
    size_t len = 94 + (size_t)snprintf((char *)file + 94, sizeof file - 94, "\n%s\n", rule);
    return zone_read(file, len, &zone, NULL) ? NULL : zone;
}

static void rules_of_every_form_are_read(void **state) {
    (void)state;
    static const char *const rules[] = {
        "AAA3BBB,J59/0,J300", "AAA3BBB,J60,J300/25",           "AAA-3BBB,59,300/1:30:15",
        "<+0545>-5:45",       "AAA2BBB,M3.5.0/-1,M12.3.6/100", "AAA-1BBB0,M10.5.0,M2.5.0/1"};
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        struct zone *zone = of_rule(rules[i]);
        assert_non_null(zone);
        zone_compare(zone, rules[i], YEAR_S);
        zone_free(zone);
    }
}

static void wrong_rules_are_refused(void **state) {
    (void)state;
    static const char *const rules[] = {
        "A",         "1",           "<A1",           "A25",          "A1:60",        "A1B",          "A1B,J1",
        "A1B,J0,J9", "A1B,1,366",   "A1B,M13.1.0,9", "A1B,M0.1.0,9", "A1B,M1.6.0,9", "A1B,M1.1.7,9", "A1B,1/168,9",
        "A1B,1,9,",  "A99999999999"};
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (of_rule(rules[i])) fail_msg("%s", rules[i]);
}

static void damaged_files_are_refused_or_harmless(void **state) {
    (void)state;
    static uint8_t data[ZONE_BYTES_MAX];
    struct zone *zone;
    FILE *file = fopen(ZONEINFO "Europe/Berlin", "re");
    assert_non_null(file);
    size_t len = fread(data, 1, sizeof data, file);
    (void)fclose(file);
    for (size_t i = 0; i < len; i++) {
        assert_int_equal(zone_read(data, i, &zone, NULL), ERR_PARSE);
        data[i] ^= 0xff;
        if (zone_read(data, len, &zone, NULL) == 0) {
            for (int64_t at = 0; at < 80 * YEAR_S; at += YEAR_S * 5 / 2)
                assert_true(abs(zone_offset(zone, at)) <= ZONE_OFFSET_MAX_S);
            zone_free(zone);
        }
        data[i] ^= 0xff;
    }
    /* Zeros in place of the rule's end must not pass for a zone without daylight saving. */
    size_t summer = strlen("CEST,M3.5.0,M10.5.0/3");
    memset(data + len - 1 - summer, 0, summer);
    assert_int_equal(zone_read(data, len, &zone, NULL), ERR_PARSE);
}

static void only_names_of_zones_are_opened(void **state) {
    (void)state;
    static const char *const names[] = {"",          "/etc/passwd", "Europe/../UTC", "localtime",
                                        "right/UTC", "Europe",      "Mars/Olympus",  "Europe/Berlin\n"};
    const struct zone *zone;
    zones = zones_new();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(zones_find(zones, names[i], &zone, NULL), ERR_INVALID);
    zones_free(zones);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_calendar_is_that_of_the_c_library), cmocka_unit_test(every_zone_is_that_of_the_c_library),
        cmocka_unit_test(rules_of_every_form_are_read),          cmocka_unit_test(wrong_rules_are_refused),
        cmocka_unit_test(damaged_files_are_refused_or_harmless), cmocka_unit_test(only_names_of_zones_are_opened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
