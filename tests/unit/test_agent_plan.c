/* SPDX-License-Identifier: Apache-2.0
 * From a TaskInfo to what the shim runs, and the TaskStatus that comes back. */
#include "../lib/cmocka_all.h"

#include <stdlib.h>
#include <string.h>

#include "agent/task/plan.h"
#include "agent/task/status.h"
#include "wire/json.h"
#include "wire/protobuf.h"
#include "../lib/resources_of.h"

static struct arena arena;
static struct spec spec;
static struct workload_outcome refusal;

static const char *taken = "cpus:1.5;mem:64";

static int plan(const char *json) {
    ProtobufCMessage *message;
    struct err err = {0};
    arena_done(&arena);
    memset(&spec, 0, sizeof spec);
    memset(&refusal, 0, sizeof refusal);
    if (json_parse(&mesos__v1__task_info__descriptor, (const uint8_t *)json, strlen(json), &arena, &message, &err))
        fail_msg("%s", err.text);
    const struct launch_key key = {"fw-1", "t-1", {5, 0, 2}};
    struct resources resources = resources_of(taken);
    const struct plan_host host = {
        .agent_id = "S1", .endpoint = "127.0.0.1:5051", .sandbox = "/w/sandbox", .container_id = "c"};
    int rc = plan_make((Mesos__V1__TaskInfo *)message, &key, &resources, &host, &arena, &spec, &refusal);
    resources_done(&resources);
    return rc;
}

#define TASK(rest) "{\"name\":\"n\",\"task_id\":{\"value\":\"t-1\"},\"agent_id\":{\"value\":\"S1\"}," rest "}"

static const char *env(const char *name) {
    for (size_t i = 0; i < spec.command.env_n; i++)
        if (strncmp(spec.command.env[i], name, strlen(name)) == 0 && spec.command.env[i][strlen(name)] == '=')
            return spec.command.env[i] + strlen(name) + 1;
    return NULL;
}

static void a_shell_command_runs_under_sh_with_the_mesos_environment(void **state) {
    (void)state;
    assert_int_equal(plan(TASK("\"command\":{\"value\":\"echo $A\",\"environment\":{\"variables\":["
                               "{\"name\":\"A\",\"value\":\"1\"},{\"name\":\"PATH\",\"value\":\"/x\"}]}}")),
                     0);
    assert_string_equal(spec.command.file, "/bin/sh");
    assert_string_equal(spec.command.args[2], "echo $A");
    assert_string_equal(env("A"), "1");
    assert_string_equal(env("PATH"), "/x");
    assert_string_equal(env("MESOS_EXECUTOR_ID"), "t-1");
    assert_string_equal(env("MESOS_SANDBOX"), "/w/sandbox");
    assert_int_equal(spec.cpu_shares, 1600u * 1024u / 1000u);
    assert_int_equal(spec.output_bytes, 50u << 20);
}

#define PORTS(ranges) "{\"name\":\"ports\",\"type\":\"RANGES\",\"ranges\":{\"range\":[" ranges "]}}"

static void a_task_finds_its_ports_in_the_order_in_which_they_were_given(void **state) {
    (void)state;
    assert_int_equal(
        plan(TASK(
            "\"command\":{\"value\":\"x\",\"environment\":{\"variables\":["
            "{\"name\":\"PORT1\",\"value\":\"mine\"}]}},\"resources\":["
            "{\"name\":\"cpus\",\"type\":\"SCALAR\",\"scalar\":{\"value\":1}}," PORTS(
                "{\"begin\":31005,\"end\":31006},{\"begin\":31002,\"end\":31002}") "," PORTS("{\"begin\":31000,\"end\":"
                                                                                             "31000}") "]")),
        0);
    assert_string_equal(env("PORT"), "31005");
    assert_string_equal(env("PORT0"), "31005");
    assert_string_equal(env("PORT1"), "mine"); /* what the framework sets itself wins */
    assert_string_equal(env("PORT2"), "31002");
    assert_string_equal(env("PORT3"), "31000");
    assert_null(env("PORT4"));
    assert_string_equal(env("PORTS"), "31005,31006,31002,31000");
    assert_int_equal(plan(TASK("\"command\":{\"value\":\"x\"}")), 0);
    assert_null(env("PORT"));
    assert_null(env("PORTS"));
    assert_int_equal(
        plan(TASK("\"command\":{\"value\":\"x\"},\"resources\":[" PORTS("{\"begin\":1,\"end\":65535}") "]")), 0);
    assert_string_equal(env("PORT127"), "128"); /* a task with very many gets the first ones */
    assert_null(env("PORT128"));
    assert_int_equal(strlen(env("PORTS")), 9 * 2 + 90 * 3 + 29 * 4 - 1);
}

/* The agent's memory is shared out by what tasks ask for, so none may take more; and one that asks for none has a limit
 * too. */
static void memory_is_limited_to_what_is_asked_for_and_to_32_mb_at_least(void **state) {
    (void)state;
    const struct {
        const char *taken;
        uint64_t limit;
    } cases[] = {{"mem:64", 64u << 20},
                 {"mem:33", 33u << 20},
                 {"mem:32", 32u << 20},
                 {"mem:0.001", 32u << 20},
                 {"cpus:1", 32u << 20}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        taken = cases[i].taken;
        assert_int_equal(plan(TASK("\"command\":{\"value\":\"x\"}")), 0);
        assert_int_equal(spec.mem_bytes, cases[i].limit);
    }
}

static void output_keeps_a_quarter_of_the_disk_or_50_mb(void **state) {
    (void)state;
    const struct {
        uint64_t disk, output;
    } cases[] = {
        {0, 50u << 20}, {10u << 20, 2621440}, {200u << 20, 50u << 20}, {1ull << 50, 50u << 20}, {1, 64u << 10}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(plan_output_bytes(cases[i].disk), cases[i].output);
    }
}

static void a_plain_command_runs_its_own_argv(void **state) {
    (void)state;
    assert_int_equal(
        plan(TASK("\"command\":{\"shell\":false,\"value\":\"/bin/echo\",\"arguments\":[\"echo\",\"x y\"]}")), 0);
    assert_string_equal(spec.command.file, "/bin/echo");
    assert_int_equal(spec.command.arg_n, 2);
    assert_string_equal(spec.command.args[1], "x y");
    assert_int_equal(plan(TASK("\"command\":{\"shell\":false,\"value\":\"ls\"}")), 0);
    assert_string_equal(spec.command.args[0], "ls");
}

static void a_check_that_is_a_command_is_the_shims(void **state) {
    (void)state;
    assert_int_equal(
        plan(TASK("\"command\":{\"value\":\"x\"},\"health_check\":{\"type\":\"COMMAND\",\"timeout_seconds\":2,"
                  "\"command\":{\"value\":\"test $A\",\"environment\":{\"variables\":["
                  "{\"name\":\"A\",\"value\":\"1\"}]}}}")),
        0);
    assert_string_equal(spec.check.file, "/bin/sh");
    assert_string_equal(spec.check.args[2], "test $A");
    assert_string_equal(spec.check.env[0], "A=1");
    assert_int_equal(spec.check_timeout_ms, 2000);
    assert_null(env("A")); /* the task itself does not get it */
    assert_int_equal(
        plan(TASK("\"command\":{\"value\":\"x\"},\"health_check\":{\"type\":\"TCP\",\"tcp\":{\"port\":1}}")), 0);
    assert_null(spec.check.file);
    assert_int_equal(plan(TASK("\"command\":{\"value\":\"x\"},\"health_check\":{\"type\":\"TCP\"}")), ERR_INVALID);
    assert_int_equal(refusal.state, TASK_ERROR);
}

static void what_cannot_be_run_is_refused_with_a_reason(void **state) {
    (void)state;
    static const struct {
        const char *json;
        uint32_t state;
    } cases[] = {
        {TASK("\"command\":{\"value\":\"x\"},\"container\":{\"type\":\"DOCKER\",\"docker\":{\"image\":\"-\"}}"),
         TASK_ERROR},
        {TASK("\"executor\":{\"executor_id\":{\"value\":\"e\"},\"command\":{\"value\":\"x\"}}"), TASK_ERROR},
        {TASK("\"data\":\"\""), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"\"}"), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"gopher://h/x\"}]}"), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/a/\"}]}"), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/a/b\",\"output_file\":\"../b\"}]}"), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/a/stdout\"}]}"), TASK_ERROR},
        {TASK("\"command\":{\"value\":\"x\",\"environment\":{\"variables\":[{\"name\":\"a=b\",\"value\":\"\"}]}}"),
         TASK_ERROR},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(plan(cases[i].json), ERR_INVALID);
        assert_int_equal(refusal.state, cases[i].state);
        assert_true(strlen(refusal.text) > 10);
    }
}

static void uris_need_the_preparer_and_a_plain_command_does_not(void **state) {
    (void)state;
    assert_int_equal(plan(TASK("\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"file:///a/b\"},"
                               "{\"value\":\"/a/c.gz\",\"executable\":true,\"output_file\":\"d\"}]}")),
                     0);
    assert_true(spec.prepare);
    assert_int_equal(plan(TASK("\"command\":{\"value\":\"x\"},\"container\":{\"type\":\"MESOS\"}")), 0);
    assert_false(spec.prepare);
}

static void kill_policy_and_completion_time_are_read(void **state) {
    (void)state;
    Mesos__V1__TaskInfo task = MESOS__V1__TASK_INFO__INIT;
    assert_true(plan_grace_ms(&task) == UINT64_MAX);
    assert_int_equal(plan_completion_ms(&task), 0);
    Mesos__V1__DurationInfo d = MESOS__V1__DURATION_INFO__INIT;
    Mesos__V1__KillPolicy policy = MESOS__V1__KILL_POLICY__INIT;
    policy.grace_period = &d;
    task.kill_policy = &policy;
    task.max_completion_time = &d;
    d.nanoseconds = 1500000000;
    assert_int_equal(plan_grace_ms(&task), 1500);
    assert_int_equal(plan_completion_ms(&task), 1500);
    d.nanoseconds = -1;
    assert_int_equal(plan_grace_ms(&task), 0);
    assert_int_equal(plan_completion_ms(&task), 1);
}

static void a_status_has_what_clients_read(void **state) {
    (void)state;
    const struct launch_key key = {"fw-1", "t-1", {5, 0, 2}};
    const struct workload_update update = {.state = TASK_FAILED,
                                           .reason = REASON_COMMAND_FAILED,
                                           .exit_status = 3,
                                           .text = "Command exited with status 3"};
    const uint8_t uuid[16] = "0123456789abcde";
    const struct status_facts facts = {.agent_id = "S1", .ip = "127.0.0.21", .wall_ms = 1500, .pid = 42};
    struct buf b;
    struct err err = {0};
    ProtobufCMessage *message;
    buf_init(&b, 65536);
    assert_int_equal(status_make(&key, &update, uuid, &facts, &b), 0);
    arena_done(&arena);
    assert_int_equal(protobuf_parse(&mesos__v1__task_status__descriptor, b.data, b.len, PROTOBUF_REFUSE_UNKNOWN, &arena,
                                    &message, &err),
                     0);
    const Mesos__V1__TaskStatus *s = (Mesos__V1__TaskStatus *)message;
    assert_int_equal(s->state, MESOS__V1__TASK_STATE__TASK_FAILED);
    assert_string_equal(s->executor_id->value, "t-1");
    assert_string_equal(s->container_status->network_infos[0]->ip_addresses[0]->ip_address, "127.0.0.21");
    assert_true(s->timestamp > 1.4 && s->timestamp < 1.6 && s->uuid.len == 16 && !s->has_healthy);
    assert_string_equal(s->message, update.text);
    assert_string_equal(s->labels->labels[0]->key, TASK_EXIT_LABEL);
    assert_string_equal(s->labels->labels[0]->value, "3");
    assert_int_equal(strlen(s->container_status->container_id->value), 36);
    buf_done(&b);
}

int main(void) {
    arena_init(&arena, 1u << 20);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shell_command_runs_under_sh_with_the_mesos_environment),
        cmocka_unit_test(a_task_finds_its_ports_in_the_order_in_which_they_were_given),
        cmocka_unit_test(memory_is_limited_to_what_is_asked_for_and_to_32_mb_at_least),
        cmocka_unit_test(output_keeps_a_quarter_of_the_disk_or_50_mb),
        cmocka_unit_test(a_plain_command_runs_its_own_argv),
        cmocka_unit_test(a_check_that_is_a_command_is_the_shims),
        cmocka_unit_test(what_cannot_be_run_is_refused_with_a_reason),
        cmocka_unit_test(uris_need_the_preparer_and_a_plain_command_does_not),
        cmocka_unit_test(kill_policy_and_completion_time_are_read),
        cmocka_unit_test(a_status_has_what_clients_read),
    };
    int rc = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return rc;
}
