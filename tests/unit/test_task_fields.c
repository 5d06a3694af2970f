/* SPDX-License-Identifier: Apache-2.0
 * Every field that a TaskInfo can have is decided once, in the table and in docs/reference/TASKINFO.md; and what is
 * warned of. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/json.h"
#include "wire/message_field.h"
#include "wire/task_fields.h"

/* Messages that are taken, or judged, as a whole. One that comes new into the schema must be decided field by field. */
static const char *const wholes[] = {"TaskID",        "AgentID",      "Resource",       "Labels",
                                     "DiscoveryInfo", "DurationInfo", "RLimitInfo",     "DockerInfo",
                                     "SandboxPath",   "PortMapping",  "CapabilityInfo", "LimitsEntry",
                                     "Http",          "Tcp",          "ExecutorInfo",   "TTYInfo"};

static bool is_whole(const ProtobufCMessageDescriptor *type) {
    for (size_t i = 0; i < sizeof wholes / sizeof wholes[0]; i++)
        if (!strcmp(type->short_name, wholes[i])) return true;
    return false;
}

static const struct task_field *row_of(const struct task_field_type *type, const char *name) {
    const struct task_field *found = NULL;
    for (size_t i = 0; i < type->count; i++) {
        if (strcmp(type->fields[i].name, name) != 0) continue;
        if (found) fail_msg("%s.%s is decided twice", type->type->short_name, name);
        found = &type->fields[i];
    }
    return found;
}

static void type_decided(const struct task_field_type *rules) {
    const ProtobufCMessageDescriptor *type = rules->type;
    assert_int_equal(rules->count, type->n_fields); /* with the rest: no row without a field */
    for (unsigned k = 0; k < type->n_fields; k++) {
        const ProtobufCFieldDescriptor *f = &type->fields[k];
        const struct task_field *row = row_of(rules, f->name);
        if (!row) fail_msg("%s.%s is new: decide in task_fields.c what becomes of it", type->short_name, f->name);
        assert_true((row->rule == TASK_FIELD_REFUSED) == (row->instead != NULL));
        if (row->inside) {
            assert_ptr_equal(row->inside->type, f->descriptor);
            type_decided(row->inside);
        }
        if (f->type == PROTOBUF_C_TYPE_MESSAGE && row->rule != TASK_FIELD_REFUSED && !task_field_inside(row, f) &&
            !is_whole(f->descriptor))
            fail_msg("%s.%s is honoured, and nobody decides its fields", type->short_name, f->name);
    }
}

static void every_field_is_decided_once(void **state) {
    (void)state;
    size_t n;
    const struct task_field_type *types = task_field_types(&n);
    assert_ptr_equal(types[0].type, &mesos__v1__task_info__descriptor);
    for (size_t i = 0; i < n; i++)
        type_decided(&types[i]);
}

/* The list of docs/reference/TASKINFO.md has the path of each field in backquotes, behind its rule. */
static void path_documented(const char *text, const char *path, enum task_field_rule rule) {
    static const char *const names[] = {"- **honoured**", "- **refused**", "- **run with a warning**"};
    char quoted[200];
    (void)snprintf(quoted, sizeof quoted, "`%s`", path);
    const char *item = strstr(text, names[rule]);
    const char *end = item ? strstr(item, "\n\n") : NULL;
    const char *next = item ? strstr(item + 1, "\n- **") : NULL;
    const char *at = item ? strstr(item, quoted) : NULL;
    if (next && next < end) end = next;
    if (!at || at > end) fail_msg("docs/reference/TASKINFO.md does not have %s in %s", quoted, names[rule]);
}

static void type_documented(const char *text, const struct task_field_type *type, const char *before, bool warned) {
    for (size_t i = 0; i < type->count; i++) {
        const struct task_field *row = &type->fields[i];
        const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(type->type, row->name);
        const struct task_field_type *inner = f ? task_field_inside(row, f) : NULL;
        char path[160];
        (void)snprintf(path, sizeof path, "%s%s%s", before, *before ? "." : "", row->name);
        bool told = (row->rule == TASK_FIELD_HONOURED && inner) || /* by its fields */
                    (row->rule != TASK_FIELD_REFUSED && warned);   /* with what it stands in */
        if (!told) path_documented(text, path, row->rule);
        if (inner && row->rule != TASK_FIELD_REFUSED)
            type_documented(text, inner, path, warned || row->rule == TASK_FIELD_WARNED);
    }
}

static void the_documentation_has_the_same_table(void **state) {
    (void)state;
    static char text[256 << 10];
    FILE *file = fopen(CONCLAVE_TASKINFO_MD, "r");
    assert_non_null(file);
    size_t len = fread(text, 1, sizeof text - 1, file);
    (void)fclose(file);
    assert_in_range(len, 1000, sizeof text - 2);
    size_t n;
    type_documented(text, task_field_types(&n), "", false);
}

static void what_a_task_runs_without_is_named(void **state) {
    (void)state;
    static const struct {
        const char *asked, *said;
    } cases[] = {
        {"", ""},
        {",\"data\":\"\",\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/f\",\"cache\":false}]}", ""},
        {",\"command\":{\"value\":\"x\",\"user\":\"u\",\"uris\":[{\"value\":\"/f\"}]},\"health_check\":{\"type\":"
         "\"COMMAND\",\"command\":{\"value\":\"x\",\"user\":\"u\",\"uris\":[{\"value\":\"/f\"}]}}",
         "The task runs without health_check.command.uris, health_check.command.user"},
        {",\"container\":{\"type\":\"MESOS\",\"linux_info\":{},\"network_infos\":[]}", ""},
        {",\"container\":{\"type\":\"MESOS\",\"network_infos\":[{},{\"labels\":{}}],\"rlimit_info\":{}}",
         "The task runs without container.network_infos.labels"},
        {",\"data\":\"AAAA\",\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/f\",\"cache\":true},{\"value\":\"/"
         "g\",\"cache\":true}]}",
         "The task runs without data"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[1024], said[512];
        struct arena arena;
        struct err err = {0};
        ProtobufCMessage *m = NULL;
        arena_init(&arena, 1 << 20);
        (void)snprintf(text, sizeof text,
                       "{\"name\":\"n\",\"task_id\":{\"value\":\"t\"},\"agent_id\":{\"value\":\"a\"}%s}",
                       cases[i].asked);
        if (json_parse(&mesos__v1__task_info__descriptor, (const uint8_t *)text, strlen(text), &arena, &m, &err))
            fail_msg("%s: %s", text, err.text);
        assert_int_equal(task_fields_check((const Mesos__V1__TaskInfo *)m, &err), 0);
        task_fields_warn((const Mesos__V1__TaskInfo *)m, said, sizeof said);
        assert_string_equal(said, cases[i].said);
        char small[40];
        task_fields_warn((const Mesos__V1__TaskInfo *)m, small, sizeof small);
        assert_true(strlen(small) < sizeof small);
        arena_done(&arena);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_field_is_decided_once),
        cmocka_unit_test(the_documentation_has_the_same_table),
        cmocka_unit_test(what_a_task_runs_without_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
