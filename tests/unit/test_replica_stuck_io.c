/* SPDX-License-Identifier: Apache-2.0
 * Which states of DRBD a replica reports as stuck I/O, and when it may change the write cache. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "agent/replicas/drbd_status.h"

#define SAMPLES (STUCK_IO_MS / STUCK_IO_SAMPLE_MS)
#define IDLE    "lo:0 pe:0 ua:0 ap:0"
#define BUSY    "lo:2 pe:2 ua:0 ap:3"
#define LOST    "lo:0 pe:0 ua:0 ap:1"
#define AT_DISK "lo:1 pe:0 ua:0 ap:1"
#define AT_PEER "lo:0 pe:1 ua:0 ap:1"

static struct side side;
static uint64_t now_ms, completed;

static int primary_create(void **unused) {
    (void)unused;
    const struct replica_order order = {.view = {.primary = {1}, .secondary = {2}, .epoch = 1, .current = true}};
    side_init(&side, &(struct side_start){.self = order.view.primary}, now_ms);
    side_order(&side, &order, (uint8_t[16]){3});
    return 0;
}

static struct side_facts facts_of(const char *connection, char io, const char *counters) {
    char text[256];
    struct side_facts f;
    (void)snprintf(text, sizeof text, " 1: cs:%s ro:Primary/Secondary ds:UpToDate/UpToDate C %c-----\n %s oos:0\n",
                   connection, io, counters);
    assert_true(drbd_status_read(text, 1, &f));
    f.io.completed = completed;
    return f;
}

static bool is_stuck_after(int samples, struct side_facts f) {
    struct replica_report report = {0};
    for (int i = 0; i < samples; i++) {
        now_ms += STUCK_IO_SAMPLE_MS;
        side_observe_io(&side, &f, now_ms);
    }
    side_report_disk(&side, &report);
    return report.evidence.probe == PROBE_HUNG && strstr(report.error, "stuck");
}

static bool is_stuck_after_a_completion(const char *counters) {
    completed++;
    return is_stuck_after(1, facts_of("Connected", 'r', counters));
}

static void a_stall_is_reported_until_a_request_completes(void **unused) {
    (void)unused;
    assert_false(is_stuck_after(SAMPLES - 1, facts_of("WFReportParams", 'r', AT_DISK)));
    assert_true(is_stuck_after(2, facts_of("WFReportParams", 'r', AT_DISK)));
    assert_false(is_stuck_after_a_completion(AT_DISK));
}

static void a_lost_request_is_found_while_others_complete(void **unused) {
    (void)unused;
    for (int i = 0; i < 3 * SAMPLES; i++)
        (void)is_stuck_after_a_completion(i % 2 ? BUSY : LOST);
    for (int i = 0; i < 10 * SAMPLES; i++)
        assert_true(is_stuck_after_a_completion(BUSY));
    assert_false(is_stuck_after_a_completion(IDLE));
}

static void an_idle_or_saturated_device_is_not_stuck(void **unused) {
    (void)unused;
    assert_false(is_stuck_after(2 * SAMPLES, facts_of("Connected", 'r', IDLE)));
    for (int i = 0; i < 100 * SAMPLES; i++)
        assert_false(is_stuck_after_a_completion(i % 10 ? BUSY : LOST));
}

static void a_pause_a_slow_peer_and_a_slow_disk_do_not_count(void **unused) {
    (void)unused;
    now_ms += STUCK_IO_MS;
    assert_false(is_stuck_after(2, facts_of("Connected", 'r', LOST)));
    assert_false(is_stuck_after(2 * SAMPLES, facts_of("Connected", 'r', AT_PEER)));
    side.heartbeat.busy_ms = HEARTBEAT_OVERDUE_MS;
    assert_false(is_stuck_after(2 * SAMPLES, facts_of("Connected", 'r', AT_DISK)));
}

static void a_suspension_counts_unless_the_masters_must_end_it(void **unused) {
    (void)unused;
    assert_true(is_stuck_after(SAMPLES, facts_of("Connected", 's', IDLE)));
    assert_false(is_stuck_after(2 * SAMPLES, facts_of("WFConnection", 's', LOST)));
}

static enum side_action action_with_flushes(const char *connection, char io) {
    struct side_facts f = facts_of(connection, io, IDLE);
    f.needless_flushes = true;
    side_observe(&side, &f, now_ms);
    return side_next_on_files(&side);
}

static void flushes_are_disabled_only_while_drbd_accepts_io(void **unused) {
    (void)unused;
    assert_int_equal(action_with_flushes("SyncSource", 'r'), ACT_DISABLE_FLUSHES);
    assert_int_equal(action_with_flushes("StandAlone", 'r'), ACT_DISABLE_FLUSHES);
    assert_int_not_equal(action_with_flushes("StandAlone", 's'), ACT_DISABLE_FLUSHES);
    assert_int_not_equal(action_with_flushes("WFReportParams", 'r'), ACT_DISABLE_FLUSHES);
    assert_int_not_equal(action_with_flushes("WFBitMapT", 'r'), ACT_DISABLE_FLUSHES);
}

static void statistics_count_requests_and_not_time(void **unused) {
    (void)unused;
    uint64_t count = 0;
    assert_true(drbd_completed_requests("   1 9 9 9   20 9 9 9   9 9 9   300 9 9 9   0 0\n", &count));
    assert_int_equal(count, 321);
    assert_false(drbd_completed_requests("1 2 3\n", &count) || drbd_completed_requests("", &count));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_stall_is_reported_until_a_request_completes, primary_create),
        cmocka_unit_test_setup(a_lost_request_is_found_while_others_complete, primary_create),
        cmocka_unit_test_setup(an_idle_or_saturated_device_is_not_stuck, primary_create),
        cmocka_unit_test_setup(a_pause_a_slow_peer_and_a_slow_disk_do_not_count, primary_create),
        cmocka_unit_test_setup(a_suspension_counts_unless_the_masters_must_end_it, primary_create),
        cmocka_unit_test_setup(flushes_are_disabled_only_while_drbd_accepts_io, primary_create),
        cmocka_unit_test(statistics_count_requests_and_not_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
