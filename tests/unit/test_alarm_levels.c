/* SPDX-License-Identifier: Apache-2.0
 * Which alarms are only warnings, also in the views of masters that are older than the program that merges them. */
#include "../lib/cmocka_all.h"

#include "base/alarm_table/table.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "state_world.h"
#include "wire/health/cluster.h"

static void an_alarm_counts_from_the_level_that_brought_it(void **unused) {
    static const struct {
        const char *code;
        uint32_t from;
    } rows[] = {{"AGENTS_MORE", 1},         {"NO_QUORUM", 1},
                {"TWO_CLUSTERS", 1},        {"DISK_SLOW", 2},
                {"WORK_FAILS", 2},          {"AGENTS_BRAKE", 3},
                {"VOLUME_WAITS", 3},        {"AGENT_CERTIFICATE_EXPIRED", 4},
                {"BACKUP_CHECK_FAILED", 5}, {"HOST_DISK_FULL", 5},
                {"VOTERS_NOT_SPREAD", 5},   {"OF_TOMORROW", STATE_LEVEL_MAX},
                {"DISK", STATE_LEVEL_MAX},  {"SOFT", STATE_LEVEL_MAX}};
    (void)unused;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_false(alarm_only_warns(rows[i].code, 0));
        for (uint32_t level = 1; level <= STATE_LEVEL_MAX; level++)
            assert_int_equal(alarm_only_warns(rows[i].code, level), level < rows[i].from);
    }
}

/* Returns the health of one master that lists this code among its alarms. */
static const char *health_with(const char *code, uint32_t level, size_t *ret_warnings) {
    Conclave__Admin__Status status = CONCLAVE__ADMIN__STATUS__INIT;
    Conclave__Admin__Member member = CONCLAVE__ADMIN__MEMBER__INIT, *members = &member;
    Conclave__Admin__Alarm alarm = CONCLAVE__ADMIN__ALARM__INIT, *alarms = &alarm;
    struct views views = {.items = {&status}, .count = 1};
    struct arena arena;
    member.id = status.node = 1;
    member.role = (char *)"voter";
    member.state = (char *)"leader";
    alarm.code = alarm.text = alarm.next = (char *)code;
    status.level = level;
    status.members = &members;
    status.alarms = &alarms;
    status.n_members = status.n_alarms = 1;
    arena_init(&arena, 1u << 20);
    assert_ptr_equal(views_merge(&views, &arena), &status);
    assert_int_equal(status.n_alarms + status.n_warnings, 1);
    *ret_warnings = status.n_warnings;
    arena_done(&arena);
    return status.health;
}

static void the_warnings_of_an_older_master_leave_the_cluster_healthy(void **unused) {
    static const struct {
        const char *code;
        uint32_t level;
        bool warns;
    } rows[] = {{"VOLUME_NOT_KEPT", 1, true},    {"VOLUME_AGENT_TOO_OLD", 2, true}, {"VOLUME_AGENT_TOO_OLD", 3, true},
                {"AGENT_MEMORY_SHORT", 1, true}, {"AGENT_MEMORY_SHORT", 2, false},  {"DISK_SOFT", 1, false}};
    (void)unused;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        size_t warnings;
        assert_string_equal(health_with(rows[i].code, rows[i].level, &warnings),
                            rows[i].warns ? "healthy" : "degraded");
        assert_int_equal(warnings, rows[i].warns);
    }
}

static void a_leader_that_has_applied_nothing_of_its_term_is_no_quorum(void **unused) {
    (void)unused;
    for (int serves = 0; serves <= 1; serves++) {
        Conclave__Admin__Status status = CONCLAVE__ADMIN__STATUS__INIT;
        Conclave__Admin__Member member = CONCLAVE__ADMIN__MEMBER__INIT, *members = &member;
        Conclave__Admin__Leader leader = CONCLAVE__ADMIN__LEADER__INIT;
        struct arena arena;
        member.id = leader.id = status.node = 1;
        member.role = (char *)"voter";
        member.state = (char *)"leader";
        status.leader = &leader;
        status.members = &members;
        status.n_members = 1;
        status.has_first_commit_ms = serves;
        arena_init(&arena, 1u << 20);
        assert_string_equal(views_merge(&(struct views){.items = {&status}, .count = 1}, &arena)->health,
                            serves ? "healthy" : "no-quorum");
        arena_done(&arena);
    }
}

/* An agent has no capabilities between its registration and its first report. */
static void an_agent_of_another_version_is_too_old_only_if_that_has_no_volumes(void **unused) {
    struct world w;
    (void)unused;
    world_start(&w);
    assert_true(agent_too_old_for_volumes(w.state, &(struct agent){.version = (char *)"0.1.0+e321a4b"}));
    assert_false(agent_too_old_for_volumes(w.state, &(struct agent){.version = (char *)"0.2.0+16dffd8b"}));
    assert_false(agent_too_old_for_volumes(w.state, &(struct agent){.version = (char *)"0.10.0"}));
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_alarm_counts_from_the_level_that_brought_it),
        cmocka_unit_test(the_warnings_of_an_older_master_leave_the_cluster_healthy),
        cmocka_unit_test(a_leader_that_has_applied_nothing_of_its_term_is_no_quorum),
        cmocka_unit_test(an_agent_of_another_version_is_too_old_only_if_that_has_no_volumes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
