/* SPDX-License-Identifier: Apache-2.0
 * Agents: registration, silence, return, end. */
#include "../lib/cmocka_all.h"

#include <string.h>

#include "scheduler/state/obligations.h"
#include "scheduler/state/command.h"
#include "state_world.h"
#include "../lib/resources_of.h"

static void registering_twice_gives_the_same_id(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    uint32_t first = world_agent(&w, 1);
    uint64_t since = state_agent(w.state, first)->since;
    assert_string_equal(state_agent(w.state, first)->id, "30313233-0-S1");
    assert_int_equal(world_agent(&w, 1), first);
    assert_int_equal(world_agent(&w, 2), first + 1);
    assert_true(state_agent(w.state, first)->since > since);
    world_close(&w);
}

/* An agent whose host lost memory, or whose flags were changed, has the tasks that it has. */
static void an_agent_that_comes_back_with_less_is_admitted(void **unused) {
    (void)unused;
    struct world w;
    struct resources free = {0};
    world_start(&w);
    uint32_t agent = world_agent(&w, 1), framework = world_framework(&w, 0, 0);
    const struct agent *a = state_agent(w.state, agent);
    const struct task *t1 = world_running(&w, framework, agent, "t1"), *t2 = world_running(&w, framework, agent, "t2");
    struct make_amount less = {.cpus = 1, .mem = 8000, .port_begin = 31000, .port_end = 31009};
    assert_int_equal(world_apply(&w, make_agent(1, less)), OUTCOME_OK);
    assert_true(agent_overcommitted(a));
    assert_int_equal(t1->state, TASK_RUNNING);
    assert_int_equal(t2->state, TASK_RUNNING);
    agent_free_resources(a, &free);
    assert_true(resources_are(&free, "mem:7800;ports:[31000-31009]"));
    /* What it has too little of is given to nobody; what remains of the rest is. */
    world_apply(&w, make_accept(framework, agent, "cpu", (struct make_amount){.cpus = 0.001}));
    assert_false(w.outcome->tasks[0].launched);
    world_apply(&w, make_accept(framework, agent, "mem", (struct make_amount){.mem = 7800}));
    assert_true(w.outcome->tasks[0].launched);
    world_report(&w, t1, TASK_FINISHED, TASK_FINISHED, 2);
    assert_false(agent_overcommitted(a));
    resources_done(&free);
    world_close(&w);
}

static void ports_that_an_agent_has_no_longer_are_not_free_twice(void **unused) {
    (void)unused;
    struct world w;
    struct resources free = {0};
    world_start(&w);
    uint32_t framework = world_framework(&w, 0, 0), number = world_agent(&w, 1);
    const struct agent *a = state_agent(w.state, number);
    struct make_amount ports = {.cpus = 1, .port_begin = 31010, .port_end = 31019};
    world_apply(&w, make_accept(framework, number, "t1", ports));
    world_apply(&w, make_agent(1, (struct make_amount){.cpus = 8, .mem = 10, .port_begin = 31015, .port_end = 31029}));
    agent_free_resources(a, &free);
    assert_true(resources_are(&free, "cpus:7;mem:10;ports:[31020-31029]"));
    world_apply(&w, make_accept(framework, number, "t2", (struct make_amount){.port_begin = 31019, .port_end = 31020}));
    assert_false(w.outcome->tasks[0].launched);
    world_apply(&w, make_accept(framework, number, "t3", (struct make_amount){.port_begin = 31020, .port_end = 31029}));
    assert_true(w.outcome->tasks[0].launched);
    resources_done(&free);
    world_close(&w);
}

static void an_agent_is_known_by_certificate_and_machine_and_has_no_volumes_yet(void **unused) {
    (void)unused;
    struct world w;
    uint8_t uuid[16] = {1};
    Conclave__Log__Resources resources = CONCLAVE__LOG__RESOURCES__INIT;
    Conclave__Log__Volume volume = CONCLAVE__LOG__VOLUME__INIT, *volumes[] = {&volume};
    world_start(&w);
    const struct command *command =
        COMMAND(agent_register, .uuid = {16, uuid}, .hostname = "h", .http = "h:5051", .resources = &resources,
                .version = "1", .certificate = "conclave://c/agent", .machine_id = "m", .volumes = volumes);
    assert_int_equal(world_apply(&w, make_packed(command->message)), OUTCOME_OK);
    const struct agent *agent = state_agent(w.state, w.outcome->agent);
    assert_string_equal(agent->certificate, "conclave://c/agent");
    assert_string_equal(agent->machine_id, "m");
    volume.id = "v";
    volume.mark = (ProtobufCBinaryData){16, uuid};
    command->message->agent_register->n_volumes = 1;
    assert_int_equal(world_apply(&w, make_packed(command->message)), OUTCOME_REFUSED);
    assert_string_equal(w.outcome->reason, "Volumes are not supported by this version");
    world_close(&w);
}

static enum outcome_code register_as(struct world *w, uint8_t work_dir, char *certificate) {
    uint8_t uuid[16] = {work_dir};
    Conclave__Log__Resources resources = CONCLAVE__LOG__RESOURCES__INIT;
    return world_apply(w, make_packed(COMMAND(agent_register, .uuid = {16, uuid}, .hostname = "h", .http = "h:5051",
                                              .resources = &resources, .version = "1", .certificate = certificate)
                                          ->message));
}

static void a_record_belongs_to_one_name_and_a_revoked_name_stays_out(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    assert_int_equal(register_as(&w, 1, "conclave://c/agent"), OUTCOME_OK);
    char *id = state_agent(w.state, 1)->id;
    assert_int_equal(world_apply(&w, make_packed(COMMAND(agent_revoke, .agent_id = id)->message)), OUTCOME_REFUSED);
    assert_int_equal(register_as(&w, 1, "conclave://c/agent/a"), OUTCOME_OK);
    assert_int_equal(register_as(&w, 1, "conclave://c/agent/b"), OUTCOME_REFUSED);
    assert_int_equal(register_as(&w, 1, "conclave://c/agent"), OUTCOME_REFUSED);
    assert_int_equal(register_as(&w, 2, "conclave://c/agent/a"), OUTCOME_OK);
    assert_int_equal(register_as(&w, 3, "conclave://c/agent/b"), OUTCOME_OK);
    assert_int_equal(world_apply(&w, make_packed(COMMAND(agent_revoke, .agent_id = id)->message)), OUTCOME_OK);
    assert_int_equal(state_agent(w.state, 2)->status, AGENT_GONE_STATUS);
    assert_int_equal(state_agent(w.state, 3)->status, AGENT_ACTIVE);
    assert_int_equal(register_as(&w, 4, "conclave://c/agent/a"), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_packed(COMMAND(agent_forget, .agent_id = id)->message)), OUTCOME_REFUSED);
    assert_true(agent_forget_at(w.state, state_agent(w.state, 1)) == UINT64_MAX);

    struct buf snapshot;
    buf_init(&snapshot, 1u << 20);
    assert_int_equal(state_snapshot(w.state, &snapshot), 0);
    assert_int_equal(state_restore(w.state, snapshot.data, snapshot.len, &w.err), 0);
    assert_int_equal(register_as(&w, 4, "conclave://c/agent/a"), OUTCOME_REFUSED);
    assert_int_equal(register_as(&w, 4, "conclave://c/agent/b"), OUTCOME_OK);
    buf_done(&snapshot);
    world_close(&w);
}

/* ---- forgetting ---- */

static void world_forget_after(struct world *w, uint64_t ms) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_agent_forget_ms = 1;
    config.agent_forget_ms = ms;
    assert_int_equal(world_apply(w, make_config(&config)), OUTCOME_OK);
}

static void an_agent_is_forgotten_after_its_time_with_what_its_tasks_hold(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    world_forget_after(&w, 5000);
    uint32_t plain = world_framework(&w, 0, 0), aware = world_framework(&w, 0, CAP_PARTITION_AWARE);
    uint32_t number = world_agent(&w, 1);
    const struct agent *a = state_agent(w.state, number);
    const struct task *t1 = world_running(&w, plain, number, "t"), *t2 = world_running(&w, aware, number, "t");
    assert_int_equal(world_apply(&w, make_agent_expire(number, a->since)), OUTCOME_NO_CHANGE); /* it is here */
    world_apply(&w, make_unreachable(number, a->since));
    uint64_t since = a->since;
    make_time(1000 + 4999, 1000);
    assert_int_equal(world_apply(&w, make_agent_expire(number, since)), OUTCOME_NO_CHANGE);
    make_time(1000 + 5000, 1000);
    assert_int_equal(world_apply(&w, make_agent_expire(number, since - 1)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&w, make_agent_expire(number, since)), OUTCOME_OK);
    assert_int_equal(t1->state, TASK_LOST); /* as it was told when the agent went */
    assert_int_equal(t2->state, TASK_GONE);
    assert_true(t1->completed && t2->completed);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 1);
    assert_true(resources_empty(&state_framework(w.state, aware)->used));
    assert_int_equal(world_apply(&w, make_agent_expire(number, since)), OUTCOME_OK);
    assert_null(state_agent(w.state, number));
    assert_int_equal(world_effects(&w, EFFECT_AGENT_CHANGED), 1);
    assert_int_equal(world_apply(&w, make_agent_expire(number, since)), OUTCOME_NOT_FOUND);
    /* The history goes on without it, and it comes back as another, on which nothing runs. */
    assert_ptr_equal(state_task_by_id(w.state, aware, "t"), t2);
    assert_int_equal(world_agent(&w, 1), number + 1);
    assert_null(agent_task_first(state_agent(w.state, number + 1)));
    world_close(&w);
}

static void an_update_to_be_acknowledged_keeps_its_agent(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    world_forget_after(&w, 1000);
    uint32_t framework = world_framework(&w, 0, 0), number = world_agent(&w, 1);
    const struct agent *a = state_agent(w.state, number);
    const struct task *task = world_running(&w, framework, number, "t");
    world_report(&w, task, TASK_FINISHED, TASK_FINISHED, 2);
    world_apply(&w, make_unreachable(number, a->since));
    make_time(2000, 1000);
    assert_false(agent_forget_helps(a));
    assert_int_equal(world_apply(&w, make_agent_expire(number, a->since)), OUTCOME_NO_CHANGE);
    assert_true(task->unacked);
    assert_int_equal(world_ack(&w, task, 2), OUTCOME_OK);
    assert_true(agent_forget_helps(a));
    assert_int_equal(world_apply(&w, make_agent_expire(number, a->since)), OUTCOME_OK);
    assert_null(state_agent(w.state, number));
    world_close(&w);
}

static enum outcome_code register_nth(struct world *w, uint32_t n) {
    uint8_t uuid[16] = {0};
    store_u32(uuid, n);
    return world_apply(w, make_agent_uuid(uuid, (struct make_amount){.cpus = 1}));
}

static void only_the_agents_that_are_there_count(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    world_forget_after(&w, 1000);
    w.checked = false; /* it would walk over all of them each time */
    for (uint32_t n = 1; n <= STATE_AGENTS_MAX; n++)
        assert_int_equal(register_nth(&w, n), OUTCOME_OK);
    assert_int_equal(register_nth(&w, STATE_AGENTS_MAX + 1), OUTCOME_REFUSED);
    uint64_t since = state_agent(w.state, 7)->since;
    world_apply(&w, make_unreachable(7, since));
    make_time(2000, 1000);
    assert_int_equal(world_apply(&w, make_agent_expire(7, state_agent(w.state, 7)->since)), OUTCOME_OK);
    assert_int_equal(register_nth(&w, STATE_AGENTS_MAX + 1), OUTCOME_OK);
    assert_int_equal(w.outcome->agent, STATE_AGENTS_MAX + 1);
    assert_int_equal(register_nth(&w, 7), OUTCOME_REFUSED);
    assert_int_equal(state_check(w.state, &w.err), 0);
    world_close(&w);
}

static void bad_resources_are_refused(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    assert_int_equal(world_apply(&w, make_agent(1, (struct make_amount){.cpus = -1})), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_agent(1, (struct make_amount){.mem = 2e15})), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_agent(1, (struct make_amount){.port_begin = 9, .port_end = 8})),
                     OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_agent(1, (struct make_amount){.port_begin = 9, .port_end = 65536})),
                     OUTCOME_REFUSED);
    assert_null(state_agent_next(w.state, 0));
    world_close(&w);
}

static void only_the_present_silence_makes_an_agent_unreachable(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint64_t old = a->since;
    world_agent(&w, 1);
    assert_int_equal(world_apply(&w, make_unreachable(a->number, old)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&w, make_unreachable(a->number, a->since)), OUTCOME_OK);
    assert_int_equal(a->status, AGENT_UNREACHABLE_STATUS);
    assert_int_equal(world_apply(&w, make_unreachable(a->number, a->since)), OUTCOME_NO_CHANGE);
    assert_int_equal(world_apply(&w, make_unreachable(99, 1)), OUTCOME_NOT_FOUND);
    world_close(&w);
}

static void a_partition_aware_task_is_unreachable_and_resumes(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t framework = world_framework(&w, 0, CAP_PARTITION_AWARE);
    const struct task *task = world_running(&w, framework, a->number, "t");
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(task->state, TASK_UNREACHABLE);
    assert_int_equal(task->mesos_reason, MESOS_REASON_AGENT_REMOVED);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 1);
    assert_false(task->unacked || task->kill_wanted);
    assert_true(task->holds);
    assert_int_equal(world_apply(&w, make_returned(a->number)), OUTCOME_OK);
    assert_int_equal(task->state, TASK_RUNNING);
    assert_int_equal(task->mesos_reason, MESOS_REASON_AGENT_REREGISTERED);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 1);
    /* The update acknowledged before is not shown again. */
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 1), OUTCOME_NO_CHANGE);
    assert_int_equal(world_effects(&w, EFFECT_ACK), 1);
    world_close(&w);
}

/* Told RUNNING, its framework might end the task that it has started in its place. */
static void a_task_that_a_reboot_has_ended_is_not_told_to_run_again(void **unused) {
    (void)unused;
    struct world w;
    const struct make_amount total = {.cpus = 8, .mem = 8000};
    world_start(&w);
    world_apply(&w, make_agent_boot(1, total, "boot 1"));
    const struct agent *a = state_agent(w.state, w.outcome->agent);
    uint32_t framework = world_framework(&w, 0, CAP_PARTITION_AWARE);
    const struct task *ran = world_running(&w, framework, a->number, "ran");
    const struct task *unsent = world_task(&w, framework, a->number, "unsent");
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(world_apply(&w, make_agent_boot(1, total, "boot 2")), OUTCOME_OK);
    assert_int_equal(ran->state, TASK_UNREACHABLE);
    assert_int_equal(unsent->state, TASK_STAGING);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 1);
    assert_int_equal(obligation_of_task(w.state, ran), OWES_NOTHING);
    assert_true(resources_are(&a->used, "cpus:1;mem:100"));                               /* what ended holds nothing */
    assert_int_equal(world_report(&w, ran, TASK_FINISHED, TASK_FINISHED, 2), OUTCOME_OK); /* before the reboot */
    assert_int_equal(ran->state, TASK_FINISHED);
    assert_int_equal(world_ack(&w, ran, 2), OUTCOME_OK);
    assert_true(ran->completed);
    world_close(&w);
}

static void an_update_not_yet_acknowledged_survives_the_silence(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t framework = world_framework(&w, 0, CAP_PARTITION_AWARE);
    const struct task *task = world_task(&w, framework, a->number, "t");
    world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 4);
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_false(task->unacked);
    assert_int_equal(world_ack(&w, task, 5), OUTCOME_NO_CHANGE);
    world_apply(&w, make_returned(a->number));
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 4), OUTCOME_OK);
    assert_true(task->unacked);
    /* An acknowledgement counts during the silence too. */
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(world_ack(&w, task, 4), OUTCOME_OK);
    world_apply(&w, make_returned(a->number));
    assert_int_equal(task->state, TASK_RUNNING);
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 4), OUTCOME_NO_CHANGE);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 0);
    assert_int_equal(world_effects(&w, EFFECT_ACK), 1);
    world_close(&w);
}

static void a_task_told_lost_is_killed_on_return_and_stays_lost(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t framework = world_framework(&w, 0, 0);
    const struct task *task = world_running(&w, framework, a->number, "t");
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(task->state, TASK_LOST);
    assert_true(task->holds && task->kill_wanted && !task->completed);
    assert_int_equal(obligation_of_task(w.state, task), OWES_NOTHING);
    world_apply(&w, make_returned(a->number));
    assert_int_equal(world_effects(&w, EFFECT_KILL), 1);
    assert_int_equal(obligation_of_task(w.state, task), OWES_KILL);
    assert_int_equal(world_report(&w, task, TASK_KILLING, TASK_KILLING, 2), OUTCOME_OK);
    assert_int_equal(world_effects(&w, EFFECT_ACK), 1);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 0);
    assert_int_equal(task->state, TASK_LOST);
    world_report(&w, task, TASK_KILLED, TASK_KILLED, 3);
    assert_true(task->completed);
    assert_int_equal(task->state, TASK_LOST);
    assert_true(resources_empty(&a->used));
    world_close(&w);
}

static void a_task_that_ended_before_the_silence_keeps_its_last_update(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t framework = world_framework(&w, 0, 0);
    const struct task *task = world_running(&w, framework, a->number, "t");
    world_report(&w, task, TASK_FINISHED, TASK_FINISHED, 2);
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(task->state, TASK_FINISHED);
    assert_true(task->unacked);
    assert_int_equal(world_ack(&w, task, 2), OUTCOME_OK);
    assert_true(task->completed);
    world_close(&w);
}

/* Found by jepsen: a work directory was lost with the last update in it, and the task was told RUNNING for a week. */
static void an_end_whose_update_still_waits_at_a_silent_agent_is_told(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    const struct task *task = world_task(&w, world_framework(&w, 0, 0), a->number, "t");
    world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 1);
    world_report(&w, task, TASK_RUNNING, TASK_FINISHED, 1);
    assert_true(task->unacked && task->state == TASK_RUNNING && task->latest_state == TASK_FINISHED);
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_true(task->state == TASK_FINISHED && task->completed);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 1);
    world_apply(&w, make_returned(a->number));
    world_report(&w, task, TASK_FINISHED, TASK_FINISHED, 2); /* it was not lost after all */
    assert_int_equal(world_effects(&w, EFFECT_ACK), 1);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 0);
    world_close(&w);
}

static void an_unsent_launch_is_owed_again_after_the_return(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    const struct task *task = world_task(&w, world_framework(&w, 0, CAP_PARTITION_AWARE), a->number, "t");
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(task->state, TASK_UNREACHABLE);
    assert_int_equal(obligation_of_task(w.state, task), OWES_NOTHING);
    world_agent(&w, 1);
    assert_int_equal(task->state, TASK_STAGING);
    assert_int_equal(obligation_of_task(w.state, task), OWES_LAUNCH);
    world_close(&w);
}

static void gone_ends_every_task_and_is_for_good(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t aware = world_framework(&w, 0, CAP_PARTITION_AWARE), plain = world_framework(&w, 0, 0);
    const struct task *t1 = world_running(&w, aware, a->number, "t"), *t2 = world_running(&w, plain, a->number, "t");
    const struct task *t3 = world_running(&w, plain, a->number, "ended");
    world_report(&w, t3, TASK_FAILED, TASK_FAILED, 2);
    assert_int_equal(world_apply(&w, make_gone(a->number)), OUTCOME_OK);
    assert_int_equal(t1->state, TASK_GONE_BY_OPERATOR);
    assert_int_equal(t2->state, TASK_LOST);
    assert_true(t1->completed && t2->completed);
    assert_int_equal(world_effects(&w, EFFECT_UPDATE), 2);
    assert_int_equal(t3->state, TASK_FAILED); /* the framework is still to acknowledge what really happened */
    assert_false(t3->completed);
    assert_int_equal(world_ack(&w, t3, 2), OUTCOME_OK);
    assert_true(resources_empty(&a->used));
    assert_int_equal(world_apply(&w, make_agent(1, (struct make_amount){.cpus = 1})), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_returned(a->number)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_gone(a->number)), OUTCOME_REFUSED);
    world_close(&w);
}

static void ports_of_two_tasks_never_overlap_and_come_back(void **unused) {
    (void)unused;
    struct world w;
    struct resources free = {0};
    world_start(&w);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    uint32_t framework = world_framework(&w, 0, 0);
    struct make_amount ports = {.cpus = 1, .port_begin = 31010, .port_end = 31019};
    world_apply(&w, make_accept(framework, a->number, "t1", ports));
    assert_true(w.outcome->tasks[0].launched);
    world_apply(&w, make_accept(framework, a->number, "t2", ports));
    assert_false(w.outcome->tasks[0].launched);
    agent_free_resources(a, &free);
    assert_true(resources_are(&free, "cpus:7;mem:8000;disk:1000;ports:[31000-31009,31020-31099]"));
    const struct task *task = state_task_by_id(w.state, framework, "t1");
    world_report(&w, task, TASK_FINISHED, TASK_FINISHED, 1);
    agent_free_resources(a, &free);
    assert_true(resources_equal(&free, &a->total));
    resources_done(&free);
    world_close(&w);
}

/* Found by the simulator: the agent was marked unreachable while a report that had been proposed before was still on
 * its way, with an update that was acknowledged long ago and the news that the task has ended since. */
static void a_task_that_ended_behind_a_known_update_waits_for_its_last_one(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    uint32_t f = world_framework(&w, 1000, CAP_PARTITION_AWARE);
    const struct agent *a = state_agent(w.state, world_agent(&w, 1));
    const struct task *task = world_running(&w, f, a->number, "t");
    world_apply(&w, make_unreachable(a->number, a->since));
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_FINISHED, 1), OUTCOME_OK);
    assert_int_equal(task->state, TASK_UNREACHABLE);
    assert_false(task->unacked || task->holds);
    assert_int_equal(world_apply(&w, make_returned(a->number)), OUTCOME_OK);
    assert_int_equal(task->state, TASK_UNREACHABLE);
    assert_int_equal(world_report(&w, task, TASK_FINISHED, TASK_FINISHED, 2), OUTCOME_OK);
    assert_int_equal(task->state, TASK_FINISHED);
    assert_true(task->unacked);
    assert_int_equal(world_ack(&w, task, 2), OUTCOME_OK);
    assert_true(task->completed);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(registering_twice_gives_the_same_id),
        cmocka_unit_test(an_agent_that_comes_back_with_less_is_admitted),
        cmocka_unit_test(ports_that_an_agent_has_no_longer_are_not_free_twice),
        cmocka_unit_test(a_record_belongs_to_one_name_and_a_revoked_name_stays_out),
        cmocka_unit_test(an_agent_is_known_by_certificate_and_machine_and_has_no_volumes_yet),
        cmocka_unit_test(an_agent_is_forgotten_after_its_time_with_what_its_tasks_hold),
        cmocka_unit_test(an_update_to_be_acknowledged_keeps_its_agent),
        cmocka_unit_test(only_the_agents_that_are_there_count),
        cmocka_unit_test(bad_resources_are_refused),
        cmocka_unit_test(only_the_present_silence_makes_an_agent_unreachable),
        cmocka_unit_test(a_partition_aware_task_is_unreachable_and_resumes),
        cmocka_unit_test(a_task_that_ended_behind_a_known_update_waits_for_its_last_one),
        cmocka_unit_test(a_task_that_a_reboot_has_ended_is_not_told_to_run_again),
        cmocka_unit_test(an_update_not_yet_acknowledged_survives_the_silence),
        cmocka_unit_test(a_task_told_lost_is_killed_on_return_and_stays_lost),
        cmocka_unit_test(a_task_that_ended_before_the_silence_keeps_its_last_update),
        cmocka_unit_test(an_end_whose_update_still_waits_at_a_silent_agent_is_told),
        cmocka_unit_test(an_unsent_launch_is_owed_again_after_the_return),
        cmocka_unit_test(gone_ends_every_task_and_is_for_good),
        cmocka_unit_test(ports_of_two_tasks_never_overlap_and_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
