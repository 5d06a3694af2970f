/* SPDX-License-Identifier: Apache-2.0
 * The incident history, its grouping, and the grouped alerts. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "scheduler/drills/report.h"
#include "scheduler/notify/admission.h"
#include "scheduler/notify/grouped_alerts.h"
#include "scheduler/notify/impact.h"
#include "scheduler/notify/outage_text.h"
#include "scheduler/notify/tracker.h"
#include "scheduler/state/command.h"
#include "state_world.h"

#define DO(...)       world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))
#define BEGIN(...)    begin(&(struct incident_facts){__VA_ARGS__})
#define MACHINE(host) BEGIN(INCIDENT_MACHINE, host, host, "unresponsive", "it is silent", .machine = (host))
#define OUTAGE(service, host)                                                                                          \
    BEGIN(INCIDENT_SERVICE, service, "4", "COPIES_FAILING", .machine = (host), .role = (service))

static struct world w;
static struct {
    uint64_t now_ms, ahead_ms;
    struct tracker tracker;
    struct debounce debounce;
    struct buf problems;
    unsigned commands;
} lead;

static void pass(uint64_t ms) {
    lead.now_ms += ms;
    make_time(lead.now_ms, lead.now_ms + lead.ahead_ms);
}

static int set_up(void **unused) {
    (void)unused;
    world_start(&w);
    memset(&lead, 0, sizeof lead);
    buf_init(&lead.problems, 1u << 20);
    pass(100000000);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    tracker_reset(&lead.tracker);
    debounce_reset(&lead.debounce);
    buf_done(&lead.problems);
    world_close(&w);
    return 0;
}

static void rows_apply(Conclave__Log__IncidentEntry *rows, size_t count) {
    Conclave__Log__IncidentEntry *list[INCIDENT_CHANGES_MAX];
    for (size_t i = 0; i < count; i++)
        list[i] = &rows[i];
    assert_int_equal(DO(incident_change, .n_entries = count, .entries = list), OUTCOME_OK);
    lead.commands++;
}

static uint64_t begin(const struct incident_facts *facts) {
    Conclave__Log__IncidentEntry row = incident_row(facts, 0);
    rows_apply(&row, 1);
    return incident_entry_find(w.state, facts->kind, row.name, NULL)->number;
}

static void end(uint64_t number) {
    const struct incident_entry *e = state_incident_entry(w.state, number);
    Conclave__Log__IncidentEntry row = incident_row(
        &(struct incident_facts){e->kind, .cause = e->cause, .machine = e->machine}, lead.now_ms - e->begun_wall_ms);
    row.number = number;
    row.has_ended_ago_ms = true;
    rows_apply(&row, 1);
}

static unsigned entry_count(void) {
    unsigned count = 0;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(w.state, e));)
        count++;
    return count;
}

static uint64_t incident_of(uint64_t number) {
    struct grouping groups;
    incidents_group(w.state, &groups);
    return groups.items[groups.items[grouping_find(&groups, number)].first].entry->number;
}

static void machines_fail(unsigned machines, unsigned seconds) {
    struct tracker_changes changes;
    char name[16];
    for (; seconds > 0; seconds--, pass(1000)) {
        for (unsigned i = 0; i < machines; i++) {
            (void)snprintf(name, sizeof name, "host%u", i);
            const struct observation o = {{INCIDENT_MACHINE, name, .cause = "unresponsive"}, .delay_ms = 5000};
            assert_int_equal(tracker_observe(&lead.tracker, &o, lead.now_ms), i < TRACKED_MACHINES);
        }
        tracker_round_end(&lead.tracker, SOURCE_MACHINES, lead.now_ms);
        tracker_changes(&lead.tracker, w.state, lead.now_ms, lead.now_ms + lead.ahead_ms, &changes);
        if (changes.count) rows_apply(changes.rows, changes.count);
        tracker_proposed(&lead.tracker, lead.now_ms);
    }
}

static void a_new_leader_ends_an_entry_with_its_whole_duration(void **unused) {
    (void)unused;
    machines_fail(1, 3);
    machines_fail(0, 30);
    assert_int_equal(entry_count(), 0);
    machines_fail(1, 40);
    tracker_reset(&lead.tracker);
    tracker_adopt(&lead.tracker, w.state, lead.now_ms);
    machines_fail(0, 30);
    assert_int_equal(incident_entry_duration(state_incident_entry(w.state, 1), lead.now_ms), 40000);
}

static void a_clock_that_is_set_back_changes_no_duration(void **unused) {
    (void)unused;
    lead.ahead_ms = 86400000;
    machines_fail(1, 20);
    lead.ahead_ms = 0;
    pass(0);
    machines_fail(1, 20);
    assert_int_equal(state_incident_entry(w.state, 1)->begun_wall_ms, lead.now_ms - 40000);
    machines_fail(0, 5);
    assert_int_equal(incident_entry_duration(state_incident_entry(w.state, 1), lead.now_ms), 40000);
}

static void flapping_causes_one_entry_and_four_commands(void **unused) {
    (void)unused;
    for (unsigned i = 0; i < 100; i++) {
        machines_fail(1, 10);
        machines_fail(0, 40);
    }
    machines_fail(0, 100);
    assert_int_equal(entry_count(), 1);
    assert_int_equal(lead.commands, 4);
    assert_int_equal(state_incident_entry(w.state, 1)->count, 100);
}

/* `host` is the failed machine that the problem is blamed on, or NULL while there is no problem. */
static void symptom_lasts(enum incident_kind kind, const char *host, unsigned seconds) {
    const bool is_alarm = kind == INCIDENT_ALARM;
    const struct observation o = {{kind, is_alarm ? "NETWORK_PEER_SILENT" : "web", "4", "UNAVAILABLE", .machine = host,
                                   .role = is_alarm ? NULL : "shop"},
                                  .delay_ms = 4000,
                                  .from_outage = true};
    struct tracker_changes changes;
    for (; seconds > 0; seconds--, pass(1000)) {
        if (host) assert_true(tracker_observe(&lead.tracker, &o, lead.now_ms));
        tracker_round_end(&lead.tracker, is_alarm ? SOURCE_ALARMS : SOURCE_SERVICES, lead.now_ms);
        tracker_changes(&lead.tracker, w.state, lead.now_ms, lead.now_ms, &changes);
        if (changes.count) rows_apply(changes.rows, changes.count);
        tracker_proposed(&lead.tracker, lead.now_ms);
    }
}

static uint64_t only_active_entry(enum incident_kind kind) {
    uint64_t number = 0;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(w.state, e));) {
        if (!e->active || e->kind != kind) continue;
        assert_int_equal(number, 0);
        number = e->number;
    }
    assert_int_not_equal(number, 0);
    return number;
}

static void a_flapping_symptom_that_returns_for_another_machine_joins_its_incident(void **unused) {
    (void)unused;
    const enum incident_kind kinds[] = {INCIDENT_ALARM, INCIDENT_SERVICE};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        const uint64_t first = MACHINE("host1");
        symptom_lasts(kinds[i], "host1", 10);
        symptom_lasts(kinds[i], NULL, 30);
        symptom_lasts(kinds[i], "host1", 10);
        end(first);
        symptom_lasts(kinds[i], NULL, 40);
        assert_int_equal(incident_of(only_active_entry(kinds[i])), first);

        const uint64_t second = MACHINE("host2");
        symptom_lasts(kinds[i], "host2", 7);
        assert_int_equal(incident_of(only_active_entry(kinds[i])), second);
        end(second);
        symptom_lasts(kinds[i], NULL, 4000);
    }
}

static void only_an_alarm_gets_a_new_entry_if_it_moves_to_another_machine_without_a_pause(void **unused) {
    (void)unused;
    symptom_lasts(INCIDENT_ALARM, "host1", 10);
    symptom_lasts(INCIDENT_ALARM, "host2", 7);
    assert_string_equal(state_incident_entry(w.state, only_active_entry(INCIDENT_ALARM))->machine, "host2");
    symptom_lasts(INCIDENT_SERVICE, "host1", 10);
    symptom_lasts(INCIDENT_SERVICE, "host2", 7);
    assert_string_equal(state_incident_entry(w.state, only_active_entry(INCIDENT_SERVICE))->machine, "host1");
}

static void fifty_thousand_failed_agents_cause_two_commands(void **unused) {
    (void)unused;
    machines_fail(50000, 8);
    machines_fail(0, 8);
    assert_int_equal(lead.commands, 2);
    assert_int_equal(incident_of(TRACKED_MACHINES), 1);
}

static void a_full_class_drops_only_its_own_ended_entries(void **unused) {
    (void)unused;
    uint64_t machine = MACHINE("host1"), active = OUTAGE("db", NULL);
    end(machine);
    w.checked = false;
    for (unsigned i = 0; i < INCIDENT_ROLE_ENTRIES + 5; i++)
        end(OUTAGE("web", NULL));
    assert_int_equal(entry_count(), INCIDENT_ROLE_ENTRIES + 1);
    assert_true(state_incident_entry(w.state, machine) && state_incident_entry(w.state, active));
}

static void overlapping_in_time_is_not_a_common_cause(void **unused) {
    (void)unused;
    uint64_t id = BEGIN(INCIDENT_ELECTION, "2", .cause = "silence", .master = 1);
    assert_int_equal(incident_of(BEGIN(INCIDENT_MASTER, "1", .cause = "down", .machine = "host1", .master = 1)), id);
    assert_int_equal(incident_of(MACHINE("host1")), id);
    pass(20000);
    assert_int_equal(incident_of(OUTAGE("db", "host1")), id);
    assert_int_equal(incident_of(BEGIN(INCIDENT_VOLUME, "rows", .machine = "host1")), id);
    assert_int_not_equal(incident_of(OUTAGE("unrelated", NULL)), id);
    assert_int_not_equal(incident_of(BEGIN(INCIDENT_ALARM, "VOLUME_SPLIT", .machine = "host1")), id);
    assert_int_not_equal(incident_of(BEGIN(INCIDENT_ALARM, "NETWORK_PEER_SILENT", .machine = "host3")), id);
    assert_int_equal(incident_of(BEGIN(INCIDENT_ALARM, "PROXY_NOT_RESPONDING", .machine = "host1")), id);
    uint64_t second = MACHINE("host2");
    assert_int_equal(incident_of(BEGIN(INCIDENT_ALARM, .name = "AGENTS_SILENT")), second);
}

/* A roll mutes the alarm while it holds a host, so the alarm can begin again long after the machine has failed. */
static void an_absent_machine_explains_silent_agents_for_as_long_as_it_is_absent(void **unused) {
    (void)unused;
    uint64_t id = MACHINE("host1");
    pass(600000);
    uint64_t alarm = BEGIN(INCIDENT_ALARM, .name = "AGENTS_SILENT");
    assert_int_equal(incident_of(alarm), id);
    assert_int_not_equal(incident_of(BEGIN(INCIDENT_ALARM, .name = "AGENTS_BRAKE")), id);
    end(alarm);
    end(id);
    pass(600000);
    assert_int_not_equal(incident_of(BEGIN(INCIDENT_ALARM, .name = "AGENTS_SILENT")), id);
}

static uint64_t quorum_lost(uint64_t ms) {
    const struct incident_facts facts = {INCIDENT_QUORUM, .cause = "masters-unavailable", .text = "No quorum"};
    Conclave__Log__IncidentEntry row = incident_row(&facts, ms);
    row.has_ended_ago_ms = true;
    rows_apply(&row, 1);
    return incident_entry_find(w.state, INCIDENT_QUORUM, "", NULL)->number;
}

/* Master 2 is down for that long, and then works for that long. */
static void master_fails(const char *text, unsigned down_s, unsigned up_s, uint64_t *ret_loss) {
    const struct observation o = {{INCIDENT_MASTER, "2", .cause = "down", .text = text, .master = 2}, .delay_ms = 3000};
    struct tracker_changes changes;
    for (unsigned s = 0; s < down_s + up_s; s++, pass(1000)) {
        if (s < down_s) assert_true(tracker_observe(&lead.tracker, &o, lead.now_ms));
        if (s == down_s && ret_loss) *ret_loss = quorum_lost((down_s - 4) * UINT64_C(1000));
        tracker_round_end(&lead.tracker, SOURCE_MASTERS, lead.now_ms);
        tracker_changes(&lead.tracker, w.state, lead.now_ms, lead.now_ms, &changes);
        if (changes.count) rows_apply(changes.rows, changes.count);
        tracker_proposed(&lead.tracker, lead.now_ms);
    }
}

static void quorum_losses_are_one_incident_only_without_a_recovery_between_them(void **unused) {
    uint64_t first, second, third;
    struct grouping groups;
    struct incident incident;
    struct buf text;
    (void)unused;
    master_fails("", 8, 15, &first);
    master_fails("", 8, 5, &second);
    master_fails("", 12, 30, &third);
    master_fails("", 8, 5, NULL);
    assert_int_not_equal(incident_of(first), incident_of(second));
    assert_int_equal(incident_of(third), incident_of(second));
    assert_int_not_equal(incident_of(incident_entry_find(w.state, INCIDENT_MASTER, "2", NULL)->number),
                         incident_of(third));
    incidents_group(w.state, &groups);
    assert_true(incident_collect(&groups, grouping_find(&groups, second), NULL, &incident));
    assert_int_equal(incident.root->number, third);
    buf_init(&text, INCIDENT_SUMMARY_BYTES);
    incident_summary_write(&incident, &text);
    assert_int_equal(buf_append_byte(&text, 0), 0);
    assert_string_equal(text.data, "No quorum. The quorum was lost 2 times, for 12 s in total. Affected: master 2");
    buf_done(&text);
}

static void a_crash_does_not_continue_the_entry_of_a_planned_stop(void **unused) {
    (void)unused;
    master_fails(OUTAGE_TEXT_STOPPED, 8, 15, NULL);
    master_fails("is not responding", 8, 15, NULL);
    assert_int_equal(entry_count(), 2);
}

static void a_slow_shutdown_is_one_incident(void **unused) {
    (void)unused;
    uint64_t alarm = BEGIN(INCIDENT_ALARM, "AGENT_HOST_SHUTS_DOWN", .machine = "host1");
    pass(40000);
    end(alarm);
    assert_int_equal(incident_of(BEGIN(INCIDENT_MACHINE, "host1", .cause = "shutdown", .machine = "host1")), alarm);
}

static void webhook_set(uint64_t version) {
    uint8_t bytes[SECRET_SEAL_BYTES + 8] = {1};
    assert_int_equal(DO(secret_set, .role = (char *)SECRET_OF_CLUSTER, .name = (char *)WEBHOOK_URL,
                        .kind = (char *)"secret", .version = version, .key_id = {16, bytes},
                        .sealed = {sizeof bytes, bytes}),
                     OUTCOME_OK);
}

/* Returns the messages of that time: "+NAME TEXT|" for a start or an update, and "-NAME|" for an end. */
static const char *messages_within(unsigned seconds) {
    static char heard[4096];
    static const struct outbox outbox;
    char *at = heard, name[NOTICE_NAME_MAX + 1];
    for (*at = '\0'; seconds > 0; seconds--, pass(1000)) {
        struct buf grouped;
        struct admitted a;
        buf_init(&grouped, 1u << 20);
        alerts_group(w.state, &lead.problems, lead.now_ms, &grouped);
        debounce_look(&lead.debounce, w.state, &grouped, lead.now_ms);
        admission_choose(&lead.debounce, w.state, &outbox, &a);
        DO(notice_change, .n_begun = a.begun_count, .begun = a.begun, .n_ended = a.ended_count, .ended = a.ended);
        buf_done(&grouped);
        for (const struct notice *n; (n = state_notice_due(w.state)); DO(notice_sent, .message = notice_message(n))) {
            enum message_event event = message_event_of(w.state, n, notice_message(n));
            (void)notice_problem(n, name);
            if (event == MESSAGE_BEGAN) at += snprintf(at, 1024, "+%s %s|", name, n->text);
            if (event > MESSAGE_BEGAN) at += snprintf(at, 1024, "-%s|", name);
        }
    }
    return heard;
}

static void service_fails(const char *name, const char *host) {
    (void)OUTAGE(name, host);
    problem_append(&lead.problems, &(struct problem){"service", name, .text = "fails", .severity = SEVERITY_DOWN,
                                                     .delay_ms = PROBLEM_DELAY_MS, .agent = host != NULL});
}

static void one_alert_follows_a_cause_and_hides_nothing_else(void **unused) {
    (void)unused;
    webhook_set(1);
    uint64_t machine = MACHINE("host1");
    service_fails("a", "host1");
    assert_string_equal(messages_within(30), "+host1 it is silent. Affected: service a (down)|");
    service_fails("b", "host1");
    assert_string_equal(messages_within(30), "+host1 it is silent. Affected: services a, b (down)|");
    debounce_reset(&lead.debounce); /* a new leader */
    service_fails("c", "host1");
    assert_string_equal(messages_within(30), "+host1 it is silent. Affected: services a, b, c (down)|");
    service_fails("other", NULL);
    assert_string_equal(messages_within(30), "+other fails|");
    end(machine);
    assert_string_equal(messages_within(30), "");
    assert_string_equal(messages_within(60), "+a fails|+b fails|+c fails|-host1|");
}

static void a_crash_soon_after_a_failed_machine_has_its_own_alert(void **unused) {
    (void)unused;
    webhook_set(1);
    uint64_t machine = MACHINE("host1");
    service_fails("a", "host1");
    assert_string_equal(messages_within(5), "");
    uint64_t crash = BEGIN(INCIDENT_SERVICE, "other", "4", "COPIES_FAILING", .role = "a");
    problem_append(&lead.problems, &(struct problem){"service", "other", .text = "crashes", .severity = SEVERITY_DOWN,
                                                     .delay_ms = PROBLEM_DELAY_MS});
    assert_string_equal(messages_within(30), "+host1 it is silent. Affected: service a (down)|+other crashes|");
    assert_int_not_equal(incident_of(crash), machine);
}

static void a_machine_that_returns_soon_after_a_quorum_loss_has_no_alert_of_its_own(void **unused) {
    const struct incident_facts facts = {INCIDENT_MACHINE, "host1",        "",
                                         "unresponsive",   "it is silent", .machine = "host1"};
    Conclave__Log__IncidentEntry row = incident_row(&facts, 60000);
    (void)unused;
    webhook_set(1);
    (void)quorum_lost(60000);
    rows_apply(&row, 1);
    assert_null(strstr(messages_within(10), "host1"));
    assert_non_null(strstr(messages_within(10), "+host1 it is silent|"));
}

/* Starts a cut of host1, which runs master 1. */
static const struct drill *drill_start(void) {
    DrillReport plan = CONCLAVE__DRILL_API__DRILL__INIT;
    uint32_t agent = world_agent(&w, 1);
    uint8_t packed[64];
    plan.kind = plan.target = (char *)"host1";
    plan.n_machines = plan.n_masters = 1;
    plan.machines = &plan.target;
    plan.masters = (uint64_t[]){1};
    DO(drill_begin, .kind = DRILL_MACHINE, .target = plan.target, .user = (char *)"", .n_agents = 1, .agents = &agent,
       .duration_ms = 10000, .plan = {protobuf_c_message_pack(&plan.base, packed), packed});
    for (enum drill_phase phase = DRILL_STARTING; phase <= DRILL_RECOVERING; phase++)
        assert_int_equal(DO(drill_step, .drill = 1, .phase = phase), OUTCOME_OK);
    return state_drill_active(w.state);
}

static void a_failure_outside_a_drill_has_its_own_incident_and_an_unmarked_alert(void **unused) {
    unsigned alerts = 0;
    (void)unused;
    webhook_set(1);
    uint64_t drill = drill_start()->incident_entry, other = MACHINE("host2");
    assert_int_equal(incident_of(MACHINE("host1")), drill);
    assert_int_equal(incident_of(BEGIN(INCIDENT_MASTER, "1", .cause = "down", .master = 1)), drill);
    assert_int_equal(incident_of(BEGIN(INCIDENT_MASTER, "2", .cause = "down", .master = 2)), other);
    assert_int_equal(incident_of(BEGIN(INCIDENT_QUORUM, .cause = "masters-unavailable")), other);
    service_fails("unrelated", NULL);
    (void)messages_within(30);
    for (const struct notice *n = NULL; (n = state_notice_after(w.state, n)); alerts++)
        assert_int_equal(alert_is_of_drill(w.state, n), strstr(n->name, "host1") != NULL);
    assert_int_equal(alerts, 3);
    struct notice ungrouped = {.kind = (char *)"master", .name = (char *)"1", .begun_wall_ms = lead.now_ms};
    assert_true(alert_is_of_drill(w.state, &ungrouped));
    ungrouped.name = (char *)"2";
    assert_false(alert_is_of_drill(w.state, &ungrouped));
}

static void a_failure_outside_the_target_fails_the_drill(void **unused) {
    Conclave__Drill__Observation o = {0};
    const DrillProgress p = {.observation = &o, .has_recovered_ms = true};
    struct grouping groups;
    struct incident incident;
    struct arena arena;
    struct buf text;
    char *summary;
    (void)unused;
    arena_init(&arena, DRILL_ARENA_BYTES);
    webhook_set(1);
    end(MACHINE("earlier"));
    const struct drill *drill = drill_start();
    end(MACHINE("host1"));
    BEGIN(INCIDENT_MASTER, "1", .master = 1);
    BEGIN(INCIDENT_ELECTION, "2", .cause = "operator", .master = 3);
    assert_int_equal(drill_judge(w.state, drill, &p, &arena, &summary), DRILL_PASSED);
    end(MACHINE("host2"));
    BEGIN(INCIDENT_MASTER, "2", .master = 2);
    BEGIN(INCIDENT_QUORUM, .cause = "masters-unavailable", .text = "No quorum");
    assert_int_equal(drill_judge(w.state, drill, &p, &arena, &summary), DRILL_FAILED);
    assert_non_null(strstr(summary, "Machine host2 failed. Master 2 failed. No quorum"));

    pass(20000);
    DO(drill_step, .drill = 1, .phase = DRILL_FINISHED, .has_result = true, .result = DRILL_FAILED, .summary = summary);
    assert_string_equal(drill_report(drill, &arena)->problems[0], summary);
    incidents_group(w.state, &groups);
    assert_true(incident_collect(&groups, grouping_find(&groups, drill->incident_entry), NULL, &incident));
    buf_init(&text, INCIDENT_SUMMARY_BYTES);
    incident_summary_write(&incident, &text);
    assert_non_null(memmem(text.data, text.len, summary, strlen(summary)));
    assert_non_null(strstr(messages_within(1), "+DRILL_FAILED Drill 1 failed: there were"));
    buf_done(&text);
    arena_done(&arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_new_leader_ends_an_entry_with_its_whole_duration, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_clock_that_is_set_back_changes_no_duration, set_up, tear_down),
        cmocka_unit_test_setup_teardown(flapping_causes_one_entry_and_four_commands, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flapping_symptom_that_returns_for_another_machine_joins_its_incident, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_an_alarm_gets_a_new_entry_if_it_moves_to_another_machine_without_a_pause,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(fifty_thousand_failed_agents_cause_two_commands, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_class_drops_only_its_own_ended_entries, set_up, tear_down),
        cmocka_unit_test_setup_teardown(overlapping_in_time_is_not_a_common_cause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_absent_machine_explains_silent_agents_for_as_long_as_it_is_absent, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(quorum_losses_are_one_incident_only_without_a_recovery_between_them, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_crash_does_not_continue_the_entry_of_a_planned_stop, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_slow_shutdown_is_one_incident, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_machine_that_returns_soon_after_a_quorum_loss_has_no_alert_of_its_own, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(one_alert_follows_a_cause_and_hides_nothing_else, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_crash_soon_after_a_failed_machine_has_its_own_alert, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failure_outside_a_drill_has_its_own_incident_and_an_unmarked_alert, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_failure_outside_the_target_fails_the_drill, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
