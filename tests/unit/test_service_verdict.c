/* SPDX-License-Identifier: Apache-2.0
 * The verdicts of wire/health/services.h, as tables. */
#include "../lib/cmocka_all.h"

#include "base/array.h"
#include "base/reason_codes.h"
#include "wire/health/services.h"

#define UP   .wanted = 2, .confirmed = 2, .all_ready = true
#define DOWN .wanted = 1, .has_run = true, .deadline_ms = 120000

static void facts_decide_the_problem_and_its_severity(void **state) {
    static const struct {
        const char *name;
        struct service_facts facts;
        bool trouble;
        enum severity severity;
    } rows[] = {
        {"steady", {UP}, false, SEVERITY_NONE},
        {"job", {0}, false, SEVERITY_NONE},
        {"hanging run", {.run_blocks_next = true}, true, SEVERITY_WARNING},
        {"fault", {UP, .has_fault = true}, true, SEVERITY_WARNING},
        {"fresh", {.wanted = 1, .starting_ms = 8, .deadline_ms = 9}, false, SEVERITY_NOT_STARTED},
        {"late", {.wanted = 1, .starting_ms = 9, .deadline_ms = 9}, true, SEVERITY_NOT_STARTED},
        {"held", {.wanted = 1, .held = true}, false, SEVERITY_NOT_STARTED},
        {"one exit", {DOWN, .starting_ms = 29999}, false, SEVERITY_DOWN},
        {"no replacement", {DOWN, .starting_ms = 30000}, true, SEVERITY_DOWN},
        {"manual restart", {DOWN, .deploying = true, .starting_ms = 30000}, false, SEVERITY_DOWN},
        {"silent agent", {.wanted = 1, .unconfirmed = 1}, true, SEVERITY_DOWN},
        {"one of two silent", {.wanted = 2, .confirmed = 1, .unconfirmed = 1}, false, SEVERITY_DEGRADED},
        {"resting worker", {DOWN, .resting = 1, .starting_ms = 30000}, false, SEVERITY_NONE},
        {"resting site", {DOWN, .resting = 1, .is_public = true, .starting_ms = 30000}, true, SEVERITY_DOWN},
        {"setup step", {DOWN, .finished = 1}, false, SEVERITY_NONE},
        {"finished site", {DOWN, .finished = 1, .is_public = true}, true, SEVERITY_DOWN},
        {"certificate request", {DOWN, .finished = 1, .is_public = true, .may_finish = true}, false, SEVERITY_NONE},
        {"needed server", {DOWN, .finished = 1, .needed = true}, true, SEVERITY_DOWN},
        {"exit loop", {UP, .keeps_exiting = true}, true, SEVERITY_DOWN},
        {"one crash loop", {UP, .has_fault = true, .unstable = 1}, true, SEVERITY_DEGRADED},
        {"all crash loops", {UP, .has_fault = true, .unstable = 2}, true, SEVERITY_DOWN},
        {"dependency", {UP, .dependency_down = true}, true, SEVERITY_DEGRADED},
        {"rollback", {UP, .rolled_back = true, .update_age_ms = 3599999}, true, SEVERITY_WARNING},
        {"old rollback", {UP, .rolled_back = true, .update_age_ms = 3600000}, false, SEVERITY_NONE},
        {"labels", {UP, .invalid_labels = true}, true, SEVERITY_WARNING},
        {"labels at start", {UP, .invalid_labels = true, .starting = true}, false, SEVERITY_NONE},
        {"closed port", {UP, .route_closed = true}, true, SEVERITY_WARNING},
        {"closed port in update", {UP, .route_closed = true, .updating = true}, false, SEVERITY_NONE},
        {"closed port at start", {.wanted = 2, .confirmed = 1, .route_closed = true}, false, SEVERITY_DEGRADED},
        {"failover pending", {UP, .failover_pending = true}, false, SEVERITY_WARNING},
        {"failover at risk", {UP, .failover_at_risk = true}, true, SEVERITY_WARNING},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        const struct service_health health = service_health_of(&rows[i].facts);
        if (health.trouble != rows[i].trouble || health.severity != rows[i].severity)
            fail_msg("%s: trouble %d, severity %d", rows[i].name, health.trouble, health.severity);
    }
}

static void a_silent_agent_confirms_no_running_copy(void **state) {
    (void)state;
    assert_int_equal(copy_contact_of("TASK_RUNNING", false), CONTACT_CONFIRMED);
    assert_int_equal(copy_contact_of("TASK_RUNNING", true), CONTACT_UNCONFIRMED);
    assert_int_equal(copy_contact_of("TASK_KILLING", true), CONTACT_UNCONFIRMED);
    assert_int_equal(copy_contact_of("TASK_UNREACHABLE", false), CONTACT_UNREACHABLE);
    assert_int_equal(copy_contact_of("TASK_FINISHED", true), CONTACT_CONFIRMED);
    assert_int_equal(copy_contact_of(NULL, false), CONTACT_CONFIRMED);
}

#define S(seconds)          (UINT64_C(1000) * (seconds))
#define EXITS(from, until)  ((struct uptime){S(from), S(until), true})
#define KILLED(from, until) ((struct uptime){S(from), S(until), false})
#define RUNS(from)          ((struct uptime){S(from), STILL_RUNNING, false})

static void only_repeated_interruptions_are_a_loop(void **state) {
    struct {
        const char *name;
        bool found;
        unsigned now, since, warmup;
        struct uptime copies[7];
    } rows[] = {
        {"not started", false, 5, 0, 0, {{0}}},
        {"one exit", false, 20, 0, 0, {EXITS(0, 17), RUNS(18)}},
        {"every 17 s, while down", true, 35, 0, 0, {EXITS(18, 35), EXITS(0, 17)}},
        {"every 17 s, while up", true, 95, 0, 0, {RUNS(36), EXITS(18, 35), EXITS(0, 17)}},
        {"steady again", false, 96, 0, 0, {RUNS(36), EXITS(18, 35), EXITS(0, 17)}},
        {"one exit after recovery", false, 201, 0, 0, {EXITS(36, 200), EXITS(18, 35), EXITS(0, 17)}},
        {"changed since", false, 40, 20, 0, {EXITS(0, 17), EXITS(18, 35), RUNS(36)}},
        {"killed by a user", false, 40, 0, 0, {KILLED(0, 17), KILLED(18, 35), RUNS(36)}},
        {"recycles every 2 min", false, 245, 0, 0, {EXITS(0, 120), EXITS(121, 241), RUNS(242)}},
        {"long restart delay", true, 1300, 0, 0, {EXITS(0, 120), EXITS(600, 720), RUNS(1200)}},
        {"steady after long delays", false, 1440, 0, 0, {EXITS(0, 120), EXITS(600, 720), RUNS(1200)}},
        {"outage long ago", false, 9905, 0, 0, {EXITS(0, 900), EXITS(9000, 9900), RUNS(9901)}},
        {"another copy stays", false, 40, 0, 5, {RUNS(1), EXITS(0, 17), EXITS(18, 35), RUNS(36)}},
        {"copies take turns", false, 40, 0, 2, {EXITS(0, 17), EXITS(18, 35), RUNS(36), EXITS(9, 26), RUNS(27)}},
        {"not ready in time", true, 40, 0, 13, {EXITS(0, 17), EXITS(18, 35), RUNS(36), EXITS(9, 26), RUNS(27)}},
        {"exit together once", false, 17, 0, 99, {EXITS(0, 17), EXITS(0, 17)}},
        {"exit together twice", true, 35, 0, 0, {EXITS(0, 17), EXITS(0, 17), EXITS(18, 35), EXITS(18, 35)}},
        {"clock went back", true, 10, 0, 0, {EXITS(0, 17), EXITS(18, 35), RUNS(36)}},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct exit_history history = {rows[i].copies, 0, S(rows[i].now), S(rows[i].since), S(rows[i].warmup)};
        while (history.copies[history.count].until_ms)
            history.count++;
        if (service_exit_loop(&history).found != rows[i].found) fail_msg("%s", rows[i].name);
    }
}

#define READY (COPY_IS_RUNNING | COPY_IS_READY)
#define ENDED (COPY_HAS_ENDED | COPY_STAYS_ENDED)

static void each_command_has_its_own_conditions(void **state) {
    static const char symbols[] = {[DEPLOYMENT_INCOMPLETE] = '.',
                                   [DEPLOYMENT_SETTLING] = '~',
                                   [DEPLOYMENT_SUCCEEDED] = '+',
                                   [DEPLOYMENT_FAILED] = 'F'};
    const struct deployment_rules rules[] = {
        deployment_rules_command(false),              /* up */
        deployment_rules_started(),                   /* compose up -d */
        deployment_rules_healthy(false, false),       /* service_healthy */
        deployment_rules_healthy(true, true),         /* compose up --wait, with a restart policy */
        deployment_rules_completed(),                 /* service_completed_successfully */
        deployment_rules_revision(false, true, 5000), /* a revision */
        deployment_rules_revision(true, true, 5000),  /* an atomic revision */
        deployment_rules_restored(true),              /* a server in a backup test */
        deployment_rules_restored(false),             /* a setup step there */
    };
    static const struct {
        const char *verdicts, *name; /* one symbol for each of the rules */
        struct copy_facts copy;
    } rows[] = {
        {".........", "waiting", {0, 0, 0}},
        {".+.......", "running", {COPY_IS_RUNNING, 0, 0}},
        {"+++..~~~~", "just ready", {READY, 0, 999}},
        {"+++..+~~~", "ready for 1 s", {READY, 0, 1000}},
        {"+++..++++", "monitored", {READY, 0, 5000}},
        {"+++..~~~~", "just ready after failures", {READY, 5, 2999}},
        {"+++..+~++", "ready after failures", {READY, 5, 14999}},
        {"++...++F.", "worker", {COPY_HAS_ENDED | COPY_IS_RESTING, 0, 0}},
        {".....++..", "spare", {COPY_IS_SPARE, 0, 0}},
        {".+F......", "one failure", {COPY_HAS_ENDED, 1, 0}},
        {".+FF.....", "four failures", {COPY_HAS_ENDED, 4, 0}},
        {".+FF.FF..", "five failures", {COPY_HAS_ENDED, 5, 0}},
        {".FFFF....", "no image", {COPY_HAS_ENDED | COPY_NEVER_STARTED, 1, 0}},
        {"++FF.+FF+", "finished", {ENDED | COPY_HAS_FINISHED, 0, 0}},
        {"F+FFFFFFF", "failed", {ENDED | COPY_HAS_FAILED, 0, 0}},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        for (size_t k = 0; k < ARRAY_SIZE(rules); k++) {
            char verdict = symbols[copy_verdict_of(&rules[k], &rows[i].copy)];
            if (verdict != rows[i].verdicts[k]) fail_msg("%s, rules %zu: %c", rows[i].name, k, verdict);
        }
}

#define BOTH .wanted = 2, .accepted = 2

static void a_deployment_succeeds_when_its_copies_have_settled(void **state) {
    static const struct {
        struct deployment_facts facts;
        enum deployment_verdict verdict;
    } rows[] = {
        {{.wanted = 2, .accepted = 1, .stable_ms = 9000}, DEPLOYMENT_INCOMPLETE},
        {{.wanted = 2, .accepted = 1, .failed = 1}, DEPLOYMENT_FAILED},
        {{BOTH, .stable_ms = 999}, DEPLOYMENT_SETTLING},
        {{BOTH, .stable_ms = 1000}, DEPLOYMENT_SUCCEEDED},
        {{BOTH, .has_restarted = true, .stable_ms = 2999}, DEPLOYMENT_SETTLING},
        {{BOTH, .has_surplus = true, .stable_ms = 2999}, DEPLOYMENT_SETTLING},
        {{BOTH, .has_restarted = true, .has_surplus = true, .stable_ms = 3000}, DEPLOYMENT_SUCCEEDED},
        {{BOTH, .port_pending = true, .stable_ms = 7999}, DEPLOYMENT_SETTLING},
        {{BOTH, .port_pending = true, .stable_ms = 8000}, DEPLOYMENT_SUCCEEDED},
        {{BOTH, .needed_server_exited = true, .stable_ms = 1000}, DEPLOYMENT_FAILED},
    };
    const struct deployment_rules rules = deployment_rules_command(true);
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (deployment_verdict_of(&rules, &rows[i].facts) != rows[i].verdict) fail_msg("row %zu", i);
}

static void a_replaced_version_has_failed_only_if_it_records_a_failure(void **state) {
    (void)state;
    assert_int_equal(update_verdict_of(false, false, true), UPDATE_IS_WANTED);
    assert_int_equal(update_verdict_of(true, false, true), UPDATE_IS_PAUSED);
    assert_int_equal(update_verdict_of(false, true, true), UPDATE_WAS_ROLLED_BACK);
    assert_int_equal(update_verdict_of(false, true, false), UPDATE_WAS_SUPERSEDED);
}

static void an_exit_loop_does_not_shorten_a_wait(void **state) {
    (void)state;
    assert_false(problem_blocks_start(SERVICE_REASON_KEEPS_EXITING));
    assert_true(problem_blocks_start(SERVICE_REASON_UNPLACEABLE));
    assert_true(problem_blocks_start("")); /* from a master without reason codes */
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(facts_decide_the_problem_and_its_severity),
        cmocka_unit_test(a_silent_agent_confirms_no_running_copy),
        cmocka_unit_test(only_repeated_interruptions_are_a_loop),
        cmocka_unit_test(each_command_has_its_own_conditions),
        cmocka_unit_test(a_deployment_succeeds_when_its_copies_have_settled),
        cmocka_unit_test(a_replaced_version_has_failed_only_if_it_records_a_failure),
        cmocka_unit_test(an_exit_loop_does_not_shorten_a_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
