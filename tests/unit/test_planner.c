/* SPDX-License-Identifier: Apache-2.0
 * Services and jobs as their owners see them: the planner and apply together, without a log or a network. */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"
#include "scheduler/pool/demand.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/slot_phase.h"

#define WEB          (char *)"web"
#define SERVER(more) "{'port_names':['http']," more "}"
#define V1           SERVER("'command':'v1'")
#define V2           SERVER("'command':'v2'")

static const struct make_amount machine = {.cpus = 4, .mem = 4000, .port_begin = 31000, .port_end = 31099};
static struct rig rig;

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, 3, machine);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *web(void) {
    return state_service_by_name(rig.w.state, WEB);
}

/* Counts from 1. */
static const struct slot *nth(unsigned n) {
    const struct slot *slot = service_slot_after(web(), NULL);
    while (--n > 0)
        slot = service_slot_after(web(), slot);
    return slot;
}

static const struct task *copy(unsigned n) {
    return state_task(rig.w.state, nth(n)->task);
}

static uint64_t live(void) {
    struct state_counts counts;
    state_counts(rig.w.state, &counts);
    return counts.tasks_live;
}

/* Counts the copies in discovery whose command begins so. */
static unsigned serving(const char *command) {
    unsigned count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(web(), slot));) {
        const struct task *task = slot_endpoint(rig.w.state, slot);
        if (!task) continue;
        const struct version *version =
            state_version(rig.w.state, task->number == slot->task ? slot->version : slot->old_version);
        count += !strncmp(version->parsed->command, command, strlen(command));
    }
    return count;
}

static void put(uint32_t count, const char *json, uint64_t then_ms) {
    assert_int_equal(rig_put(&rig, WEB, count, json), OUTCOME_OK);
    rig_run(&rig, then_ms);
}

static void cut_off(uint32_t agent) {
    assert_int_equal(rig_apply(&rig, make_unreachable(agent, state_agent(rig.w.state, agent)->since)), OUTCOME_OK);
}

static void cut_all_off(uint64_t then_ms) {
    for (uint32_t agent = 1; agent <= 3; agent++)
        cut_off(agent);
    rig_run(&rig, then_ms);
}

static void come_back(uint32_t agent, uint64_t then_ms) {
    assert_int_equal(rig_apply(&rig, make_returned(agent)), OUTCOME_OK);
    rig_run(&rig, then_ms);
}

static void three_serve_and_four_run_at_most(struct rig *unused) {
    (void)unused;
    assert_int_equal(serving("v"), 3);
    assert_in_range(live(), 3, 4);
}

static void two_serve_and_three_run_at_most(struct rig *unused) {
    (void)unused;
    assert_in_range(serving("v"), 2, 3);
    assert_in_range(live(), 2, 3);
}

static void assert_steady_and_spread(const char *command) {
    assert_int_equal(web()->phase, SERVICE_STEADY);
    assert_int_equal(serving(command), 3);
    for (uint32_t agent = 1; agent <= 3; agent++)
        assert_int_equal(service_copies_on(web(), agent), 1);
    uint64_t commands = rig.commands;
    rig_run(&rig, 70000);
    assert_int_equal(rig.commands, commands);
}

/* ---- copies ---- */

static void copies_are_spread_and_the_same_wish_changes_nothing(void **unused) {
    (void)unused;
    put(3, V1, 500);
    assert_string_equal(copy(2)->id, "web.2.1");
    assert_int_equal(rig_put(&rig, WEB, 3, V1), OUTCOME_NO_CHANGE);
    assert_steady_and_spread("v1");
}

static void the_delay_doubles_up_to_five_minutes_and_three_ends_are_kept(void **unused) {
    (void)unused;
    static const uint64_t seconds[] = {1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300};
    struct state_counts counts;
    put(1, "{'command':'exit'}", 3 * RIG_TICK_MS);
    for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
        rig_run(&rig, seconds[i] * 1000 - RIG_TICK_MS);
        assert_int_equal(nth(1)->attempt, i + 1);
        rig_run(&rig, 2 * RIG_TICK_MS);
        assert_int_equal(nth(1)->attempt, i + 2);
    }
    state_counts(rig.w.state, &counts);
    assert_int_equal(counts.tasks_completed, 3);
    assert_int_equal(counts.history_bytes, 0);
}

static void ten_good_minutes_forgive_failures_and_attempts_run_out(void **unused) {
    (void)unused;
    put(1, "{'command':'v1','restart':{'max_attempts':1}}", 500);
    rig_report(&rig, copy(1), TASK_FAILED);
    rig_run(&rig, 602000);
    rig_report(&rig, copy(1), TASK_FAILED);
    rig_run(&rig, 1200);
    rig_report(&rig, copy(1), TASK_FAILED);
    rig_run(&rig, 10000);
    assert_int_equal(nth(1)->result, SLOT_FAILED);
    assert_int_equal(RIG_DO(&rig, service_restart, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 500);
    assert_int_equal(serving("v1"), 1);
}

static void a_lost_copy_starts_elsewhere_and_ends_when_its_machine_returns(void **unused) {
    (void)unused;
    put(3, V1, 500);
    uint32_t agent = copy(1)->agent;
    cut_off(agent);
    assert_int_equal(serving("v1"), 2);
    rig_run(&rig, 200);
    assert_true(serving("v1") == 3 && live() == 4);
    (void)rig_apply(&rig, make_returned(agent));
    rig_run(&rig, 200);
    assert_true(serving("v1") == 3 && live() == 3);
}

static void no_copy_restarts_when_all_machines_return_one_by_one(void **unused) {
    (void)unused;
    put(3, V1, 500);
    cut_all_off(600000);
    assert_int_equal(serving("v1"), 0);
    for (uint32_t agent = 1; agent <= 3; agent++)
        come_back(agent, 30000);
    assert_true(nth(1)->attempt == 1 && nth(2)->attempt == 1 && nth(3)->attempt == 1);
    assert_steady_and_spread("v1");
}

static void a_machine_that_stays_away_is_awaited_for_one_more_timeout(void **unused) {
    (void)unused;
    put(3, V1, 500);
    cut_all_off(1000);
    come_back(1, state_config(rig.w.state)->agent_timeout_ms - 1000);
    put(4, V1, 500);
    assert_int_equal(serving("v1"), 2);
    rig_run(&rig, 1000);
    assert_int_equal(serving("v1"), 4);
}

static void a_copy_that_fits_nowhere_else_is_taken_back_unless_it_was_stopped(void **unused) {
    (void)unused;
    put(3, SERVER("'command':'v1','max_per_machine':1"), 500);
    const struct task *first = copy(1);
    cut_off(first->agent);
    rig_run(&rig, 600000);
    come_back(first->agent, 0);
    assert_ptr_equal(slot_endpoint(rig.w.state, nth(1)), first);
    cut_all_off(0);
    assert_int_equal(RIG_DO(&rig, service_remove, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 500);
    assert_true(!web() && first->state == TASK_LOST && first->kill_wanted);
}

static void an_update_waits_for_all_machines_but_not_for_one(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 1000);
    cut_all_off(600000);
    for (uint32_t agent = 1; agent <= 3; agent++)
        come_back(agent, 500);
    assert_int_equal(serving("v1"), 3);
    rig_run(&rig, 47000);
    assert_steady_and_spread("v2");
    cut_off(copy(1)->agent);
    put(3, SERVER("'command':'v3','max_per_machine':2"), 60000);
    assert_true(web()->phase == SERVICE_STEADY && serving("v3") == 3);
}

static void a_copy_leaves_the_machine_where_it_keeps_failing(void **unused) {
    (void)unused;
    put(3, V1, 500);
    uint32_t agent = copy(1)->agent;
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(copy(1)->agent, agent);
        rig_report(&rig, copy(1), TASK_FAILED);
        rig_run(&rig, 3000);
    }
    assert_int_not_equal(copy(1)->agent, agent);
}

static void a_crashed_copy_keeps_its_resources_before_its_last_status_arrives(void **unused) {
    (void)unused;
    put(1, V1, 500);
    const struct task *crashed = copy(1);
    const char *framework = state_framework(rig.w.state, crashed->framework)->id;
    (void)rig_apply(&rig,
                    make_report(crashed->agent, framework, crashed->id, crashed->launch, TASK_RUNNING, TASK_FAILED, 9));
    assert_ptr_equal(copy(1), crashed);
    assert_int_equal(pool_slot_agent(rig.pool, nth(1)->number), crashed->agent);
    rig_report(&rig, crashed, TASK_FAILED);
    rig_run(&rig, 3000);
    assert_true(serving("v1") == 1 && !pool_slot_agent(rig.pool, nth(1)->number));
}

static void a_drain_moves_copies_first(void **unused) {
    (void)unused;
    put(3, V1, 500);
    rig.watch = three_serve_and_four_run_at_most;
    (void)rig_apply(&rig, make_drain(1, -1));
    rig_run(&rig, 16000);
    assert_true(service_copies_on(web(), 1) == 0 && live() == 3);
}

static void a_copy_with_nowhere_to_go_stays_on_its_drained_machine(void **unused) {
    (void)unused;
    put(3, SERVER("'command':'v1','max_per_machine':1"), 500);
    rig.watch = three_serve_and_four_run_at_most;
    (void)rig_apply(&rig, make_drain(1, -1));
    rig_run(&rig, 100000);
    (void)rig_apply(&rig, make_undrain(1));
    rig_run(&rig, 500);
    assert_int_equal(web()->replacing, 0);
    assert_steady_and_spread("v1");
}

static void a_stop_first_drain_stops_no_copy_that_has_nowhere_to_go(void **unused) {
    (void)unused;
    put(3, SERVER("'command':'v1','update':{'order':'stop-first'}"), 500);
    for (uint32_t agent = 1; agent <= 3; agent++)
        (void)rig_apply(&rig, make_drain(agent, -1));
    rig_run(&rig, 100000);
    assert_int_equal(serving("v1"), 3);
    rig.watch = two_serve_and_three_run_at_most;
    (void)rig_apply(&rig, make_undrain(3));
    rig_run(&rig, 40000);
    assert_int_equal(service_copies_on(web(), 3), 3);
}

static void a_stop_first_drain_waits_for_a_healthy_successor(void **unused) {
    (void)unused;
    put(6, SERVER("'command':'sick','health':{'tcp':true},'update':{'order':'stop-first'}"), 500);
    (void)rig_apply(&rig, make_drain(1, -1));
    rig_run(&rig, 100000);
    assert_int_equal(service_copies_on(web(), 1), 1);
}

static void copies_start_before_all_slots_are_made(void **unused) {
    (void)unused;
    rig.w.checked = false;
    put(10000, V1, 200);
    assert_true(web()->slot_count < 10000 && live() > 0);
}

static void scaling_down_drains_and_stopping_does_not(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(1, V1, 9900);
    assert_true(serving("v1") == 1 && live() == 3);
    rig_run(&rig, 500);
    assert_true(web()->slot_count == 1 && live() == 1);
    put(2, V1, 500);
    assert_string_equal(copy(2)->id, "web.2.2");
    assert_int_equal(RIG_DO(&rig, service_stop, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 200);
    assert_int_equal(live(), 0);
    assert_int_equal(RIG_DO(&rig, service_remove, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 200);
    assert_null(web());
    assert_null(state_task_next(rig.w.state, 0));
}

static void the_one_machine_that_fits_is_found_among_many(void **unused) {
    (void)unused;
    rig_close(&rig);
    rig_open(&rig, 1000, machine);
    put(3, "{'command':'v1','max_per_machine':2,'constraints':['node.id == 30313233-0-S900']}", 2000);
    assert_true(service_copies_on(web(), 900) == 2 && live() == 2);
}

static void offers_are_rescinded_after_a_second_unless_services_have_their_share(void **unused) {
    (void)unused;
    uint32_t framework = world_framework(&rig.w, 0, 0);
    pool_subscribed(rig.pool, framework);
    pool_answered(rig.pool, framework);
    rig_tick(&rig);
    assert_int_equal(pool_figures(rig.pool).offers, 3);
    put(2, "{'command':'v1','resources':'cpus:4'}", 950);
    assert_true(rig.rescinded == 0 && live() == 0);
    rig_run(&rig, 200);
    assert_true(rig.rescinded == 2 && live() == 2);
    put(3, "{'command':'v1','resources':'cpus:4'}", 28000);
    assert_int_equal(live(), 2);
    rig_run(&rig, 2000);
    assert_int_equal(live(), 3);
}

/* ---- updates ---- */

static void a_slot_passes_through_the_phases_of_its_drawing(void **unused) {
    (void)unused;
    put(1, V1, 500);
    assert_int_equal(slot_phase(nth(1)), SLOT_SERVING);
    put(1, V2, 2000);
    assert_int_equal(slot_phase(nth(1)), SLOT_BOTH_SERVE);
    rig_run(&rig, 5000);
    assert_int_equal(slot_phase(nth(1)), SLOT_HANDED_OVER);
    rig_run(&rig, 10000);
    assert_int_equal(slot_phase(nth(1)), SLOT_SERVING);
    put(1, SERVER("'command':'sick','health':{'tcp':true}"), 2000);
    assert_int_equal(slot_phase(nth(1)), SLOT_NEW_STARTS);
    rig_run(&rig, 90000);
    put(1, SERVER("'command':'big','resources':'cpus:5'"), 2000);
    assert_int_equal(slot_phase(nth(1)), SLOT_OLD_ALONE);
    rig_run(&rig, 90000);
    put(1, SERVER("'command':'big','resources':'cpus:5','update':{'order':'stop-first'}"), 2000);
    assert_int_equal(slot_phase(nth(1)), SLOT_OLD_LEAVES);
    rig_run(&rig, 10000);
    assert_int_equal(slot_phase(nth(1)), SLOT_GAP);
}

static void an_update_goes_on_though_the_leader_changes_at_every_step(void **unused) {
    (void)unused;
    put(3, V1, 500);
    rig.watch = three_serve_and_four_run_at_most;
    rig.forgetful = true;
    put(3, V2, 4900);
    assert_int_equal(serving("v2"), 0);
    rig_run(&rig, 10000);
    assert_true(serving("v2") == 1 && live() == 4);
    rig_run(&rig, 32000);
    assert_steady_and_spread("v2");
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 47000);
    assert_steady_and_spread("v1");
}

static void a_bad_update_goes_back_and_touches_no_good_copy(void **unused) {
    (void)unused;
    static const char *const bad[][2] = {{SERVER("'command':'exit'"), "exited"},
                                         {SERVER("'command':'sick','health':{'tcp':true}"), "not healthy within 75 s"},
                                         {SERVER("'command':'big','resources':'cpus:5'"), "no machine took"}};
    put(3, V1, 500);
    rig.watch = three_serve_and_four_run_at_most;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        put(3, bad[i][0], 0);
        const struct version *version = state_version(rig.w.state, web()->version);
        rig_run(&rig, 76000);
        assert_non_null(strstr(version->failure, bad[i][1]));
        assert_string_equal(copy(1)->id, "web.1.1");
        assert_steady_and_spread("v1");
    }
}

static void a_failure_while_the_old_copy_drains_brings_that_back(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 8000);
    rig_report(&rig, copy(1), TASK_FAILED);
    rig_run(&rig, 500);
    assert_string_equal(copy(1)->id, "web.1.1");
    assert_steady_and_spread("v1");
}

static void a_late_failure_takes_back_the_copies_that_were_updated(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 33000);
    assert_int_equal(serving("v2"), 2);
    rig_report(&rig, copy(1), TASK_FAILED);
    rig_run(&rig, 27000); /* the third new copy drains for 10 s, and then the second is replaced */
    assert_steady_and_spread("v1");
}

static void an_update_during_an_update_returns_to_the_last_good_version(void **unused) {
    (void)unused;
    put(3, V1, 500);
    rig.watch = three_serve_and_four_run_at_most;
    put(3, V2, 18000);
    put(3, SERVER("'command':'exit','update':{'failure_action':'pause'}"), 100000);
    assert_true(web()->phase == SERVICE_PAUSED && serving("v2") == 1);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 25000);
    assert_steady_and_spread("v1");
}

static void a_waiting_copy_does_not_take_the_room_that_an_update_has_made(void **unused) {
    (void)unused;
    put(3, SERVER("'command':'v1','max_per_machine':1"), 500);
    (void)rig_apply(&rig, make_gone(copy(1)->agent));
    put(3, SERVER("'command':'v2','max_per_machine':1"), 100000);
    assert_true(web()->phase == SERVICE_STEADY && serving("v2") == 2);
}

static void an_update_makes_room_among_many_machines_while_another_version_waits(void **unused) {
    (void)unused;
    rig_close(&rig);
    rig_open(&rig, 400, machine);
    put(2, "{'command':'v1','max_per_machine':1,'constraints':['node.id == 30313233-0-S9']}", 2000);
    rig.forgetful = true; /* the searches of both versions then begin at the same tick */
    put(2, "{'command':'v2','max_per_machine':1,'constraints':['node.id == 30313233-0-S9']}", RIG_TICK_MS);
    rig.forgetful = false;
    rig_run(&rig, 70000);
    assert_true(web()->phase == SERVICE_STEADY && serving("v2") == 1);
}

static void a_copy_restarts_while_another_one_is_slow_to_end(void **unused) {
    (void)unused;
    put(3, V1, 500);
    rig.deaf = nth(1)->task;
    put(3, SERVER("'command':'v2','update':{'order':'stop-first'}"), 11000);
    rig_report(&rig, copy(2), TASK_FAILED);
    rig_run(&rig, 3000);
    assert_true(nth(1)->old_task == rig.deaf && copy(2));
}

static void a_rollback_passes_over_an_update_that_was_given_up(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 1000);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_REFUSED);
    put(3, SERVER("'command':'v3'"), 1000);
    put(3, SERVER("'command':'v4'"), 90000);
    assert_steady_and_spread("v4");
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 47000);
    assert_steady_and_spread("v1");
}

static void a_lost_machine_does_not_use_up_the_deadline_of_an_update(void **unused) {
    (void)unused;
    put(1, V1, 500);
    put(1, SERVER("'command':'sick','health':{'tcp':true}"), 500);
    rig.silent = copy(1)->agent;
    rig_run(&rig, 80000);
    cut_off(rig.silent);
    rig_run(&rig, 70000);
    assert_true(web()->phase == SERVICE_UPDATING && copy(1) && copy(1)->agent != rig.silent);
    rig_run(&rig, 6000);
    assert_int_not_equal(web()->phase, SERVICE_UPDATING);
}

/* The machine of a new copy is silent for so long. The update's deadline is 70 s. */
static void assert_time_to_report_after(uint64_t silent_ms) {
    put(1, V1, 500);
    put(1, SERVER("'command':'sick','health':{'tcp':true}"), 500);
    rig.silent = copy(1)->agent;
    rig_run(&rig, silent_ms);
    rig.silent = 0;
    rig_run(&rig, PLANNER_RETURN_MS - 1000);
    assert_int_equal(web()->phase, SERVICE_UPDATING);
    rig_run(&rig, 2000);
    assert_int_not_equal(web()->phase, SERVICE_UPDATING);
}

static void a_machine_that_returns_after_the_deadline_gets_time_to_report(void **unused) {
    (void)unused;
    assert_time_to_report_after(74000);
}

static void a_machine_that_returns_just_before_the_deadline_gets_time_to_report(void **unused) {
    (void)unused;
    assert_time_to_report_after(65000);
}

static void a_full_machine_does_not_suspend_the_deadline_of_an_update(void **unused) {
    (void)unused;
    put(1, V1, 500);
    put(1, SERVER("'command':'sick','health':{'tcp':true}"), 500);
    assert_int_equal(web()->phase, SERVICE_UPDATING);
    rig.full = copy(1)->agent;
    rig_run(&rig, 80000);
    assert_int_not_equal(web()->phase, SERVICE_UPDATING);
}

static void failed_versions_do_not_push_out_good_ones(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 47000);
    for (unsigned i = 0; i < SERVICE_VERSIONS + 2; i++)
        put(3, SERVER("'command':'exit'"), 8000);
    assert_int_equal(web()->version_count, SERVICE_VERSIONS);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 47000);
    assert_steady_and_spread("v1");
}

static void a_stop_gives_an_update_up(void **unused) {
    (void)unused;
    put(3, V1, 500);
    put(3, V2, 18000);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 500);
    assert_int_equal(RIG_DO(&rig, service_restart, .name = WEB), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_steady_and_spread("v1");
}

static void the_old_copy_goes_first_if_that_is_wanted_or_needed(void **unused) {
    (void)unused;
    put(3, V1, 500);
    rig.watch = two_serve_and_three_run_at_most;
    put(3, SERVER("'command':'v2','max_per_machine':1"), 52000);
    assert_steady_and_spread("v2");
    put(3, SERVER("'command':'v3','update':{'order':'stop-first'}"), 47000);
    assert_steady_and_spread("v3");
}

/* ---- jobs ---- */

#define JOB(command, more) "{'command':'" command "','schedule':{'cron':'* * * * *'" more "}}"

static void an_update_mends_a_run_that_finds_no_machine(void **unused) {
    (void)unused;
    put(1, "{'command':'true','resources':'cpus:100','schedule':{'cron':'* * * * *'}}", 65000);
    put(1, JOB("true", ""), 500);
    assert_int_equal(nth(1)->result, SLOT_FINISHED);
}

static void each_due_time_runs_once_and_the_last_runs_are_kept(void **unused) {
    (void)unused;
    rig.forgetful = true;
    put(1, JOB("true", ",'keep':2"), 58900);
    assert_int_equal(web()->slot_count, 0);
    rig_run(&rig, 250000);
    assert_true(web()->slot_count == 2 && nth(2)->index == 5 && nth(2)->result == SLOT_FINISHED && !nth(2)->late);
    assert_string_equal(slot_end(rig.w.state, nth(2), 0)->id, "web.20270115T080500Z");
}

static void only_the_latest_missed_run_is_made_up_and_none_after_a_restore(void **unused) {
    (void)unused;
    put(1, JOB("true", ""), 500);
    rig.clock_wrong = true;
    rig_run(&rig, 200000);
    rig.clock_wrong = false;
    rig_run(&rig, 500);
    assert_true(web()->slot_count == 1 && nth(1)->late && nth(1)->due == RIG_WALL_S + 180);
    assert_true(nth(1)->missed == 2 && nth(1)->missed_from == RIG_WALL_S + 60);
    assert_int_equal(RIG_DO(&rig, job_trigger, .name = WEB), OUTCOME_OK);
    state_begin_incarnation(rig.w.state, 7, rig.w.index);
    rig.now_ms += 600000;
    rig_run(&rig, 500);
    assert_true(web()->slot_count == 2 && nth(2)->result == SLOT_LOST && nth(2)->attempt == 0);
}

static void clock_set(int64_t ahead_s, uint64_t for_ms) {
    rig.clock_ahead_s = ahead_s;
    rig_run(&rig, for_ms);
}

static void a_job_resumes_after_the_clock_was_ahead(void **unused) {
    (void)unused;
    static const int64_t jumps_s[] = {300, 3600, 400000000};
    put(1, JOB("true", ""), 500);
    for (size_t i = 0; i < sizeof jumps_s / sizeof *jumps_s; i++) {
        clock_set(jumps_s[i], 15000);
        clock_set(2 * jumps_s[i], 15000);
        assert_true(service_slot_last(web())->late);
        clock_set(0, 30000);
        assert_int_equal(service_slot_last(web())->due, RIG_WALL_S + 60 * (i + 1));
    }
}

static void a_clock_that_is_behind_repeats_no_run(void **unused) {
    (void)unused;
    put(1, JOB("true", ""), 600500);
    clock_set(-86400, 15000);
    clock_set(0, 15000);
    assert_int_equal(service_slot_last(web())->index, 10);
    clock_set(-300, 300000);
    assert_int_equal(service_slot_last(web())->index, 10);
    rig_run(&rig, 60000);
    assert_int_equal(service_slot_last(web())->index, 11);
}

static void a_run_that_overlaps_is_skipped_or_queued_or_replaces(void **unused) {
    (void)unused;
    put(1, JOB("v1", ""), 120000);
    assert_true(nth(2)->result == SLOT_SKIPPED && live() == 1);
    put(1, JOB("v1", ",'overlap':'queue'"), 60000);
    assert_true(nth(3)->result == SLOT_OPEN && !copy(3));
    rig_report(&rig, copy(1), TASK_FINISHED);
    rig_run(&rig, 200);
    assert_non_null(copy(3));
    put(1, JOB("v1", ",'overlap':'replace'"), 60000);
    assert_true(nth(3)->result == SLOT_CANCELLED && copy(4) && live() == 1);
}

static void a_run_that_succeeds_while_it_is_cut_off_is_not_repeated(void **unused) {
    (void)unused;
    put(1, "{'command':'v1','schedule':{},'restart':{'condition':'on-failure'}}", 500);
    const struct task *run = copy(1);
    cut_all_off(600000);
    come_back(run->agent % 3 + 1, 10000);
    come_back(run->agent, 0);
    rig_report(&rig, run, TASK_FINISHED);
    rig_run(&rig, 100000);
    assert_true(nth(1)->result == SLOT_FINISHED && nth(1)->attempt == 1);
}

static void an_unreachable_run_is_given_up_for_the_next_one(void **unused) {
    (void)unused;
    put(1, JOB("v1", ""), 60000);
    cut_off(copy(1)->agent);
    rig_run(&rig, 50000);
    assert_int_equal(nth(1)->result, SLOT_OPEN);
    rig_run(&rig, 10000);
    assert_true(nth(1)->result == SLOT_LOST && copy(2));
}

static void skipped_runs_do_not_push_out_the_last_one_that_ran(void **unused) {
    (void)unused;
    put(1, JOB("v1", ",'keep':2"), 300000);
    rig_report(&rig, copy(1), TASK_FINISHED);
    rig_run(&rig, 500);
    assert_true(web()->slot_count == 2 && nth(1)->result == SLOT_FINISHED);
}

static void a_single_run_has_its_attempts_and_goes_a_day_later(void **unused) {
    (void)unused;
    put(1, "{'command':'exit','schedule':{},'restart':{'condition':'on-failure','max_attempts':2}}", 60000);
    assert_true(nth(1)->result == SLOT_FAILED && nth(1)->attempt == 3);
    rig.now_ms += JOB_ONCE_KEPT_MS;
    rig_run(&rig, 500);
    assert_null(web());
}

/* ---- refusals ---- */

static void nobody_else_speaks_for_the_inner_framework(void **unused) {
    (void)unused;
    put(1, V1, 500);
    const struct framework *inner = state_framework(rig.w.state, web()->framework);
    assert_int_equal(rig_apply(&rig, make_subscribe(inner->id, 0, 0)), OUTCOME_REFUSED);
    assert_int_equal(rig_apply(&rig, make_teardown_of(inner->id)), OUTCOME_REFUSED);
    (void)rig_apply(&rig, make_accept(inner->number, 1, "web.2.1", (struct make_amount){.cpus = 1}));
    assert_int_equal(live(), 1);
}

static void a_bad_wish_is_refused_with_its_key_and_changes_nothing(void **unused) {
    (void)unused;
    static const char *const bad[][2] = {
        {"{}", "command: is missing"},
        {"{'command':'x','health':{'tcp':true}}", "healthcheck: checks the first port"},
        {"{'command':'x','resources':'cpus:0'}", "deploy.resources: "},
        {"{'command':'x','constraints':['rack = 1']}", "invalid constraint"},
        {"{'command':'x','update':{'order':'start'}}", "deploy.update_config.order: "},
        {"{'command':'x','restart':{'delay_ms':0}}", "restart_policy.delay: "},
        {"{'command':'x','stop_signal':'SIGNONE'}", "stop_signal: "},
        {JOB("x", ""), "web is a service"}};
    put(1, V1, 0);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(rig_put(&rig, WEB, 1, bad[i][0]), OUTCOME_REFUSED);
        if (!strstr(rig.w.outcome->reason, bad[i][1])) fail_msg("%s", rig.w.outcome->reason);
    }
    assert_int_equal(rig_put(&rig, "Web", 1, V1), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, WEB, SERVICE_COUNT_MAX + 1, V1), OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = WEB), OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = WEB, .has_if_revision = true, .if_revision = 2),
                     OUTCOME_CONFLICT);
    assert_int_equal(web()->revision, 1);
}

static void an_agent_of_the_second_release_gets_no_copy_that_needs_its_first_process_signalled(void **unused) {
    (void)unused;
    put(1, "{'command':'x','stop_scope':'first'}", 1000);
    assert_int_equal(live(), 0);
    put(1, "{'command':'x','stop_scope':'all'}", 1000);
    assert_int_equal(live(), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(copies_are_spread_and_the_same_wish_changes_nothing),
        TEST(an_agent_of_the_second_release_gets_no_copy_that_needs_its_first_process_signalled),
        TEST(the_delay_doubles_up_to_five_minutes_and_three_ends_are_kept),
        TEST(ten_good_minutes_forgive_failures_and_attempts_run_out),
        TEST(a_lost_copy_starts_elsewhere_and_ends_when_its_machine_returns),
        TEST(no_copy_restarts_when_all_machines_return_one_by_one),
        TEST(a_machine_that_stays_away_is_awaited_for_one_more_timeout),
        TEST(a_copy_that_fits_nowhere_else_is_taken_back_unless_it_was_stopped),
        TEST(an_update_waits_for_all_machines_but_not_for_one),
        TEST(a_copy_leaves_the_machine_where_it_keeps_failing),
        TEST(a_crashed_copy_keeps_its_resources_before_its_last_status_arrives),
        TEST(a_drain_moves_copies_first),
        TEST(a_copy_with_nowhere_to_go_stays_on_its_drained_machine),
        TEST(a_stop_first_drain_stops_no_copy_that_has_nowhere_to_go),
        TEST(a_stop_first_drain_waits_for_a_healthy_successor),
        TEST(copies_start_before_all_slots_are_made),
        TEST(scaling_down_drains_and_stopping_does_not),
        TEST(the_one_machine_that_fits_is_found_among_many),
        TEST(offers_are_rescinded_after_a_second_unless_services_have_their_share),
        TEST(a_slot_passes_through_the_phases_of_its_drawing),
        TEST(an_update_goes_on_though_the_leader_changes_at_every_step),
        TEST(a_bad_update_goes_back_and_touches_no_good_copy),
        TEST(a_failure_while_the_old_copy_drains_brings_that_back),
        TEST(a_late_failure_takes_back_the_copies_that_were_updated),
        TEST(an_update_during_an_update_returns_to_the_last_good_version),
        TEST(a_waiting_copy_does_not_take_the_room_that_an_update_has_made),
        TEST(an_update_makes_room_among_many_machines_while_another_version_waits),
        TEST(a_copy_restarts_while_another_one_is_slow_to_end),
        TEST(a_rollback_passes_over_an_update_that_was_given_up),
        TEST(a_lost_machine_does_not_use_up_the_deadline_of_an_update),
        TEST(a_machine_that_returns_after_the_deadline_gets_time_to_report),
        TEST(a_machine_that_returns_just_before_the_deadline_gets_time_to_report),
        TEST(a_full_machine_does_not_suspend_the_deadline_of_an_update),
        TEST(failed_versions_do_not_push_out_good_ones),
        TEST(a_stop_gives_an_update_up),
        TEST(the_old_copy_goes_first_if_that_is_wanted_or_needed),
        TEST(an_update_mends_a_run_that_finds_no_machine),
        TEST(each_due_time_runs_once_and_the_last_runs_are_kept),
        TEST(only_the_latest_missed_run_is_made_up_and_none_after_a_restore),
        TEST(a_job_resumes_after_the_clock_was_ahead),
        TEST(a_clock_that_is_behind_repeats_no_run),
        TEST(a_run_that_overlaps_is_skipped_or_queued_or_replaces),
        TEST(a_run_that_succeeds_while_it_is_cut_off_is_not_repeated),
        TEST(an_unreachable_run_is_given_up_for_the_next_one),
        TEST(skipped_runs_do_not_push_out_the_last_one_that_ran),
        TEST(a_single_run_has_its_attempts_and_goes_a_day_later),
        TEST(nobody_else_speaks_for_the_inner_framework),
        TEST(a_bad_wish_is_refused_with_its_key_and_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
