/* SPDX-License-Identifier: Apache-2.0
 * The stateless rules of calls, one by one: a message that is fine, and each way to spoil it. */
#include "../lib/cmocka_all.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/agents/hello.h"
#include "scheduler/frameworks/validate.h"
#include "wire/json.h"

static struct arena arena;

static int arena_setup(void **state) {
    (void)state;
    arena_init(&arena, 4u << 20);
    return 0;
}

static int arena_teardown(void **state) {
    (void)state;
    arena_done(&arena);
    return 0;
}

static void *message(const ProtobufCMessageDescriptor *type, const char *text) {
    ProtobufCMessage *m = NULL;
    struct err err = {0};
    if (json_parse(type, (const uint8_t *)text, strlen(text), &arena, &m, &err)) fail_msg("%s: %s", text, err.text);
    return m;
}

/* "" when the rule holds, else its text. */
static const char *call_said(const char *text) {
    static struct err err;
    err.text[0] = '\0';
    int rc = validate_call(message(&mesos__v1__scheduler__call__descriptor, text), &err);
    assert_true(rc == 0 || (rc == ERR_INVALID && err.text[0]));
    return rc ? err.text : "";
}

static const char *framework_said(const char *info, const char *more) {
    static struct err err;
    char text[4096];
    err.text[0] = '\0';
    (void)snprintf(text, sizeof text, "{\"framework_info\":{\"user\":\"u\",\"name\":\"n\"%s}%s}", info, more);
    int rc = validate_framework(message(&mesos__v1__scheduler__call__subscribe__descriptor, text), &err);
    assert_true(rc == 0 || (rc == ERR_INVALID && err.text[0]));
    return rc ? err.text : "";
}

#define CPU "{\"name\":\"cpus\",\"type\":\"SCALAR\",\"scalar\":{\"value\":0.5}}"

/* A task with this id, these resources and whatever else. */
static const char *task_said(const char *id, const char *resources, const char *more) {
    static struct err err;
    char text[4096];
    struct resources r = {0};
    err.text[0] = '\0';
    (void)snprintf(
        text, sizeof text,
        "{\"name\":\"n\",\"task_id\":{\"value\":\"%s\"},\"agent_id\":{\"value\":\"A\"},\"resources\":[%s]%s}", id,
        resources, more);
    int rc = validate_task(message(&mesos__v1__task_info__descriptor, text), "A", false, &r, &err);
    assert_true(rc == 0 || err.text[0]);
    if (rc == 0) assert_false(resources_empty(&r));
    if (rc == 0) resources_done(&r);
    return rc ? err.text : "";
}

#define TASK_COMMAND ",\"command\":{\"value\":\"true\"}"

#define assert_fine(said)       assert_string_equal(said, "")
#define assert_said(said, what) assert_non_null(strstr(said, what))

static void a_call_needs_its_type_its_body_and_a_framework(void **state) {
    (void)state;
    static const char *const types[] = {"accept",
                                        "decline",
                                        "kill",
                                        "shutdown",
                                        "acknowledge",
                                        "reconcile",
                                        "message",
                                        "request",
                                        "accept_inverse_offers",
                                        "decline_inverse_offers"};
    assert_said(call_said("{}"), "'type'");
    assert_said(call_said("{\"type\":\"SUBSCRIBE\"}"), "'subscribe'");
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        char text[128], upper[32] = "", wanted[64];
        for (size_t k = 0; types[i][k]; k++)
            upper[k] = (char)(types[i][k] == '_' ? '_' : types[i][k] - 32);
        (void)snprintf(text, sizeof text, "{\"type\":\"%s\",\"framework_id\":{\"value\":\"f\"}}", upper);
        (void)snprintf(wanted, sizeof wanted, "'%s'", types[i]);
        assert_said(call_said(text), wanted);
    }
    assert_said(call_said("{\"type\":\"TEARDOWN\"}"), "'framework_id'");
    assert_fine(call_said("{\"type\":\"TEARDOWN\",\"framework_id\":{\"value\":\"f\"}}"));
    assert_fine(call_said("{\"type\":\"REVIVE\",\"framework_id\":{\"value\":\"f\"}}"));
    assert_fine(call_said("{\"type\":\"RECONCILE\",\"framework_id\":{\"value\":\"f\"},\"reconcile\":{}}"));
}

static void subscribe_names_one_framework_id(void **state) {
    (void)state;
#define SUBSCRIBE(outer, inner)                                                                                        \
    "{\"type\":\"SUBSCRIBE\"" outer ",\"subscribe\":{\"framework_info\":{\"user\":\"u\",\"name\":\"n\"" inner "}}}"
    assert_fine(call_said(SUBSCRIBE("", "")));
    assert_fine(call_said(SUBSCRIBE("", ",\"id\":{\"value\":\"\"}")));
    assert_fine(call_said(SUBSCRIBE(",\"framework_id\":{\"value\":\"a\"}", ",\"id\":{\"value\":\"a\"}")));
    assert_said(call_said(SUBSCRIBE(",\"framework_id\":{\"value\":\"a\"}", ",\"id\":{\"value\":\"b\"}")), "differs");
    assert_said(call_said(SUBSCRIBE("", ",\"id\":{\"value\":\"b\"}")), "is required when");
}

static void accept_needs_an_offer_kill_an_id_acknowledge_16_bytes(void **state) {
    (void)state;
#define F "\"framework_id\":{\"value\":\"f\"}"
    assert_said(call_said("{\"type\":\"ACCEPT\"," F ",\"accept\":{}}"), "offer id");
    assert_fine(call_said("{\"type\":\"ACCEPT\"," F ",\"accept\":{\"offer_ids\":[{\"value\":\"o\"}]}}"));
    assert_said(call_said("{\"type\":\"KILL\"," F ",\"kill\":{\"task_id\":{\"value\":\"a/b\"}}}"), "kill.task_id");
    assert_fine(call_said("{\"type\":\"KILL\"," F ",\"kill\":{\"task_id\":{\"value\":\"a\"}}}"));
#define ACK(uuid)                                                                                                      \
    "{\"type\":\"ACKNOWLEDGE\"," F ",\"acknowledge\":{\"agent_id\":{\"value\":\"a\"},\"task_id\":{\"value\":\"t\"},"   \
    "\"uuid\":\"" uuid "\"}}"
    assert_said(call_said(ACK("")), "uuid");
    assert_said(call_said(ACK("AAAAAAAAAAAAAAAAAAAA")), "16 bytes"); /* 15 */
    assert_fine(call_said(ACK("AAAAAAAAAAAAAAAAAAAAAA==")));
}

static void a_framework_has_a_sound_timeout_and_bounded_texts(void **state) {
    (void)state;
    char name[1200] = ",\"principal\":\"p\",\"name\":\"";
    assert_fine(framework_said("", ""));
    assert_fine(framework_said(",\"failover_timeout\":9223372036", ""));
    assert_said(framework_said(",\"failover_timeout\":-0.001", ""), "failover_timeout");
    assert_said(framework_said(",\"failover_timeout\":\"Infinity\"", ""), "failover_timeout");
    assert_said(framework_said(",\"failover_timeout\":1e300", ""), "failover_timeout");
    assert_said(framework_said(",\"id\":{\"value\":\"a/b\"}", ""), "id is invalid: use");
    assert_said(framework_said(",\"role\":\"a b\"", ""), "without spaces");
    size_t n = strlen(name);
    memset(name + n, 'n', 1025);
    memcpy(name + n + 1025, "\"", 2);
    assert_said(framework_said(name, ""), "name (max 1024 bytes)");
    Mesos__V1__FrameworkInfo info = MESOS__V1__FRAMEWORK_INFO__INIT;
    assert_int_equal(validate_failover_ms(&info), 0);
    info.has_failover_timeout = 1;
    info.failover_timeout = 1.5;
    assert_int_equal(validate_failover_ms(&info), 1500);
}

static void a_framework_and_an_agent_say_64_kib_of_themselves_at_most(void **state) {
    (void)state;
    static char text[LEADER_INFO_BYTES_MAX + 2];
    struct err err = {0};
    Mesos__V1__FrameworkInfo info = MESOS__V1__FRAMEWORK_INFO__INIT;
    Mesos__V1__Scheduler__Call__Subscribe subscribe = MESOS__V1__SCHEDULER__CALL__SUBSCRIBE__INIT;
    subscribe.framework_info = &info;
    info.name = info.user = (char[]){"x"};
    info.principal = text;
    memset(text, 'p', LEADER_INFO_BYTES_MAX - 100);
    assert_int_equal(validate_framework(&subscribe, &err), 0);
    memset(text, 'p', LEADER_INFO_BYTES_MAX);
    assert_int_equal(validate_framework(&subscribe, &err), ERR_INVALID);
    assert_said(err.text, "shorten its labels");

    Conclave__Link__Hello hello = CONCLAVE__LINK__HELLO__INIT;
    Conclave__Log__Resources resources = CONCLAVE__LOG__RESOURCES__INIT;
    hello.uuid = (ProtobufCBinaryData){.len = 16, .data = (uint8_t *)text};
    hello.hostname = hello.http = hello.version = (char[]){"x"};
    hello.resources = &resources;
    hello.info = (ProtobufCBinaryData){.len = LEADER_INFO_BYTES_MAX, .data = (uint8_t *)text};
    assert_int_equal(validate_hello(&hello, &err), 0);
    hello.info.len++;
    assert_int_equal(validate_hello(&hello, &err), ERR_INVALID);
    assert_said(err.text, "shorten --attributes");
    hello.info.len = 0;
    hello.http = text;
    assert_int_equal(validate_hello(&hello, &err), ERR_INVALID);
    assert_said(err.text, "too long");
    hello.http = hello.hostname;
    hello.uuid.len = 15;
    assert_int_equal(validate_hello(&hello, &err), ERR_INVALID);
    hello.uuid = (ProtobufCBinaryData){.len = 16, .data = (uint8_t[16]){0}};
    assert_int_equal(validate_hello(&hello, &err), ERR_INVALID);
    assert_said(err.text, "all zeros");
}

static void roles_and_suppressed_roles_agree_with_multi_role(void **state) {
    (void)state;
#define MULTI ",\"capabilities\":[{\"type\":\"MULTI_ROLE\"}]"
    assert_fine(framework_said(",\"role\":\"a/b\"", ""));
    assert_fine(framework_said(",\"role\":\"\"", ""));
    assert_said(framework_said(",\"role\":\"a//b\"", ""), "invalid");
    assert_said(framework_said(",\"roles\":[\"a\"]", ""), "MULTI_ROLE");
    assert_said(framework_said(MULTI ",\"role\":\"a\"", ""), "MULTI_ROLE");
    assert_fine(framework_said(MULTI ",\"role\":\"*\"", ""));
    assert_fine(framework_said(MULTI ",\"roles\":[\"a\",\"b\"]", ",\"suppressed_roles\":[\"b\"]"));
    assert_said(framework_said(MULTI ",\"roles\":[\"a\",\"a\"]", ""), "twice");
    assert_said(framework_said(MULTI ",\"roles\":[\"..\"]", ""), "invalid");
    assert_said(framework_said(MULTI ",\"roles\":[\"a\"]", ",\"suppressed_roles\":[\"b\"]"), "suppressed");
    assert_fine(framework_said(",\"role\":\"a\"", ",\"suppressed_roles\":[\"a\"]"));
    assert_said(framework_said(",\"role\":\"a\"", ",\"suppressed_roles\":[\"*\"]"), "suppressed");
    assert_fine(framework_said("", ",\"suppressed_roles\":[\"*\"]"));
    char many[1024] = MULTI ",\"roles\":[\"r0\"";
    for (int i = 1; i <= 32; i++) {
        size_t n = strlen(many);
        (void)snprintf(many + n, sizeof many - n, ",\"r%d\"", i);
    }
    memcpy(many + strlen(many), "]", 2);
    assert_said(framework_said(many, ""), "too many roles");
}

static void a_task_has_an_id_its_agent_and_one_workload(void **state) {
    (void)state;
    struct resources r;
    struct err err;
    assert_fine(task_said("t", CPU, TASK_COMMAND));
    assert_said(task_said("a/b", CPU, TASK_COMMAND), "id");
    assert_said(task_said("", CPU, TASK_COMMAND), "id");
    assert_said(task_said("t", CPU, ""), "neither");
    assert_said(task_said("t", CPU, TASK_COMMAND ",\"executor\":{\"executor_id\":{\"value\":\"e\"}}"), "both");
    assert_said(task_said("t", CPU, ",\"executor\":{\"executor_id\":{\"value\":\"e\"},\"type\":\"DEFAULT\"}"),
                "'command' is required");
    assert_said(task_said("t", CPU, TASK_COMMAND ",\"container\":{\"type\":\"DOCKER\",\"docker\":{\"image\":\"-\"}}"),
                "'container.docker.image'");
    assert_said(task_said("t", CPU, TASK_COMMAND ",\"container\":{\"type\":\"DOCKER\"}"), "'container.type'");
    assert_said(task_said("t", CPU,
                          TASK_COMMAND
                          ",\"container\":{\"type\":\"MESOS\",\"mesos\":{\"image\":{\"type\":\"DOCKER\"}}}"),
                "'container.mesos.image'");
    assert_fine(task_said("t", CPU, TASK_COMMAND ",\"container\":{\"type\":\"MESOS\"}"));
    assert_said(task_said("t", CPU, ",\"command\":{}"), "value");
    assert_said(task_said("t", CPU, ",\"command\":{\"shell\":false}"), "arguments");
    assert_fine(task_said("t", CPU, ",\"command\":{\"shell\":false,\"arguments\":[\"ls\"]}"));
    assert_said(
        task_said("t", CPU, ",\"command\":{\"value\":\"x\",\"environment\":{\"variables\":[{\"name\":\"V\"}]}}"),
        "'V'");
    Mesos__V1__TaskInfo *t = message(&mesos__v1__task_info__descriptor,
                                     "{\"name\":\"n\",\"task_id\":{\"value\":\"t\"},\"agent_id\":{\"value\":\"A\"},"
                                     "\"resources\":[" CPU "]" TASK_COMMAND "}");
    assert_int_equal(validate_task(t, "B", false, &r, &err), ERR_INVALID);
    assert_said(err.text, "invalid agent A");
    assert_int_equal(validate_task(t, NULL, false, &r, &err), 0); /* offers are not valid: no agent is expected */
    assert_int_equal(resources_amount(&r, "cpus"), 500);
    resources_done(&r);
}

static void a_task_uses_something_that_can_be_counted(void **state) {
    (void)state;
#define MEM(value) CPU ",{\"name\":\"mem\",\"type\":\"SCALAR\",\"scalar\":{\"value\":" value "}}"
    assert_said(task_said("t", "", TASK_COMMAND), "no resources");
    assert_said(task_said("t", "{\"name\":\"cpus\",\"type\":\"SCALAR\",\"scalar\":{\"value\":0}}", TASK_COMMAND),
                "no resources");
    assert_fine(task_said("t", MEM("0"), TASK_COMMAND));
    assert_said(task_said("t", MEM("-1"), TASK_COMMAND), "resources");
    assert_said(task_said("t", MEM("1e308"), TASK_COMMAND), "resources");
    Mesos__V1__TaskInfo *t = message(&mesos__v1__task_info__descriptor,
                                     "{\"name\":\"n\",\"task_id\":{\"value\":\"t\"},\"agent_id\":{\"value\":\"A\"},"
                                     "\"resources\":[" CPU "]" TASK_COMMAND "}");
    struct resources r;
    struct err err;
    t->resources[0]->scalar->value = NAN; /* protobuf can say it */
    assert_int_equal(validate_task(t, "A", false, &r, &err), ERR_INVALID);
    assert_said(task_said("t", MEM("\"Infinity\""), TASK_COMMAND), "resources");
    assert_fine(task_said("t", CPU ",{\"name\":\"gpus\",\"type\":\"SCALAR\",\"scalar\":{\"value\":0}}", TASK_COMMAND));
}

static void times_of_a_task_are_sound(void **state) {
    (void)state;
    assert_said(task_said("t", CPU, TASK_COMMAND ",\"kill_policy\":{\"grace_period\":{\"nanoseconds\":-1}}"),
                "grace_period");
    assert_fine(task_said("t", CPU, TASK_COMMAND ",\"kill_policy\":{\"grace_period\":{\"nanoseconds\":0}}"));
    assert_said(task_said("t", CPU, TASK_COMMAND ",\"max_completion_time\":{\"nanoseconds\":-1}"),
                "max_completion_time");
}

/* Row by row: what a task asks for, and the name by which it is refused; "" where it runs. */
static void what_cannot_be_done_is_refused_by_its_name(void **state) {
    (void)state;
#define CONTAINER(body) TASK_COMMAND ",\"container\":{\"type\":\"MESOS\"," body "}"
#define NETWORK(body)   CONTAINER("\"network_infos\":[{}," body "]")
#define LINUX(body)     CONTAINER("\"linux_info\":{" body "}")
    static const struct {
        const char *asked, *refused;
    } cases[] = {
        {TASK_COMMAND ",\"health_check\":{\"type\":\"HTTP\",\"http\":{\"port\":1}}", ""},
        {TASK_COMMAND ",\"health_check\":{}", "health check is not valid: 'type'"},
        {TASK_COMMAND ",\"health_check\":{\"command\":{\"value\":\"x\",\"environment\":{\"variables\":[{\"name\":\"A\","
                      "\"secret\":{}}]}}}",
         "'health_check.command.environment.variables.secret'"},
        {TASK_COMMAND ",\"check\":{\"type\":\"COMMAND\"}", "'check'"},
        {TASK_COMMAND ",\"limits\":{\"disk\":{\"value\":2}}", "'limits'"},
        {LINUX("\"share_pid_namespace\":true"), "'container.linux_info.share_pid_namespace'"},
        {LINUX("\"share_pid_namespace\":false"), ""},
        {LINUX("\"effective_capabilities\":{}"), ""},
        {LINUX("\"shm_size\":1"), ""},
        {LINUX(""), ""},
        {NETWORK("{\"name\":\"../net\"}"), "'container.network_infos.name'"},
        {NETWORK("{\"port_mappings\":[{\"host_port\":1,\"container_port\":2}]}"),
         "'port_mappings' require BRIDGE networking"},
        {NETWORK("{\"ip_addresses\":[{\"protocol\":\"IPv4\"},{\"ip_address\":\"10.0.0.9\"}]}"),
         "'container.network_infos.ip_addresses.ip_address'"},
        {NETWORK("{\"ip_addresses\":[{\"protocol\":\"IPv4\"}]}"), ""},
        {CONTAINER("\"rlimit_info\":{\"rlimits\":[{\"type\":\"RLMT_CORE\"}]}"), ""},
        {CONTAINER("\"volumes\":[{\"mode\":\"RW\",\"container_path\":\"/x\"}]"), "'container.volumes'"},
        {CONTAINER("\"hostname\":\"h h\""), "'container.hostname'"},
        {",\"command\":{\"value\":\"x\",\"environment\":{\"variables\":[{\"name\":\"V\",\"type\":\"SECRET\",\"secret\":"
         "{\"value\":{\"data\":\"eA==\"}}}]}}",
         "'command.environment.variables.secret.value'"},
        {",\"command\":{\"value\":\"x\",\"user\":\"u\",\"uris\":[{\"value\":\"/f\",\"cache\":true}]}", ""},
        {TASK_COMMAND ",\"labels\":{},\"discovery\":{\"visibility\":\"CLUSTER\"},\"data\":\"AAAA\"", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *said = task_said("t", CPU, cases[i].asked);
        if (!*cases[i].refused != !*said || !strstr(said, cases[i].refused))
            fail_msg("%s: wanted %s, got '%s'", cases[i].asked, cases[i].refused, said);
    }
}

static void a_refusal_is_5_seconds_unless_told_and_a_year_at_most(void **state) {
    (void)state;
    Mesos__V1__Filters f = MESOS__V1__FILTERS__INIT;
    assert_int_equal(validate_refuse_ms(NULL), 5000);
    assert_int_equal(validate_refuse_ms(&f), 5000);
    f.has_refuse_seconds = 1;
    const struct {
        double seconds;
        uint64_t ms;
    } cases[] = {{0, 0},
                 {0.25, 250},
                 {-1, 5000},
                 {NAN, 5000},
                 {-INFINITY, 5000},
                 {INFINITY, VALIDATE_REFUSE_MS_MAX},
                 {1e308, VALIDATE_REFUSE_MS_MAX},
                 {3600, 3600000},
                 {365.0 * 86400, VALIDATE_REFUSE_MS_MAX}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        f.refuse_seconds = cases[i].seconds;
        assert_int_equal(validate_refuse_ms(&f), cases[i].ms);
    }
}

static void an_agent_of_another_protocol_is_refused_with_both_numbers(void **state) {
    (void)state;
    struct err err;
    Conclave__Link__Hello hello = CONCLAVE__LINK__HELLO__INIT;
    assert_int_equal(hello_protocol_check(&hello, &err), ERR_INCOMPATIBLE);
    assert_said(err.text, "the agent uses protocol 1, but this master");
    assert_said(err.text, "protocol 2");
    hello.has_protocol = 1;
    hello.protocol = CONCLAVE__LINK__PROTOCOL__CURRENT;
    assert_int_equal(hello_protocol_check(&hello, &err), 0);
}

#define LABEL(key, value)   "{\"key\":\"" key "\",\"value\":\"" value "\"}"
#define LABELS_SAID(labels) task_said("t", CPU, TASK_COMMAND ",\"labels\":{\"labels\":[" labels "]}")

static void labels_with_our_prefix_must_be_known_and_right(void **state) {
    (void)state;
    assert_fine(LABELS_SAID(LABEL("conclave.working_dir", "/srv") "," LABEL("conclave.stop_signal", "QUIT")));
    assert_fine(LABELS_SAID(LABEL("conclave", "x")));
    assert_said(LABELS_SAID(LABEL("conclave.workdir", "/srv")), "'conclave.workdir' is not recognized");
    assert_said(LABELS_SAID(LABEL("conclave.working_dir", "srv")), "absolute path");
    assert_said(LABELS_SAID("{\"key\":\"conclave.working_dir\"}"), "absolute path");
    assert_said(LABELS_SAID(LABEL("conclave.stop_signal", "SIGNONE")), "must be a signal");
    assert_said(LABELS_SAID(LABEL("conclave.stop_signal", "INT") "," LABEL("conclave.stop_signal", "HUP")), "twice");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, arena_setup, arena_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_call_needs_its_type_its_body_and_a_framework),
        TEST(subscribe_names_one_framework_id),
        TEST(accept_needs_an_offer_kill_an_id_acknowledge_16_bytes),
        TEST(labels_with_our_prefix_must_be_known_and_right),
        TEST(a_framework_has_a_sound_timeout_and_bounded_texts),
        TEST(a_framework_and_an_agent_say_64_kib_of_themselves_at_most),
        TEST(an_agent_of_another_protocol_is_refused_with_both_numbers),
        TEST(roles_and_suppressed_roles_agree_with_multi_role),
        TEST(a_task_has_an_id_its_agent_and_one_workload),
        TEST(a_task_uses_something_that_can_be_counted),
        TEST(times_of_a_task_are_sound),
        TEST(what_cannot_be_done_is_refused_by_its_name),
        TEST(a_refusal_is_5_seconds_unless_told_and_a_year_at_most),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
