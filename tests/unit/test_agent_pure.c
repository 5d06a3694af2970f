/* SPDX-License-Identifier: Apache-2.0
 * The agent's pure parts: fence, workload, supervisor, update queue, ids, spec and exit record. */
#include "../lib/cmocka_all.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "agent/task/fence.h"
#include "agent/task/launch_key.h"
#include "agent/common/spec.h"
#include "agent/task/restart_rule.h"
#include "agent/task/supervisor.h"
#include "agent/task/updates.h"
#include "agent/task/workload.h"

static struct fence fence(uint8_t cluster, uint32_t incarnation, uint64_t term) {
    struct fence f = {.set = true, .incarnation = incarnation, .term = term};
    memset(f.cluster_id, cluster, sizeof f.cluster_id);
    return f;
}

static void a_fence_below_the_highest_is_refused(void **state) {
    (void)state;
    struct fence high = fence(1, 2, 7), same = fence(1, 2, 7), older = fence(1, 2, 6), newer = fence(1, 2, 8);
    assert_int_equal(fence_judge(&high, NULL, &same), FENCE_SAME);
    assert_int_equal(fence_judge(&high, NULL, &older), FENCE_OLDER);
    assert_int_equal(fence_judge(&high, NULL, &newer), FENCE_NEWER);
    struct fence restored = fence(1, 3, 1), before = fence(1, 1, 99);
    assert_int_equal(fence_judge(&high, NULL, &restored), FENCE_NEWER);
    assert_int_equal(fence_judge(&high, NULL, &before), FENCE_OLDER);
}

static void another_cluster_is_refused_at_any_term(void **state) {
    (void)state;
    struct fence high = fence(1, 1, 1), other = fence(2, 9, 9), none = {0};
    assert_int_equal(fence_judge(&high, NULL, &other), FENCE_OTHER_CLUSTER);
    assert_int_equal(fence_judge(&none, NULL, &other), FENCE_NEWER);
    assert_int_equal(fence_judge(&none, high.cluster_id, &other), FENCE_OTHER_CLUSTER);
}

static void a_fence_file_with_any_flipped_bit_is_refused(void **state) {
    (void)state;
    struct fence f = fence(7, 3, 1234567890123), back;
    uint8_t bytes[FENCE_BYTES];
    fence_encode(&f, bytes);
    assert_int_equal(fence_decode(bytes, sizeof bytes, &back, NULL), 0);
    assert_true(back.set && back.term == f.term && back.incarnation == 3);
    for (size_t bit = 0; bit < sizeof bytes * 8; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_not_equal(fence_decode(bytes, sizeof bytes, &back, NULL), 0);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_int_equal(fence_decode(bytes, sizeof bytes - 1, &back, NULL), ERR_CORRUPT);
}

static struct workload_change step(struct workload *w, enum workload_event event, struct workload_outcome o) {
    struct workload_change change;
    assert_true(workload_step(w, event, &o, &change));
    return change;
}

static struct workload running(uint64_t at_ms) {
    struct workload w;
    workload_init(&w);
    (void)step(&w, WORKLOAD_SPAWNED, (struct workload_outcome){0});
    (void)step(&w, WORKLOAD_UP, (struct workload_outcome){.pid = 42, .at_ms = at_ms});
    return w;
}

static void a_command_that_exits_0_is_running_then_finished(void **state) {
    (void)state;
    struct workload w;
    workload_init(&w);
    assert_int_equal(step(&w, WORKLOAD_SPAWNED, (struct workload_outcome){0}).update_n, 0);
    struct workload_change c = step(&w, WORKLOAD_UP, (struct workload_outcome){.pid = 42, .at_ms = 5});
    assert_int_equal(c.update_n, 1);
    assert_int_equal(c.updates[0].state, TASK_RUNNING);
    c = step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_STATUS});
    assert_int_equal(c.update_n, 1);
    assert_int_equal(c.updates[0].state, TASK_FINISHED);
    assert_string_equal(c.updates[0].text, "Command exited with status 0");
    assert_int_equal(w.state, WORKLOAD_ENDED);
}

static void a_halt_waits_for_clients_and_no_end_after_it_is_a_success(void **state) {
    (void)state;
    const struct workload_outcome halt = {.cause = KILL_HALT, .at_ms = 1000, .grace_ms = 50, .why = "the cause"};
    const enum workload_event ends[] = {WORKLOAD_EXITED, WORKLOAD_SHIM_LOST, WORKLOAD_REBOOTED};
    uint64_t wake;
    for (size_t i = 0; i < 2 * sizeof ends / sizeof *ends; i++) {
        struct workload w = running(5);
        w.knows_gone = i % 2;
        (void)step(&w, WORKLOAD_KILL, halt);
        assert_true(supervisor_decide(&w, 0, 999, &wake) == SUPERVISOR_WAIT && wake == 1000);
        assert_true(supervisor_decide(&w, 0, 1000, &wake) == SUPERVISOR_TERMINATE && wake == 1050);
        struct workload_change c = step(&w, ends[i / 2], (struct workload_outcome){.exit.kind = EXIT_STATUS});
        assert_int_equal(c.updates[0].state, i % 2 ? TASK_GONE : TASK_LOST);
        assert_true(c.updates[0].reason == REASON_HALT && strstr(c.updates[0].text, ": the cause"));
    }
    struct workload hurried = running(5);
    (void)step(&hurried, WORKLOAD_KILL, halt);
    (void)step(&hurried, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 100, .grace_ms = 10});
    assert_true(supervisor_decide(&hurried, 0, 100, &wake) == SUPERVISOR_TERMINATE && wake == 110);
}

static void an_end_seen_before_the_start_reports_both_in_order(void **state) {
    (void)state;
    struct workload w;
    workload_init(&w);
    (void)step(&w, WORKLOAD_SPAWNED, (struct workload_outcome){0});
    struct workload_change c =
        step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_STATUS, .exit.code = 3});
    assert_int_equal(c.update_n, 2);
    assert_int_equal(c.updates[0].state, TASK_RUNNING);
    assert_int_equal(c.updates[1].state, TASK_FAILED);
    assert_string_equal(c.updates[1].text, "Command exited with status 3");
    assert_int_equal(c.updates[1].exit_status, 3);
}

static void a_killed_command_is_killed_whatever_its_status(void **state) {
    (void)state;
    struct workload w = running(5);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 10, .grace_ms = 100});
    struct workload_change c =
        step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_SIGNAL, .exit.code = SIGTERM});
    assert_int_equal(c.updates[0].state, TASK_KILLED);
    assert_string_equal(c.updates[0].text, "Command terminated with signal Terminated");
    assert_int_equal(c.updates[0].exit_status, 128 + SIGTERM);
}

static void a_kill_before_the_start_ends_the_task_unstarted(void **state) {
    (void)state;
    struct workload w;
    workload_init(&w);
    struct workload_change c = step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER});
    assert_int_equal(c.updates[0].state, TASK_KILLED);
    assert_int_equal(w.state, WORKLOAD_ENDED);
}

static void each_way_to_fail_names_its_reason(void **state) {
    (void)state;
    struct workload w = running(5);
    struct workload_change c =
        step(&w, WORKLOAD_EXITED,
             (struct workload_outcome){.exit.kind = EXIT_SIGNAL, .exit.code = SIGKILL, .exit.oom = true});
    assert_int_equal(c.updates[0].reason, REASON_MEMORY_LIMIT);
    w = running(5);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_COMPLETION_TIME});
    c = step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_SIGNAL, .exit.code = SIGTERM});
    assert_int_equal(c.updates[0].state, TASK_FAILED);
    assert_int_equal(c.updates[0].reason, REASON_COMPLETION_TIME);
    w = running(5);
    c = step(&w, WORKLOAD_SHIM_LOST, (struct workload_outcome){0});
    assert_int_equal(c.updates[0].state, TASK_FAILED);
    w = running(5);
    c = step(&w, WORKLOAD_REBOOTED, (struct workload_outcome){0});
    assert_int_equal(c.updates[0].state, TASK_LOST);
    workload_init(&w);
    (void)step(&w, WORKLOAD_SPAWNED, (struct workload_outcome){0});
    c = step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_NOT_RUN, .exit.text = "cannot run x"});
    assert_int_equal(c.update_n, 1);
    assert_int_equal(c.updates[0].reason, REASON_LAUNCH_FAILED);
}

static void nothing_happens_after_the_end(void **state) {
    (void)state;
    for (int e = 0; e < WORKLOAD_EVENTS; e++) {
        struct workload w = running(5);
        (void)step(&w, WORKLOAD_EXITED, (struct workload_outcome){.exit.kind = EXIT_STATUS});
        struct workload_outcome o = {.state = TASK_FAILED};
        struct workload_change c;
        assert_false(workload_step(&w, (enum workload_event)e, &o, &c));
        assert_int_equal(c.update_n, 0);
    }
}

static void a_kill_escalates_after_its_grace_and_at_last_ends_the_shim(void **state) {
    (void)state;
    uint64_t wake;
    struct workload w = running(5);
    assert_int_equal(supervisor_decide(&w, 0, 1000, &wake), SUPERVISOR_WAIT);
    assert_true(wake == UINT64_MAX);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 1000, .grace_ms = 500});
    assert_int_equal(supervisor_decide(&w, 0, 1000, &wake), SUPERVISOR_TERMINATE);
    w.term_sent_ms = 1000;
    assert_int_equal(supervisor_decide(&w, 0, 1499, &wake), SUPERVISOR_WAIT);
    assert_int_equal(wake, 1500);
    assert_int_equal(supervisor_decide(&w, 0, 1500, &wake), SUPERVISOR_FORCE);
    w.force_sent_ms = 1500;
    assert_int_equal(supervisor_decide(&w, 0, 1501, &wake), SUPERVISOR_WAIT);
    assert_int_equal(supervisor_decide(&w, 0, wake, &wake), SUPERVISOR_END_SHIM);
}

static void a_task_whose_shim_was_killed_ends_for_the_true_reason(void **state) {
    (void)state;
    struct workload w = running(5);
    struct workload_change c = step(&w, WORKLOAD_SHIM_LOST, (struct workload_outcome){.exit.text = "killed"});
    assert_int_equal(c.updates[0].state, TASK_FAILED);
    assert_int_equal(c.updates[0].reason, REASON_SHIM_LOST);
    assert_string_equal(c.updates[0].text, "killed");
    w = running(5);
    c = step(&w, WORKLOAD_SHIM_LOST, (struct workload_outcome){.exit.oom = true});
    assert_int_equal(c.updates[0].reason, REASON_MEMORY_LIMIT);
    w = running(5);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER});
    c = step(&w, WORKLOAD_SHIM_LOST, (struct workload_outcome){0});
    assert_int_equal(c.updates[0].state, TASK_KILLED);
    w = running(5);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_COMPLETION_TIME});
    c = step(&w, WORKLOAD_SHIM_LOST, (struct workload_outcome){0});
    assert_int_equal(c.updates[0].state, TASK_FAILED);
    assert_int_equal(c.updates[0].reason, REASON_COMPLETION_TIME);
}

static void a_repeated_kill_may_only_shorten_the_grace(void **state) {
    (void)state;
    struct workload w = running(5);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 1000, .grace_ms = 5000});
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 2000, .grace_ms = 60000});
    assert_int_equal(w.kill_since_ms + w.kill_grace_ms, 6000);
    (void)step(&w, WORKLOAD_KILL, (struct workload_outcome){.cause = KILL_ORDER, .at_ms = 3000, .grace_ms = 100});
    assert_int_equal(w.kill_since_ms + w.kill_grace_ms, 3100);
}

static void a_run_over_its_completion_time_is_ended(void **state) {
    (void)state;
    uint64_t wake;
    struct workload w = running(1000);
    assert_int_equal(supervisor_decide(&w, 250, 1249, &wake), SUPERVISOR_WAIT);
    assert_int_equal(wake, 1250);
    assert_int_equal(supervisor_decide(&w, 250, 1250, &wake), SUPERVISOR_TIME_OUT);
}

static void the_grace_is_the_orders_then_the_tasks_then_the_default(void **state) {
    (void)state;
    assert_int_equal(supervisor_grace(0, 9), 0);
    assert_int_equal(supervisor_grace(UINT64_MAX, 9), 9);
    assert_int_equal(supervisor_grace(UINT64_MAX, UINT64_MAX), SUPERVISOR_GRACE_DEFAULT_MS);
    assert_int_equal(supervisor_grace(UINT64_MAX - 1, 9), SUPERVISOR_GRACE_MAX_MS);
}

static int add(struct updates *u, const uint8_t uuid[16], uint32_t state, const char *status) {
    struct update update = {.state = state, .status = (uint8_t *)(uintptr_t)status, .len = strlen(status)};
    memcpy(update.uuid, uuid, sizeof update.uuid);
    return updates_add(u, &update);
}

static void updates_go_out_in_order_and_only_the_head_is_acknowledged(void **state) {
    (void)state;
    struct updates u;
    uint8_t a[16] = {1}, b[16] = {2}, c[16] = {3};
    updates_init(&u);
    assert_null(updates_head(&u));
    assert_int_equal(add(&u, a, TASK_RUNNING, "ra"), 0);
    assert_int_equal(add(&u, b, TASK_FINISHED, "rb"), 0);
    assert_int_equal(u.latest, TASK_FINISHED);
    assert_int_equal(add(&u, c, TASK_FAILED, ""), ERR_INVALID);
    assert_false(updates_ack(&u, b));
    assert_true(updates_ack(&u, a));
    assert_false(updates_ack(&u, a));
    assert_memory_equal(updates_head(&u)->status, "rb", 2);
    assert_false(updates_settled(&u));
    assert_true(updates_ack(&u, b));
    assert_true(updates_settled(&u));
    updates_done(&u);
}

static void a_full_update_queue_refuses(void **state) {
    (void)state;
    struct updates u;
    updates_init(&u);
    for (uint8_t i = 0; i < UPDATES_MAX; i++)
        assert_int_equal(add(&u, (uint8_t[16]){i}, TASK_RUNNING, ""), 0);
    assert_int_equal(add(&u, (uint8_t[16]){99}, TASK_RUNNING, ""), ERR_LIMIT);
    updates_done(&u);
}

static void hostile_ids_become_one_harmless_name(void **state) {
    (void)state;
    char name[TASK_NAME_MAX], other[TASK_NAME_MAX], big[256];
    task_id_encode("..", name);
    assert_string_equal(name, "%2E.");
    task_id_encode("a/../b\n", name);
    assert_string_equal(name, "a%2F..%2Fb%0A");
    task_id_encode("task-1.a_B", name);
    assert_string_equal(name, "task-1.a_B");
    memset(big, '~', 255);
    big[255] = '\0';
    task_id_encode(big, name);
    big[254] = '!';
    task_id_encode(big, other);
    assert_true(strlen(name) < 240);
    assert_string_not_equal(name, other);
    assert_false(id_valid(""));
    assert_false(id_valid(".."));
    assert_false(id_valid("a/b"));
    assert_false(id_valid("a\x7f"));
    assert_true(id_valid("caf\xc3\xa9"));
}

static void a_spec_survives_the_round_trip(void **state) {
    (void)state;
    struct spec *in = calloc(1, sizeof *in), *out = calloc(1, sizeof *out);
    struct err err = {0};
    in->command.file = "/bin/sh";
    in->sandbox = "/w/sandbox";
    in->command.args[in->command.arg_n++] = "sh";
    in->command.args[in->command.arg_n++] = "a=b\n\"";
    in->command.env[in->command.env_n++] = "X=1=2";
    in->check.file = "true";
    in->check.args[in->check.arg_n++] = "check-me";
    in->check.env[in->check.env_n++] = "X=2";
    in->check_timeout_ms = 1500;
    in->rlimits[7] = (struct spec_rlimit){"NOFILE", 5, UINT64_MAX};
    in->switch_user = true, in->uid = 7, in->gid = 8, in->groups[in->group_n++] = 9;
    in->mem_bytes = 1u << 30, in->output_bytes = 4096;
    struct buf b;
    buf_init(&b, SPEC_BYTES_MAX);
    assert_int_equal(spec_encode(in, &b, &err), 0);
    char *copy = malloc(b.len);
    for (size_t cut = 0; cut < b.len; cut++) { /* torn at each byte */
        memcpy(copy, b.data, b.len);
        memset(out, 0, sizeof *out);
        assert_int_not_equal(spec_decode(copy, cut, out, &err), 0);
    }
    memset(out, 0, sizeof *out);
    assert_int_equal(spec_decode(copy, b.len, out, &err), 0);
    assert_string_equal(out->sandbox, "/w/sandbox");
    assert_string_equal(out->command.args[1], "a=b\n\"");
    assert_null(out->command.args[2]);
    assert_string_equal(out->command.env[0], "X=1=2");
    assert_true(out->rlimits[7].hard == UINT64_MAX && out->uid == 7 && out->groups[0] == 9 &&
                out->mem_bytes == 1u << 30);
    assert_int_equal(out->output_bytes, 4096);
    assert_string_equal(out->check.file, "true");
    assert_string_equal(out->check.args[0], "check-me");
    assert_true(out->check.arg_n == 1 && out->check.env_n == 1 && out->check_timeout_ms == 1500);
    assert_string_equal(out->check.env[0], "X=2");
    free(copy);
    free(in);
    free(out);
    buf_done(&b);
}

static void an_exit_record_torn_at_any_byte_is_refused(void **state) {
    (void)state;
    const struct exit_record in = {
        .kind = EXIT_NOT_RUN, .code = 7, .oom = true, .at_ms = 12345, .text = "cannot run \"x y\": no"};
    struct exit_record out;
    uint8_t bytes[EXIT_RECORD_MAX];
    size_t len = exit_record_encode(&in, bytes);
    for (size_t cut = 0; cut < len; cut++)
        assert_int_equal(exit_record_decode((char *)bytes, cut, &out, NULL), ERR_CORRUPT);
    assert_int_equal(exit_record_decode((char *)bytes, len, &out, NULL), 0);
    assert_string_equal(out.text, in.text);
    assert_true(out.oom && out.code == 7 && out.at_ms == 12345);
}

/* Returns the state of the one update that the event makes for the task of a batch. */
static uint32_t batch_end(struct workload w, enum workload_event event, const struct workload_outcome *outcome) {
    struct workload_change change;
    w.batch = w.knows_gone = true;
    assert_true(workload_step(&w, event, outcome, &change));
    assert_int_equal(change.update_n, 1);
    return change.updates[0].state;
}

static void the_task_of_a_batch_is_reported_as_running_after_a_second(void **state) {
    (void)state;
    const struct workload_outcome success = {.exit.kind = EXIT_STATUS};
    struct workload w = {.state = WORKLOAD_STARTING, .batch = true};
    struct workload_change change;
    uint64_t wake;
    assert_int_equal(batch_end(w, WORKLOAD_EXITED, &success), TASK_FINISHED);
    assert_true(workload_step(&w, WORKLOAD_UP, &(struct workload_outcome){.at_ms = 50}, &change));
    assert_int_equal(change.update_n, 0);
    assert_int_equal(batch_end(w, WORKLOAD_EXITED, &success), TASK_FINISHED);
    assert_true(supervisor_decide(&w, 300, 60, &wake) == SUPERVISOR_WAIT && wake == 350);
    assert_true(supervisor_decide(&w, 0, 1049, &wake) == SUPERVISOR_WAIT && wake == 1050);
    assert_int_equal(supervisor_decide(&w, 0, 1050, &wake), SUPERVISOR_ANNOUNCE);
    workload_announce(&w, &change);
    assert_true(change.update_n == 1 && change.updates[0].state == TASK_RUNNING);
    assert_true(supervisor_decide(&w, 0, 1050, &wake) == SUPERVISOR_WAIT && wake == UINT64_MAX);
}

static void the_task_of_a_batch_is_dropped_only_if_its_host_kept_it_from_starting(void **state) {
    (void)state;
    const struct workload accepted = {.state = WORKLOAD_ACCEPTED}, starting = {.state = WORKLOAD_STARTING};
    struct workload_outcome o = {.cause = KILL_HALT, .exit.kind = EXIT_NOT_RUN};
    assert_int_equal(batch_end(accepted, WORKLOAD_KILL, &o), TASK_DROPPED);
    assert_int_equal(batch_end(starting, WORKLOAD_REBOOTED, &o), TASK_LOST);
    assert_int_equal(batch_end(starting, WORKLOAD_EXITED, &o), TASK_FAILED);
    o.exit.code = 1;
    assert_int_equal(batch_end(starting, WORKLOAD_EXITED, &o), TASK_DROPPED);
    o.exit = (struct exit_record){.kind = EXIT_STATUS, .stopped = true, .unprompted = true};
    assert_int_equal(batch_end(starting, WORKLOAD_EXITED, &o), TASK_GONE);
}

static void a_local_restart_follows_the_policy(void **state) {
    (void)state;
    const struct exit_record failure = {.kind = EXIT_SIGNAL, .code = SIGSEGV}, success = {.kind = EXIT_STATUS};
    const struct exit_record stopped = {.kind = EXIT_SIGNAL, .code = SIGTERM, .stopped = true};
    struct restart_policy policy = {
        .delay_ms = 1000, .growth_percent = 200, .max_delay_ms = 5000, .window_ms = 60000, .max_attempts = 4};
    const uint64_t delays_ms[] = {1000, 2000, 4000, 5000};
    for (uint32_t failures = 0; failures < 4; failures++) {
        const struct restart_decision d = restart_rule_decide(&policy, &failure, 10, failures);
        assert_true(d.restarts);
        assert_int_equal(d.delay_ms, delays_ms[failures]);
        assert_int_equal(d.failures_after, failures + 1);
    }
    assert_false(restart_rule_decide(&policy, &failure, 59999, 4).restarts);
    assert_int_equal(restart_rule_decide(&policy, &failure, 60000, 4).delay_ms, 1000);
    assert_false(restart_rule_decide(&policy, &stopped, 10, 0).restarts);
    assert_false(restart_rule_decide(&policy, &success, 1000, 0).restarts);
    const struct restart_decision not_run =
        restart_rule_decide(&policy, &(struct exit_record){.kind = EXIT_NOT_RUN}, 0, 4);
    assert_true(not_run.restarts);
    assert_int_equal(not_run.failures_after, 4);
    policy.after_success = true;
    assert_int_equal(restart_rule_decide(&policy, &success, 499, 2).failures_after, 3);
    const struct restart_decision after_work = restart_rule_decide(&policy, &success, 500, 4);
    assert_true(after_work.restarts);
    assert_int_equal(after_work.failures_after, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fence_below_the_highest_is_refused),
        cmocka_unit_test(another_cluster_is_refused_at_any_term),
        cmocka_unit_test(a_fence_file_with_any_flipped_bit_is_refused),
        cmocka_unit_test(a_command_that_exits_0_is_running_then_finished),
        cmocka_unit_test(a_halt_waits_for_clients_and_no_end_after_it_is_a_success),
        cmocka_unit_test(an_end_seen_before_the_start_reports_both_in_order),
        cmocka_unit_test(a_killed_command_is_killed_whatever_its_status),
        cmocka_unit_test(a_kill_before_the_start_ends_the_task_unstarted),
        cmocka_unit_test(each_way_to_fail_names_its_reason),
        cmocka_unit_test(nothing_happens_after_the_end),
        cmocka_unit_test(a_kill_escalates_after_its_grace_and_at_last_ends_the_shim),
        cmocka_unit_test(a_task_whose_shim_was_killed_ends_for_the_true_reason),
        cmocka_unit_test(a_repeated_kill_may_only_shorten_the_grace),
        cmocka_unit_test(a_run_over_its_completion_time_is_ended),
        cmocka_unit_test(the_grace_is_the_orders_then_the_tasks_then_the_default),
        cmocka_unit_test(updates_go_out_in_order_and_only_the_head_is_acknowledged),
        cmocka_unit_test(the_task_of_a_batch_is_reported_as_running_after_a_second),
        cmocka_unit_test(the_task_of_a_batch_is_dropped_only_if_its_host_kept_it_from_starting),
        cmocka_unit_test(a_local_restart_follows_the_policy),
        cmocka_unit_test(a_full_update_queue_refuses),
        cmocka_unit_test(hostile_ids_become_one_harmless_name),
        cmocka_unit_test(a_spec_survives_the_round_trip),
        cmocka_unit_test(an_exit_record_torn_at_any_byte_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
