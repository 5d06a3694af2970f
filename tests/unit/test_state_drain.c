/* SPDX-License-Identifier: Apache-2.0
 * Agents that operators take away: drained, given a time, forgotten. */
#include "../lib/cmocka_all.h"

#include <string.h>

#include "command_make.h"
#include "scheduler/state/command.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/obligations.h"
#include "state_world.h"

static const struct make_amount one_cpu = {.cpus = 1, .mem = 100};

struct stage { /* a framework that is PARTITION_AWARE, and an agent */
    struct world w;
    uint32_t framework, number;
    const struct agent *agent;
};

static void stage_open(struct stage *s) {
    world_start(&s->w);
    s->framework = world_framework(&s->w, 0, CAP_PARTITION_AWARE);
    s->number = world_agent(&s->w, 1);
    s->agent = state_agent(s->w.state, s->number);
}

static bool takes_a_task(struct stage *s, const char *id) {
    world_apply(&s->w, make_accept(s->framework, s->number, id, one_cpu));
    return s->w.outcome->tasks[0].launched;
}

/* ---- drain ---- */

static void a_drained_agent_gets_no_new_tasks_and_keeps_its_own(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    const struct task *runs = world_running(&s.w, s.framework, s.number, "runs");
    const struct task *accepted = world_task(&s.w, s.framework, s.number, "accepted");
    assert_int_equal(world_apply(&s.w, make_drain(s.number, -1)), OUTCOME_OK);
    assert_int_equal(world_effects(&s.w, EFFECT_AGENT_CHANGED), 1); /* its offers are taken back */
    assert_false(takes_a_task(&s, "new"));
    assert_int_equal(s.w.outcome->tasks[0].state, TASK_DROPPED);
    assert_non_null(strstr(s.w.outcome->tasks[0].reason, "drained"));
    assert_int_equal(obligation_of_task(s.w.state, runs), OWES_NOTHING);
    assert_int_equal(obligation_of_task(s.w.state, accepted), OWES_LAUNCH);
    assert_int_equal(world_apply(&s.w, make_drain(s.number, -1)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&s.w, make_undrain(s.number)), OUTCOME_OK);
    assert_true(takes_a_task(&s, "new"));
    assert_int_equal(world_apply(&s.w, make_undrain(s.number)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&s.w, make_drain(77, -1)), OUTCOME_NOT_FOUND);
    world_close(&s.w);
}

static void a_drain_marks_gone_only_an_agent_that_is_empty_and_still_drained(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    Conclave__Log__Command *drain =
        COMMAND(agent_drain, .agent_id = s.agent->id, .has_mark_gone = 1, .mark_gone = 1)->message;
    Conclave__Log__Command *gone = COMMAND(agent_gone, .agent_id = s.agent->id, .has_drained = 1)->message;
    assert_int_equal(world_apply(&s.w, make_packed(drain)), OUTCOME_REFUSED);
    drain->agent_drain->has_within_ms = 1;
    assert_int_equal(world_apply(&s.w, make_packed(drain)), OUTCOME_OK);
    assert_true(agent_gone_due(s.agent));
    gone->agent_gone->drained = s.agent->drained;
    world_apply(&s.w, make_undrain(s.number)); /* it overtakes the leader's proposal */
    assert_int_equal(world_apply(&s.w, make_packed(gone)), OUTCOME_NO_CHANGE);
    assert_true(takes_a_task(&s, "new"));
    world_apply(&s.w, make_packed(drain));
    gone->agent_gone->drained = s.agent->drained;
    assert_int_equal(world_apply(&s.w, make_packed(gone)), OUTCOME_NO_CHANGE);
    world_close(&s.w);
}

static void a_drain_outlives_restarts_and_absence(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    world_apply(&s.w, make_drain(s.number, 5000));
    uint64_t evict_ms = s.agent->evict_ms;
    world_agent(&s.w, 1);
    assert_false(takes_a_task(&s, "a"));
    world_apply(&s.w, make_unreachable(s.number, s.agent->since));
    world_apply(&s.w, make_returned(s.number));
    world_apply(&s.w, make_leader(2, WORLD_CLUSTER));
    assert_false(takes_a_task(&s, "b"));
    assert_int_equal(s.agent->evict_ms, evict_ms);
    world_close(&s.w);
}

static void a_task_that_has_ended_is_not_waited_for(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    const struct task *task = world_running(&s.w, s.framework, s.number, "t");
    (void)world_task(&s.w, s.framework, s.number, "other");
    assert_int_equal(agent_running_tasks(s.agent), 2);
    world_report(&s.w, task, TASK_FINISHED, TASK_FINISHED, 2); /* and nobody acknowledges it */
    assert_int_equal(agent_running_tasks(s.agent), 1);
    assert_int_equal(s.agent->task_count, 2);
    world_close(&s.w);
}

/* ---- the end of the time ---- */

static void when_its_time_is_over_the_tasks_are_killed_with_their_own_grace(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    const struct task *runs = world_running(&s.w, s.framework, s.number, "runs");
    const struct task *hurried = world_running(&s.w, s.framework, s.number, "hurried");
    const struct task *ended = world_running(&s.w, s.framework, s.number, "ended");
    world_report(&s.w, ended, TASK_FINISHED, TASK_FINISHED, 2);
    world_apply(&s.w, make_kill(s.framework, "hurried", 100));
    make_time(2000, 1000);
    world_apply(&s.w, make_drain(s.number, 5000));
    assert_int_equal(s.agent->evict_ms, 7000);
    assert_false(agent_evict_due(s.agent, 6999));
    make_time(6999, 1000);
    assert_int_equal(world_apply(&s.w, make_evict(s.number, 7000)), OUTCOME_NO_CHANGE);
    assert_false(runs->kill_wanted);
    assert_true(agent_evict_due(s.agent, 7000));
    make_time(7000, 1000);
    assert_int_equal(world_apply(&s.w, make_evict(s.number, 7000)), OUTCOME_OK);
    assert_int_equal(world_effects(&s.w, EFFECT_KILL), 2);
    assert_int_equal(obligation_of_task(s.w.state, runs), OWES_KILL);
    assert_true(task_kill_grace_ms(runs) == STATE_GRACE_DEFAULT);
    assert_int_equal(task_kill_grace_ms(hurried), 100);
    assert_false(ended->kill_wanted);
    assert_false(agent_evict_due(s.agent, 9000));
    assert_int_equal(world_apply(&s.w, make_evict(s.number, 7000)), OUTCOME_NO_CHANGE);
    world_close(&s.w);
}

static void draining_again_keeps_the_time_unless_there_is_a_new_one(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    world_running(&s.w, s.framework, s.number, "t");
    world_apply(&s.w, make_drain(s.number, 5000));
    uint64_t drained = s.agent->drained;
    assert_int_equal(world_apply(&s.w, make_drain(s.number, -1)), OUTCOME_NO_CHANGE);
    assert_int_equal(s.agent->evict_ms, 6000);
    assert_int_equal(world_apply(&s.w, make_drain(s.number, 0)), OUTCOME_OK);
    assert_int_equal(s.agent->evict_ms, 1000);
    assert_int_equal(s.agent->drained, drained);
    assert_int_equal(world_apply(&s.w, make_evict(s.number, 6000)), OUTCOME_NO_CHANGE); /* of the time before */
    world_apply(&s.w, make_undrain(s.number));
    assert_int_equal(world_apply(&s.w, make_evict(s.number, 1000)), OUTCOME_NO_CHANGE);
    assert_false(state_task_by_id(s.w.state, s.framework, "t")->kill_wanted);
    world_close(&s.w);
}

static void a_task_out_of_reach_is_killed_when_its_agent_is_back(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    const struct task *task = world_running(&s.w, s.framework, s.number, "t");
    world_apply(&s.w, make_drain(s.number, 0));
    world_apply(&s.w, make_unreachable(s.number, s.agent->since));
    assert_int_equal(world_apply(&s.w, make_evict(s.number, s.agent->evict_ms)), OUTCOME_OK);
    assert_int_equal(obligation_of_task(s.w.state, task), OWES_NOTHING);
    world_agent(&s.w, 1);
    assert_int_equal(task->state, TASK_RUNNING);
    assert_int_equal(obligation_of_task(s.w.state, task), OWES_KILL);
    world_close(&s.w);
}

/* ---- forget ---- */

static void an_agent_is_forgotten_only_when_it_is_out_of_reach(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    uint32_t plain = world_framework(&s.w, 0, 0);
    const struct task *t1 = world_running(&s.w, s.framework, s.number, "t"),
                      *t2 = world_running(&s.w, plain, s.number, "t");
    assert_int_equal(world_apply(&s.w, make_forget(s.number)), OUTCOME_REFUSED);
    assert_non_null(strstr(s.w.outcome->reason, "conclave agent gone"));
    assert_int_equal(world_apply(&s.w, make_forget(77)), OUTCOME_NOT_FOUND);
    world_apply(&s.w, make_unreachable(s.number, s.agent->since));
    assert_int_equal(world_apply(&s.w, make_forget(s.number)), OUTCOME_OK);
    assert_true(t1->completed && t1->state == TASK_GONE);
    assert_true(t2->completed && t2->state == TASK_LOST);
    struct state_counts counts;
    state_counts(s.w.state, &counts);
    assert_int_equal(counts.agents_unreachable, 0); /* nothing is left to worry about */
    /* Its record ends at once, whatever agent_forget_ms says. */
    assert_int_equal(agent_forget_at(s.w.state, s.agent), 0);
    assert_int_equal(world_apply(&s.w, make_agent_expire(s.number, s.agent->since)), OUTCOME_OK);
    assert_null(state_agent(s.w.state, s.number));
    assert_int_equal(world_agent(&s.w, 1), s.number + 1);
    world_close(&s.w);
}

static void an_end_that_nobody_has_acknowledged_outlives_the_forgotten_agent(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    const struct task *task = world_running(&s.w, s.framework, s.number, "t");
    world_report(&s.w, task, TASK_FAILED, TASK_FAILED, 2);
    world_apply(&s.w, make_drain(s.number, 0));
    world_apply(&s.w, make_unreachable(s.number, s.agent->since));
    assert_int_equal(world_apply(&s.w, make_forget(s.number)), OUTCOME_OK);
    assert_int_equal(world_apply(&s.w, make_forget(s.number)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&s.w, make_agent_expire(s.number, s.agent->since)), OUTCOME_NO_CHANGE);
    assert_true(task->unacked && task->state == TASK_FAILED);
    assert_false(takes_a_task(&s, "a"));
    /* It comes back before the acknowledgement: as itself, and with nothing of what was. */
    assert_int_equal(world_agent(&s.w, 1), s.number);
    assert_true(takes_a_task(&s, "b"));
    assert_int_equal(world_ack(&s.w, task, 2), OUTCOME_OK);
    world_close(&s.w);
}

static void an_agent_that_was_given_up_by_mistake_may_come_back_once_forgotten(void **unused) {
    (void)unused;
    struct stage s;
    stage_open(&s);
    world_apply(&s.w, make_gone(s.number));
    assert_int_equal(world_apply(&s.w, make_drain(s.number, -1)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&s.w, make_agent(1, one_cpu)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&s.w, make_forget(s.number)), OUTCOME_OK);
    assert_int_equal(world_apply(&s.w, make_agent(1, one_cpu)), OUTCOME_OK);
    world_close(&s.w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drained_agent_gets_no_new_tasks_and_keeps_its_own),
        cmocka_unit_test(a_drain_marks_gone_only_an_agent_that_is_empty_and_still_drained),
        cmocka_unit_test(a_drain_outlives_restarts_and_absence),
        cmocka_unit_test(a_task_that_has_ended_is_not_waited_for),
        cmocka_unit_test(when_its_time_is_over_the_tasks_are_killed_with_their_own_grace),
        cmocka_unit_test(draining_again_keeps_the_time_unless_there_is_a_new_one),
        cmocka_unit_test(a_task_out_of_reach_is_killed_when_its_agent_is_back),
        cmocka_unit_test(an_agent_is_forgotten_only_when_it_is_out_of_reach),
        cmocka_unit_test(an_end_that_nobody_has_acknowledged_outlives_the_forgotten_agent),
        cmocka_unit_test(an_agent_that_was_given_up_by_mistake_may_come_back_once_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
