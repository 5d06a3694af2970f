/* SPDX-License-Identifier: Apache-2.0 */
#include "../lib/cmocka_all.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alarm_quota.h"
#include "base/alarms.h"
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/flags.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/latency.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/nearest.h"
#include "base/number.h"
#include "base/rng.h"

static void a_buffer_never_grows_past_its_maximum(void **state) {
    (void)state;
    struct buf b;
    buf_init(&b, 10);
    assert_int_equal(buf_append(&b, "12345678", 8), 0);
    assert_int_equal(buf_append(&b, "abc", 3), ERR_LIMIT);
    assert_int_equal(b.len, 8);
    assert_int_equal(buf_append(&b, "a", 1), ERR_LIMIT); /* stays failed until cleared */
    buf_clear(&b);
    assert_int_equal(buf_append(&b, "abc", 3), 0);
    buf_done(&b);
}

static void a_buffer_formats_text_longer_than_its_scratch(void **state) {
    (void)state;
    struct buf b;
    char text[600];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    buf_init(&b, 1000);
    assert_int_equal(buf_printf(&b, "%s", text), 0);
    assert_int_equal(b.len, 599);
    assert_memory_equal(b.data, text, 599);
    buf_done(&b);
}

static void crc32c_matches_its_check_value_in_any_split(void **state) {
    (void)state;
    assert_int_equal(crc32c(0, "123456789", 9), 0xE3069283u);
    for (size_t k = 0; k <= 9; k++)
        assert_int_equal(crc32c(crc32c(0, "123456789", k), &"123456789"[k], 9 - k), 0xE3069283u);
}

/* Long ones are summed in three streams, and sums can be joined without their bytes. */
static void crc32c_of_a_long_text_is_that_of_its_parts(void **state) {
    static uint8_t text[100003];
    (void)state;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (uint8_t)(i * i >> 3 ^ i);
    uint32_t small = 7;
    for (size_t at = 0; at < sizeof text; at += 1000)
        small = crc32c(small, text + at, sizeof text - at < 1000 ? sizeof text - at : 1000);
    assert_int_equal(crc32c(7, text, sizeof text), small);
    static const size_t splits[] = {0, 1, 15, 40000, 99999, sizeof text};
    for (size_t i = 0; i < sizeof splits / sizeof *splits; i++) {
        size_t a = splits[i], b = sizeof text - a;
        assert_int_equal(crc32c_join(crc32c(7, text, a), crc32c(0, text + a, b), b), small);
    }
}

static void the_sum_of_hashes_forgets_what_is_taken_out(void **state) {
    (void)state;
    struct hash128 a = hash128_of("a", 1), b = hash128_of("b", 1), sum = hash128_add(a, b);
    assert_false(hash128_equal(a, b));
    assert_true(hash128_equal(hash128_sub(sum, a), b));
    assert_true(hash128_equal(hash128_add(b, a), sum));
}

static void the_same_seed_gives_the_same_numbers(void **state) {
    (void)state;
    struct rng a, b;
    rng_seed(&a, 7);
    rng_seed(&b, 7);
    for (int i = 0; i < 100; i++)
        assert_true(rng_next(&a) == rng_next(&b));
    for (int i = 0; i < 1000; i++)
        assert_in_range(rng_between(&a, 5, 9), 5, 9);
}

static void an_error_gains_context_and_keeps_its_code(void **state) {
    (void)state;
    struct err err;
    assert_int_equal(err_sys(&err, EACCES, "opening %s", "x"), ERR_IO);
    assert_int_equal(err_wrap(&err, "starting task %s", "t9"), ERR_IO);
    assert_string_equal(err.text, "starting task t9: opening x: Permission denied");
    assert_int_equal(err_http_status(ERR_NOT_LEADER), 307);
    assert_string_equal(err_name(-12345), "UNKNOWN");
}

static void flags_change_nothing_unless_all_are_right(void **state) {
    (void)state;
    uint64_t port = 5050;
    const char *dir = NULL;
    bool chaos = false;
    const struct flag table[] = {
        {"port", FLAG_U64, &port, 1, 65535, false, "N", "where to listen"},
        {"dir", FLAG_STRING, &dir, 0, 0, true, "DIR", "where to keep data"},
        {"chaos", FLAG_BOOL, &chaos, 0, 0, false, "", "allow faults"},
        {0},
    };
    struct err err;
    int rest = 0;
    char *good[] = {"x", "--port=7", "--dir", "d", "--chaos", "operand"};
    char *bad_number[] = {"x", "--dir", "e", "--port", "70000"};
    char *unknown[] = {"x", "--dir=e", "--nope"};
    char *missing[] = {"x", "--port", "9"};
    assert_int_equal(flags_parse(table, 3, missing, &rest, &err), ERR_INVALID);
    assert_string_equal(err.text, "--dir is required");
    dir = "";
    assert_int_equal(flags_parse(table, 3, missing, &rest, &err), ERR_INVALID); /* an empty default is none */
    dir = NULL;
    assert_int_equal(flags_parse(table, 5, bad_number, &rest, &err), ERR_INVALID);
    assert_string_equal(err.text, "--port: 70000 is above the maximum of 65535");
    assert_int_equal(flags_parse(table, 3, unknown, &rest, &err), ERR_INVALID);
    assert_string_equal(err.text, "--nope: no such flag; valid flags: --port, --dir, --chaos, --help");
    assert_int_equal(port, 5050);
    assert_null(dir);
    assert_int_equal(flags_parse(table, 6, good, &rest, &err), 0);
    assert_int_equal(rest, 5);
    assert_int_equal(port, 7);
    assert_string_equal(dir, "d");
    assert_true(chaos);
}

static unsigned helps;

static void help_count(const struct flag *flags) {
    helps += flags->name != NULL;
}

/* Reads the words between blanks, and compares the operands with `wanted`. Returns what flags_parse does. */
static int flags_of(const struct flag *table, bool before, const char *line, const char *wanted, struct err *err) {
    char text[200], left[200] = "", *argv[20] = {(char[]){"x"}}, *at = text;
    int argc = 1, rest = 0;
    (void)snprintf(text, sizeof text, "%s", line);
    for (char *word; (word = strsep(&at, " "));)
        argv[argc++] = word;
    int rc = before ? flags_parse_before(table, 0, argc, argv, &rest, err) : flags_parse(table, argc, argv, &rest, err);
    for (int i = rest; rc == 0 && i < argc; i++)
        (void)snprintf(left + strlen(left), sizeof left - strlen(left), "%s%s", i > rest ? " " : "", argv[i]);
    if (rc == 0) assert_string_equal(left, wanted);
    return rc;
}

static void the_file_of_settings_is_no_value_of_a_switch(void **state) {
    (void)state;
    bool config = false;
    struct err err;
    const struct flag table[] = {{"config", FLAG_BOOL, &config, 0, 0, false, "", ""}, {0}};
    assert_int_equal(setenv("CONCLAVE_CONFIG", "/etc/other.conf", 1), 0);
    assert_int_equal(flags_of(table, false, "name", "name", &err), 0);
    assert_false(config);
    assert_int_equal(flags_of(table, false, "--config name", "name", &err), 0);
    assert_true(config);
    assert_int_equal(unsetenv("CONCLAVE_CONFIG"), 0);
}

static void flags_may_repeat_and_leave_their_value_out(void **state) {
    (void)state;
    struct flag_list ports = {0};
    struct err err;
    const struct flag table[] = {{"port,p", FLAG_LIST, &ports, 0, 0, false, "[NAME]", ""}, {0}};
    assert_int_equal(flags_of(table, true, "-p a --nope x", "", &err), ERR_INVALID);
    assert_int_equal(flags_of(table, true, "-p a --port --port=b -p command", "command", &err), 0);
    assert_int_equal(ports.count, 4);
    for (size_t i = 0; i < 4; i++)
        assert_string_equal(ports.items[i], i == 0 ? "a" : i == 2 ? "b" : "");
    char *argv[FLAG_LIST_MAX + 2] = {"x", "web", "-pc", "server", "-pd"};
    int rest;
    ports.count = 0;
    assert_int_equal(flags_parse_before(table, 1, 5, argv, &rest, &err), 0);
    assert_true(ports.count == 1 && rest == 2 && !strcmp(argv[2], "web") && !strcmp(argv[4], "-pd"));
    for (size_t i = 1; i < FLAG_LIST_MAX + 2; i++)
        argv[i] = "-pa";
    assert_int_equal(flags_parse(table, FLAG_LIST_MAX + 2, argv, &rest, &err), ERR_INVALID);
}

static void flags_are_read_as_people_type_them(void **state) {
    (void)state;
    uint64_t count = 0;
    const char *output = "";
    bool follow = false, all = false;
    struct err err;
    const struct flag table[] = {{"count,n", FLAG_U64, &count, 0, 0, false, "N", "how many"},
                                 {"output,o", FLAG_STRING, &output, 0, 0, false, "FORMAT", "how"},
                                 {"follow,f", FLAG_BOOL, &follow, 0, 0, false, "", "go on"},
                                 {"all,a", FLAG_BOOL, &all, 0, 0, false, "", "everything"},
                                 {"detach,d", FLAG_ABSENT, .help = "not there yet"},
                                 {0}};
    assert_int_equal(flags_of(table, false, "one -fn 5 two -ojson three -- -a", "one two three -a", &err), 0);
    assert_true(follow && !all && count == 5);
    assert_string_equal(output, "json");
    assert_int_equal(flags_of(table, false, "- -n=6 -o wide --all", "-", &err), 0);
    assert_true(all && count == 6);
    assert_int_equal(flags_of(table, true, "-n 7 ls -l --count 8", "ls -l --count 8", &err), 0);
    assert_int_equal(flags_of(table, true, "-n 7 -- -l", "-l", &err), 0);
    assert_int_equal(count, 7);
    static const char *const wrong[][2] = {
        {"--folow", "--folow: no such flag; did you mean --follow?"},
        {"-x", "-x: no such flag; valid flags: --count, --output, --follow, --all, --help"},
        {"-cuont", "did you mean --count?"},
        {"-fn", "--count: a value is required"},
        {"-d", "--detach: not there yet"},
        {"--detach=1", "--detach: not there yet"}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_int_equal(flags_of(table, false, wrong[i][0], "", &err), ERR_INVALID);
        if (!strstr(err.text, wrong[i][1])) fail_msg("%s: %s", wrong[i][0], err.text);
    }
    flags_help_by(help_count);
    assert_int_equal(flags_of(table, false, "one --nosuch -h", "", &err), FLAGS_HELP);
    assert_int_equal(flags_of(table, true, "--help ls", "", &err), FLAGS_HELP);
    assert_int_equal(flags_of(table, true, "ls --help", "ls --help", &err), 0);
    assert_int_equal(helps, 2);
}

static void a_mistyped_word_is_near_what_was_meant(void **state) {
    (void)state;
    static const struct {
        const char *typed, *word;
        unsigned distance;
    } pairs[] = {{"status", "status", 0},   {"stauts", "status", 1},         {"statu", "status", 1},
                 {"staatus", "status", 1},  {"snap", "snapshot", 1},         {"jsn", "json", 1},
                 {"membres", "members", 1}, {"resurces", "resources", 1},    {"ps", "task", NEAREST_FAR},
                 {"a", "b", NEAREST_FAR},   {"gone", "demote", NEAREST_FAR}, {"", "ls", NEAREST_FAR}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        unsigned found = nearest_distance(pairs[i].typed, strlen(pairs[i].typed), pairs[i].word, strlen(pairs[i].word));
        if (found != pairs[i].distance) fail_msg("%s, %s: %u", pairs[i].typed, pairs[i].word, found);
    }
    char longest[200];
    memset(longest, 'a', sizeof longest);
    for (size_t i = 1; i < sizeof longest; i++) /* no length writes beyond the rows */
        (void)nearest_distance(longest, i, longest, sizeof longest - i);
}

static void a_duration_has_a_unit(void **state) {
    (void)state;
    static const struct {
        const char *text;
        uint64_t ms;
    } right[] = {{"0", 0},        {"250ms", 250},    {"30s", 30000}, {"10m", 600000},
                 {"2h", 7200000}, {"7d", 604800000}, {"0s", 0},      {"18446744073709551615ms", UINT64_MAX}};
    static const char *const wrong[] = {"", "s", "10", "10 m", "-1s", "1.5h", "10min", "10M", "18446744073709551615s"};
    uint64_t ms = 7;
    assert_false(duration_parse("1h30", &ms) || duration_parse("1hm", &ms));
    assert_false(duration_parse("18446744073709551615ms1ms", &ms));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (duration_parse(wrong[i], &ms) || ms != 7) fail_msg("'%s'", wrong[i]);
    for (size_t i = 0; i < sizeof right / sizeof *right; i++)
        if (!duration_parse(right[i].text, &ms) || ms != right[i].ms) fail_msg("'%s'", right[i].text);
    assert_true(duration_parse("1h30m5ms", &ms));
    assert_int_equal(ms, 5400005);
    const struct flag table[] = {{"within", FLAG_TIME, &ms, 1000, 60000, false, "DURATION", "how long"}, {0}};
    struct err err;
    int rest = 0;
    char *good[] = {"x", "--within", "1m"}, *long_one[] = {"x", "--within=2m"}, *bare[] = {"x", "--within=10"};
    assert_int_equal(flags_parse(table, 3, good, &rest, &err), 0);
    assert_int_equal(ms, 60000);
    assert_int_equal(flags_parse(table, 2, long_one, &rest, &err), ERR_INVALID);
    assert_string_equal(err.text, "--within: 2m is too long");
    assert_int_equal(flags_parse(table, 2, bare, &rest, &err), ERR_INVALID);
    assert_string_equal(err.text, "--within: invalid duration '10'; use a value such as 30s, 10m, 2h or 7d");
}

static void child_roles_do_not_take_the_alarms_of_another_role(void **state) {
    (void)state;
    char roles[2 * ALARM_QUOTA_MAX][16];
    struct alarm_quota quota = {0};
    for (unsigned i = 0; i < 2 * ALARM_QUOTA_MAX; i++) {
        (void)snprintf(roles[i], sizeof roles[i], "red/%u", i);
        assert_int_equal(alarm_quota_take(&quota, roles[i]), i < 24);
    }
    assert_true(alarm_quota_take(&quota, "blue"));
    assert_true(alarm_quota_take(&quota, "reddish/1"));
}

static void a_full_list_of_alarms_says_how_many_more_there_are(void **state) {
    (void)state;
    struct alarms alarms = {0};
    for (unsigned i = 0; i < ALARMS_MAX; i++)
        alarms_add(&alarms, "CODE", 0, "next", "number %u", i);
    assert_string_equal(alarms.items[ALARMS_MAX - 1].code, "CODE");
    for (unsigned i = 0; i < 5; i++)
        alarms_add(&alarms, "CODE", 0, "next", "one more");
    assert_int_equal(alarms.n, ALARMS_MAX);
    assert_string_equal(alarms.items[ALARMS_MAX - 2].text, "number 62");
    assert_string_equal(alarms.items[ALARMS_MAX - 1].code, "ALARMS_MORE");
    assert_string_equal(alarms.items[ALARMS_MAX - 1].text, "6 more alarms are active but not listed");
    alarms_add(&alarms, "RARE", 0, "next", "a frequent code makes room for it");
    alarms_last_only_warns(&alarms);
    alarms_add(&alarms, "CODE", 0, "next", "one more");
    alarms_last_about(&alarms, 7);
    const struct alarm *rare = &alarms.items[ALARMS_MAX - 2];
    assert_string_equal(rare->code, "RARE");
    assert_true(rare->only_warns && rare->subject == 0 && alarms.left_out == 8);
}

/* Another program sets the limit, because qemu-user ignores a process that limits its own address space. */
static void the_memory_that_is_left_ends_at_the_nearest_bound(void **state) {
    (void)state;
    int status;
    assert_true(memory_left() > 0);
    pid_t limited = fork();
    if (limited == 0) {
        char pid[16];
        (void)snprintf(pid, sizeof pid, "%d", (int)getpid());
        if (fork() == 0) _exit(execlp("prlimit", "prlimit", "--as=1048576", "--pid", pid, NULL)); /* less than it has */
        _exit(wait(&status) > 0 && status == 0 && memory_left() == 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(limited, &status, 0), limited);
    assert_int_equal(status, 0);
}

static void numbers_are_read_strictly(void **state) {
    (void)state;
    uint64_t n = 7;
    assert_true(number_parse("18446744073709551615", 20, UINT64_MAX, &n) && n == UINT64_MAX);
    assert_true(number_parse("12x", 2, 12, &n) && n == 12);
    static const char *const wrong[] = {"", "-1", "+1", " 1", "1 ", "0x1", "18446744073709551616", "13"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(number_parse(wrong[i], strlen(wrong[i]), i == 7 ? 12 : UINT64_MAX, &n));
    assert_int_equal(n, 12);
}

static void a_cluster_id_is_read_as_people_write_it(void **state) {
    (void)state;
    uint8_t id[16];
    char text[33];
    struct err err;
    assert_int_equal(cluster_id_parse("0011AAbb-2233-4455-6677-8899aabbccdd", id, &err), 0);
    hex16_text(id, text);
    assert_string_equal(text, "0011aabb2233445566778899aabbccdd");
    static const char *const wrong[] = {"", "0011aabb2233445566778899aabbccd", "0011aabb2233445566778899aabbccddee",
                                        "0011aabb2233445566778899aabbccdg"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(cluster_id_parse(wrong[i], id, &err), ERR_INVALID);
}

static void durations_are_counted_below_each_power_of_two(void **state) {
    (void)state;
    static const uint64_t us[] = {0, 3, 4, 63, 64, 65, 127, 128, 1000000, UINT64_C(1) << 40};
    struct latency l = {0};
    uint64_t sum = 0;
    for (size_t i = 0; i < sizeof us / sizeof *us; i++) {
        latency_add(&l, us[i]);
        sum += us[i];
    }
    assert_int_equal(l.sum_us, sum);
    for (unsigned power = 2; power <= 31; power++) {
        uint64_t below = 0;
        for (size_t i = 0; i < sizeof us / sizeof *us; i++)
            below += us[i] < UINT64_C(1) << power;
        assert_int_equal(latency_below(&l, power), below);
    }
    assert_int_equal(latency_at(&l, 1000), UINT64_C(1) << 40);
}

/* What log_event writes, once for each level, while stderr is a file. `journal`: systemd says that it reads it. */
static char *logged(enum log_level level, bool journal) {
    static char text[4096];
    char stream[64];
    struct stat is;
    int file = memfd_create("log", 0), before = dup(STDERR_FILENO);
    assert_true(file >= 0 && before >= 0 && fstat(file, &is) == 0);
    (void)snprintf(stream, sizeof stream, "%ju:%ju", (uintmax_t)is.st_dev, (uintmax_t)is.st_ino + !journal);
    assert_int_equal(setenv("JOURNAL_STREAM", stream, 1), 0);
    assert_int_equal(dup2(file, STDERR_FILENO), STDERR_FILENO);
    log_setup(level, "m1");
    log_event(LOG_DEBUG, "fine", "n=%d", 1);
    log_event(LOG_INFO, "plain", "text=\"two\nlines\"");
    log_event(LOG_WARN, "odd", "n=%d", 2);
    log_event(LOG_ERROR, "bad", "n=%d", 3);
    assert_int_equal(dup2(before, STDERR_FILENO), STDERR_FILENO);
    assert_int_equal(unsetenv("JOURNAL_STREAM"), 0);
    ssize_t n = pread(file, text, sizeof text - 1, 0);
    assert_true(n >= 0);
    text[n] = '\0';
    (void)close(before);
    (void)close(file);
    log_setup(LOG_INFO, NULL);
    return text;
}

static void the_journal_gets_priorities_and_no_second_time(void **state) {
    (void)state;
    assert_string_equal(logged(LOG_DEBUG, true), "<7>debug m1 fine n=1\n<6>info m1 plain text=\"two?lines\"\n"
                                                 "<4>warn m1 odd n=2\n<3>error m1 bad n=3\n");
    const char *text = logged(LOG_WARN, false); /* the variable is of another stream */
    int year, end = 0;
    assert_int_equal(sscanf(text, "%4d-%*2d-%*2dT%*2d:%*2d:%*2d.%*3dZ warn m1 odd n=2 %n", &year, &end), 1);
    assert_true(year >= 2025 && end > 0);
    assert_non_null(strstr(text + end, "Z error m1 bad n=3\n"));
    assert_null(strstr(text, "plain"));
}

static void a_log_level_is_a_word(void **state) {
    (void)state;
    enum log_level level;
    struct err err;
    assert_int_equal(log_level_read(&(struct log_options){0}, &level, &err), 0);
    assert_int_equal(level, LOG_INFO);
    assert_int_equal(log_level_read(&(struct log_options){.verbose = true}, &level, &err), 0);
    assert_int_equal(level, LOG_DEBUG);
    assert_int_equal(log_level_read(&(struct log_options){.level = "error", .verbose = true}, &level, &err), 0);
    assert_int_equal(level, LOG_ERROR);
    assert_int_equal(log_level_read(&(struct log_options){.level = "warning"}, &level, &err), ERR_INVALID);
    assert_string_equal(err.text, "--log-level: must be debug, info, warn or error, got 'warning'");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_buffer_never_grows_past_its_maximum),
        cmocka_unit_test(a_buffer_formats_text_longer_than_its_scratch),
        cmocka_unit_test(crc32c_matches_its_check_value_in_any_split),
        cmocka_unit_test(crc32c_of_a_long_text_is_that_of_its_parts),
        cmocka_unit_test(the_sum_of_hashes_forgets_what_is_taken_out),
        cmocka_unit_test(child_roles_do_not_take_the_alarms_of_another_role),
        cmocka_unit_test(a_full_list_of_alarms_says_how_many_more_there_are),
        cmocka_unit_test(the_same_seed_gives_the_same_numbers),
        cmocka_unit_test(an_error_gains_context_and_keeps_its_code),
        cmocka_unit_test(flags_change_nothing_unless_all_are_right),
        cmocka_unit_test(the_file_of_settings_is_no_value_of_a_switch),
        cmocka_unit_test(flags_may_repeat_and_leave_their_value_out),
        cmocka_unit_test(flags_are_read_as_people_type_them),
        cmocka_unit_test(a_mistyped_word_is_near_what_was_meant),
        cmocka_unit_test(numbers_are_read_strictly),
        cmocka_unit_test(a_duration_has_a_unit),
        cmocka_unit_test(a_cluster_id_is_read_as_people_write_it),
        cmocka_unit_test(the_memory_that_is_left_ends_at_the_nearest_bound),
        cmocka_unit_test(durations_are_counted_below_each_power_of_two),
        cmocka_unit_test(the_journal_gets_priorities_and_no_second_time),
        cmocka_unit_test(a_log_level_is_a_word),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
