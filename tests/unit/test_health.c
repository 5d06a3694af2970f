/* SPDX-License-Identifier: Apache-2.0
 * What a task's health checks come to, by a clock of the test's own. */
#include "../lib/cmocka_all.h"

#include <stdlib.h>
#include <string.h>

#include "agent/task/health.h"
#include "wire/task_labels.h"

#define UP 1000000 /* when the task began */

static Mesos__V1__HealthCheck asked;
static Mesos__V1__HealthCheck__HTTPCheckInfo http;
static struct health *health;

static void health_make(enum task_health told) {
    Mesos__V1__TaskInfo task = MESOS__V1__TASK_INFO__INIT;
    task.health_check = &asked;
    free(health);
    health = health_new(&task, told);
    assert_non_null(health);
}

static int setup(void **state) {
    (void)state;
    static char path[8];
    (void)strcpy(path, "/ok");
    mesos__v1__health_check__init(&asked);
    mesos__v1__health_check__httpcheck_info__init(&http);
    http.port = 31000;
    http.path = path;
    asked.http = &http;
    asked.delay_seconds = 1;
    asked.interval_seconds = 2;
    asked.grace_period_seconds = 10;
    asked.consecutive_failures = 3;
    health_make(HEALTH_UNKNOWN);
    path[1] = 'x'; /* the task's message goes */
    return 0;
}

static int teardown(void **state) {
    (void)state;
    free(health);
    health = NULL;
    return 0;
}

static enum health_news at(uint64_t second, const char *why) {
    return health_take(health, UP, UP + second * 1000, why);
}

static void a_task_that_passes_is_told_once(void **state) {
    (void)state;
    assert_string_equal(health->check.path, "/ok");
    assert_int_equal(at(1, NULL), HEALTH_CHANGED);
    assert_int_equal(health->now, HEALTH_GOOD);
    for (uint64_t s = 2; s < 100; s++)
        assert_int_equal(at(s, NULL), HEALTH_NO_NEWS);
}

static void failures_in_a_row_end_it_and_a_success_begins_anew(void **state) {
    (void)state;
    (void)at(1, NULL);
    assert_int_equal(at(2, "a"), HEALTH_CHANGED); /* in the grace, but it has been well */
    assert_int_equal(health->now, HEALTH_BAD);
    assert_string_equal(health->why, "1 health check failed: a");
    assert_int_equal(at(3, "b"), HEALTH_NO_NEWS);
    assert_int_equal(at(4, NULL), HEALTH_CHANGED);
    assert_int_equal(health->now, HEALTH_GOOD);
    assert_string_equal(health->why, "");
    assert_int_equal(at(5, "c"), HEALTH_CHANGED);
    assert_int_equal(at(6, "d"), HEALTH_NO_NEWS);
    assert_int_equal(at(7, "e"), HEALTH_OVER);
    assert_string_equal(health->why, "3 health checks in a row failed: e");
}

static void failures_in_the_grace_do_not_count(void **state) {
    (void)state;
    for (uint64_t s = 1; s <= 10; s++)
        assert_int_equal(at(s, "not yet"), HEALTH_NO_NEWS);
    assert_int_equal(health->now, HEALTH_UNKNOWN);
    assert_int_equal(at(11, "a"), HEALTH_CHANGED);
    assert_int_equal(at(12, "b"), HEALTH_NO_NEWS);
    assert_int_equal(at(13, "c"), HEALTH_OVER);
}

static void without_a_grace_the_first_failure_counts(void **state) {
    (void)state;
    asked.grace_period_seconds = 0;
    asked.consecutive_failures = 1;
    health_make(HEALTH_UNKNOWN);
    assert_int_equal(at(0, "a"), HEALTH_OVER);
    assert_int_equal(health->now, HEALTH_BAD);
    assert_string_equal(health->why, "1 health check failed: a");
}

static void an_agent_that_comes_later_counts_anew_and_knows_what_was_told(void **state) {
    (void)state;
    health_make(HEALTH_GOOD);
    assert_int_equal(at(5, NULL), HEALTH_NO_NEWS);
    assert_int_equal(at(6, "a"), HEALTH_CHANGED); /* its grace ended with the success that was told */
    health_make(HEALTH_BAD);
    assert_int_equal(at(20, "b"), HEALTH_NO_NEWS); /* told before */
    assert_int_equal(at(21, "c"), HEALTH_NO_NEWS);
    assert_int_equal(at(22, "d"), HEALTH_OVER);
    health_make(HEALTH_UNKNOWN); /* in the grace, which began with the task */
    assert_int_equal(at(10, "a"), HEALTH_NO_NEWS);
    assert_int_equal(at(11, "a"), HEALTH_CHANGED);
}

static void the_first_check_waits_for_its_delay_and_a_late_one_is_spread(void **state) {
    (void)state;
    assert_int_equal(health_first_ms(health, UP, UP, 77), UP + 1000);
    assert_int_equal(health_first_ms(health, UP, UP + 1000, 77), UP + 1000);
    assert_in_range(health_first_ms(health, UP, UP + 1003, 1999), UP + 1003, UP + 1006); /* the agent is barely late */
    uint64_t late = UP + 50000, first = UINT64_MAX, last = 0;
    for (uint32_t i = 0; i < 1000; i++) { /* as many tasks, found by a new agent */
        uint64_t ms = health_first_ms(health, UP, late, i * 7919);
        if (ms < first) first = ms;
        if (ms > last) last = ms;
    }
    assert_true(first >= late && first < late + 100 && last > late + 1900 && last < late + 2000);
    asked.interval_seconds = 86400;
    health_make(HEALTH_UNKNOWN);
    assert_true(health_first_ms(health, UP, late, UINT32_MAX) < late + HEALTH_SPREAD_MS);
}

static void long_reasons_are_cut(void **state) {
    (void)state;
    char why[1000];
    memset(why, 'x', sizeof why - 1);
    why[sizeof why - 1] = '\0';
    assert_int_equal(at(60, why), HEALTH_CHANGED);
    assert_int_equal(strlen(health->why), sizeof health->why - 1);
}

static void the_copy_of_a_stack_stays_healthy_until_its_retries_are_used_up(void **state) {
    (void)state;
    health->start_interval_ms = 1000;
    health->spared = true;
    (void)at(1, NULL);
    assert_int_equal(at(20, "a"), HEALTH_NO_NEWS);
    assert_int_equal(at(22, "b"), HEALTH_NO_NEWS);
    assert_int_equal(at(24, NULL), HEALTH_NO_NEWS);
    assert_int_equal(at(26, "c"), HEALTH_NO_NEWS);
    assert_int_equal(at(28, "d"), HEALTH_NO_NEWS);
    assert_int_equal(health->now, HEALTH_GOOD);
    assert_int_equal(at(30, "e"), HEALTH_CHANGED);
    assert_int_equal(health->now, HEALTH_BAD);
    assert_true(health_spent(health));
    assert_string_equal(health->why, "3 health checks in a row failed: e");
    assert_int_equal(at(31, NULL), HEALTH_CHANGED);
}

static void labels_add_probes_and_hasten_the_first_result(void **state) {
    (void)state;
    char texts[][20] = {"500", "tcp:81", "tcp:0", "tcp:1/", "http:80", "http:80/a b", "udp:1", "https:82/up"};
    Mesos__V1__Label each[8], *list[8];
    Mesos__V1__Labels labels = MESOS__V1__LABELS__INIT;
    Mesos__V1__TaskInfo task = MESOS__V1__TASK_INFO__INIT;
    for (size_t i = 0; i < 8; i++) {
        mesos__v1__label__init(list[i] = &each[i]);
        each[i].key = (char *)(i ? LABEL_ALSO_CHECKED : LABEL_EARLY_INTERVAL);
        each[i].value = texts[i];
    }
    labels.labels = list, labels.n_labels = 8;
    task.labels = &labels, task.health_check = &asked;
    free(health);
    health = health_new(&task, HEALTH_UNKNOWN);
    memset(texts, 0, sizeof texts);
    assert_int_equal(health->also_count, 2);
    assert_true(health->also[0].kind == HEALTH_CHECK_TCP && health->also[0].port == 81);
    assert_true(health->also[1].https && health->also[1].timeout_ms == health->check.timeout_ms);
    assert_string_equal(health->also[1].path, "/up");
    assert_int_equal(health_pause_ms(health), 500);
    (void)at(1, NULL);
    assert_int_equal(health_pause_ms(health), 2000);
    assert_int_equal(at(3, "a"), HEALTH_CHANGED);
}

static void a_task_without_a_check_has_no_health(void **state) {
    (void)state;
    Mesos__V1__TaskInfo task = MESOS__V1__TASK_INFO__INIT;
    assert_null(health_new(&task, HEALTH_UNKNOWN));
    task.health_check = &asked;
    http.port = 0;
    assert_null(health_new(&task, HEALTH_UNKNOWN));
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        T(a_task_that_passes_is_told_once),
        T(failures_in_a_row_end_it_and_a_success_begins_anew),
        T(failures_in_the_grace_do_not_count),
        T(without_a_grace_the_first_failure_counts),
        T(an_agent_that_comes_later_counts_anew_and_knows_what_was_told),
        T(the_first_check_waits_for_its_delay_and_a_late_one_is_spread),
        T(long_reasons_are_cut),
        T(labels_add_probes_and_hasten_the_first_result),
        T(the_copy_of_a_stack_stays_healthy_until_its_retries_are_used_up),
        T(a_task_without_a_check_has_no_health),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
