/* SPDX-License-Identifier: Apache-2.0
 * When the leader takes a silent agent's machine for down (scheduler/agents/machine_probes.h), and what that marks. No
 * agent has a link here, as after an election. */
#define AGENTS 3
#define CLOCK_STANDS

#include "agents_bed.h"

#include <stdio.h>

#include "net/probe.h"
#include "planner_rig.h"
#include "scheduler/agents/machine_probes.h"
#include "scheduler/state/silence.h"

#define FAILOVER ",'failover':{}"
#define FOLLOWER 2
#define LONG_MS  30000

static const struct probe_answer timed_out = {.code = ERR_TIMEOUT}, unreachable = {.code = ERR_CLOSED}, accepted = {0},
                                 refused = {.code = ERR_CLOSED, .refused = true}, unsent = {.code = ERR_BUSY};

static struct rig rig;
static struct probe {
    void (*done)(void *ctx, const struct probe_answer *answer);
    void *ctx;
    unsigned count;
} probe;

struct probe *probe_start(struct net *net, const struct probe_target *target,
                          void (*done)(void *ctx, const struct probe_answer *answer), void *ctx) {
    (void)net;
    assert_null(probe.done);
    assert_string_equal(target->ip, "10.0.0.2");
    probe = (struct probe){done, ctx, probe.count + 1};
    return &probe;
}

void probe_stop(struct probe *p) {
    p->done = NULL;
}

static void probe_answer(const struct probe_answer *answer) {
    const struct probe ended = probe;
    probe.done = NULL;
    if (ended.done) ended.done(ended.ctx, answer);
}

static void run(struct bed *b, unsigned ms, const struct probe_answer *answer) {
    for (unsigned passed_ms = 0; passed_ms < ms; passed_ms += TICK_MS) {
        fake.skipped_ms += TICK_MS;
        leader_tick(&b->lead, clock_mono_ms());
        tick(b->agents, clock_mono_ms());
        probe_answer(answer);
    }
}

static const struct task *serve(const char *name, const char *more) {
    char json[256];
    (void)snprintf(json, sizeof json, "{'stack':'shop','stack_service':'%s','command':'run'%s}", name, more);
    assert_int_equal(rig_put(&rig, name, 1, json), OUTCOME_OK);
    rig_run(&rig, 1000);
    return state_task(rig.w.state, service_slot_after(state_service_by_name(rig.w.state, name), NULL)->task);
}

/* Starts a term with one copy in the state, and returns its agent. */
static uint32_t lead(struct bed *b, const char *more) {
    uint32_t agent = serve("web", more)->agent;
    b->lead.state = rig.w.state;
    term_begin(b);
    return agent;
}

static void note_take(struct bed *b, uint64_t from, uint32_t agent, bool answered) {
    Conclave__Link__MachineProbe message = CONCLAVE__LINK__MACHINE_PROBE__INIT;
    uint8_t note[32] = {MACHINE_PROBE_MARK};
    message.agent = agent;
    message.has_answered = message.answered = answered;
    assert_true(agents_note_take(b->agents, from, note, 1 + conclave__link__machine_probe__pack(&message, note + 1)));
}

static int rig_setup(void **state) {
    probe = (struct probe){0};
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    return setup(state);
}

static int rig_teardown(void **state) {
    int rc = teardown(state);
    assert_null(probe.done);
    rig_close(&rig);
    return rc;
}

static void a_machine_that_answers_no_probe_is_down_after_five_seconds(void **state) {
    (void)lead(*state, FAILOVER);
    run(*state, 2000, &timed_out);
    run(*state, MACHINE_DOWN_MS - 2000, &unreachable);
    assert_int_equal(fake.proposed, 0);
    run(*state, MACHINE_NOTICE_MS, &timed_out);
    assert_int_equal(fake.proposed, 1);
}

static void an_outage_of_three_seconds_makes_no_machine_suspect(void **state) {
    struct bed *b = *state;
    uint32_t agent = lead(b, FAILOVER);
    while (!probe.count)
        run(b, TICK_MS, &timed_out);
    for (unsigned ms = 0; ms < LONG_MS; ms += TICK_MS) {
        run(b, TICK_MS, ms % 4000 < 2900 ? &timed_out : &accepted);
        assert_false(machine_is_suspect(b->agents, agent));
    }
    while (!machine_is_suspect(b->agents, agent) && !fake.proposed)
        run(b, TICK_MS, &timed_out);
    assert_false(machine_is_down(b->agents, agent));
    assert_int_equal(fake.proposed, 0);
}

static void any_answer_of_the_kernel_keeps_the_usual_timers(void **state) {
    const struct probe_answer *answers[] = {&accepted, &refused, &unsent};
    (void)lead(*state, FAILOVER);
    for (size_t i = 0; i < 9; i++) {
        run(*state, 3000, &timed_out);
        run(*state, 1000, answers[i % 3]);
    }
    assert_int_equal(fake.proposed, 0);
}

static void an_answer_to_a_follower_counts(void **state) {
    uint32_t agent = lead(*state, FAILOVER);
    fake.followers = 2;
    for (unsigned ms = 0; ms < LONG_MS; ms += 1000) {
        unsigned notes = fake.notes;
        run(*state, 1000, &timed_out);
        assert_true(fake.notes >= notes + fake.followers);
        note_take(*state, FOLLOWER, agent, true);
    }
    assert_int_equal(fake.proposed, 0);
}

static void a_follower_probes_for_its_leader_and_reports_only_answers(void **state) {
    struct bed *b = *state;
    uint32_t agent = lead(b, FAILOVER);
    (void)leader_role_changed(&b->lead, REPLICA_FOLLOWER, b->lead.term + 1, FOLLOWER);
    agents_leader_changed(b->agents);
    note_take(b, FOLLOWER + 1, agent, false);
    note_take(b, FOLLOWER, AGENTS + 1, false);
    assert_int_equal(probe.count, 0);
    unsigned notes = fake.notes;
    note_take(b, FOLLOWER, agent, false);
    probe_answer(&timed_out);
    assert_int_equal(fake.notes, notes);
    note_take(b, FOLLOWER, agent, false);
    probe_answer(&refused);
    assert_int_equal(fake.notes, notes + 1);
    note_take(b, FOLLOWER, agent, false); /* It is canceled when the master closes. */
}

static void the_brake_holds_a_machine_that_is_down(void **state) {
    struct bed *b = *state;
    b->config.brake.percent = 55;
    b->config.brake.hold_ms = 600000;
    (void)lead(b, FAILOVER);
    run(b, LONG_MS, &timed_out);
    assert_int_equal(fake.proposed, 0);
    assert_int_equal(agents_brake_release(b->agents), AGENTS);
    run(b, MACHINE_DOWN_MS + MACHINE_NOTICE_MS, &timed_out);
    assert_int_equal(fake.proposed, 1);
}

static void a_machine_without_such_a_copy_is_not_probed(void **state) {
    (void)lead(*state, "");
    run(*state, LONG_MS, &timed_out);
    assert_int_equal(probe.count + fake.proposed, 0);
}

static void only_copies_with_failover_and_no_timer_of_their_own_are_marked(void **state) {
    static const char *const waiting[] = {"", FAILOVER ",'restart':{'unreachable_after_ms':5000}",
                                          FAILOVER ",'restart':{'unreachable_kept':true}",
                                          FAILOVER ",'restart':{'condition':'none'}", FAILOVER ",'schedule':{}"};
    const struct task *marked = serve("web", FAILOVER), *others[5];
    (void)state;
    for (size_t i = 0; i < 5; i++)
        others[i] = serve((const char[]){(char)('a' + i), 0}, waiting[i]);
    for (uint32_t agent = 1; agent <= AGENTS; agent++)
        (void)RIG_DO(&rig, agent_silent, .agent = agent, .since = state_agent(rig.w.state, agent)->since,
                     .silent_ms = MACHINE_DOWN_MS, .has_machine_down = 1, .machine_down = 1);
    assert_int_equal(marked->state, TASK_UNREACHABLE);
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(others[i]->state, TASK_RUNNING);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_machine_that_answers_no_probe_is_down_after_five_seconds),
        RIG_TEST(an_outage_of_three_seconds_makes_no_machine_suspect),
        RIG_TEST(any_answer_of_the_kernel_keeps_the_usual_timers),
        RIG_TEST(an_answer_to_a_follower_counts),
        RIG_TEST(a_follower_probes_for_its_leader_and_reports_only_answers),
        RIG_TEST(the_brake_holds_a_machine_that_is_down),
        RIG_TEST(a_machine_without_such_a_copy_is_not_probed),
        RIG_TEST(only_copies_with_failover_and_no_timer_of_their_own_are_marked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
