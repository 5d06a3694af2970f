/* SPDX-License-Identifier: Apache-2.0
 * The keys x-replicated and x-size, in stacks, plain files and bodies, and what a version without them keeps. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "services/compose/stack.h"
#include "services/spec/spec_replicas.h"

#define DB "services:\n db: {image: i, volumes: ['rows:/r']}\nvolumes:\n"

static struct stack stack;
static struct arena arena;
static struct err err;
static char text[2000];

static const char *variable(void *arg, const char *name) {
    (void)arg;
    return !strcmp(name, "SIZE") ? "3g" : NULL;
}

static int file(void *arg, const char *path, struct buf *ret, struct err *fault) {
    return strcmp(path, "/s/compose.yaml") ? err_set(fault, ERR_NOT_FOUND, "missing") : buf_append_str(ret, arg);
}

static const char *entries_of(const Conclave__Services__Spec *spec) {
    char *end = text;
    *end = '\0';
    for (size_t i = 0; i < spec->n_replicated; i++)
        end = stpcpy(stpcpy(end, i ? " " : ""), spec->replicated[i]);
    return text;
}

static int yaml_read(enum stack_mode mode, const char *yaml) {
    const struct stack_request request = {mode, .directory = "/s", .files = {(const char *[]){"/s/compose.yaml"}, 1}};
    stack_done(&stack);
    return stack_read(&request, &(struct stack_host){(void *)(uintptr_t)yaml, variable, file, NULL, NULL}, &stack);
}

static const char *entries_in(enum stack_mode mode, const char *yaml, size_t service) {
    if (yaml_read(mode, yaml)) fail_msg("%s", stack.mistakes.first ? stack.mistakes.first->text : stack.err.text);
    return entries_of(stack.file.services[service].spec);
}

static void assert_mistake(enum stack_mode mode, const char *yaml, const char *part) {
    assert_int_equal(yaml_read(mode, yaml), ERR_PARSE);
    assert_int_equal(stack.mistakes.count, 1);
    if (!strstr(stack.mistakes.first->text, part)) fail_msg("'%s' is not in: %s", part, stack.mistakes.first->text);
}

static Conclave__Services__Spec *body_read(const char *body) {
    struct compose_service service;
    return compose_body_read(body, strlen(body), &arena, &service, &err) ? NULL : service.spec;
}

static void each_service_that_mounts_the_volume_gets_its_entry(void **state) {
    (void)state;
    const char *yaml = "services:\n db: {image: i, volumes: ['rows:/r', 'rows:/again', 'logs:/l']}\n"
                       " dump: {image: i, volumes: ['rows:/r:ro']}\n web: {image: i, volumes: ['rows2:/r']}\n"
                       "volumes: {rows: {x-replicated: true, x-size: 20G}, logs: {x-replicated: false}, rows2: }";
    assert_string_equal(entries_in(STACK_MODE_STACK, yaml, 0), "s_rows:20G s_logs:false");
    assert_string_equal(entries_in(STACK_MODE_STACK, yaml, 1), "s_rows:20G");
    assert_string_equal(entries_in(STACK_MODE_STACK, yaml, 2), "");
    assert_string_equal(entries_in(STACK_MODE_PLAIN, yaml, 0), "rows:20G logs:false");
    assert_string_equal(entries_in(STACK_MODE_PLAIN, yaml, 1), "rows:20G");
    assert_string_equal(entries_in(STACK_MODE_PLAIN, yaml, 2), "");
    assert_string_equal(
        entries_in(STACK_MODE_STACK,
                   "services:\n db: {image: i, volumes: ['rows:/r']}\n b: {image: i, volumes_from: [db]}"
                   "\nvolumes: {rows: {name: own, x-replicated: yes, x-size: 1t}}",
                   1),
        "own:1T");
}

static void sizes_are_dockers_and_are_rounded_up(void **state) {
    (void)state;
    for (enum stack_mode mode = STACK_MODE_STACK; mode <= STACK_MODE_PLAIN; mode++) {
        assert_string_equal(strchr(entries_in(mode, DB " rows: {x-replicated: true, x-size: 1.5gb}", 0), ':'),
                            ":1536M");
        assert_string_equal(strchr(entries_in(mode, DB " rows: {x-replicated: true, x-size: 67108865}", 0), ':'),
                            ":65M");
        assert_string_equal(strchr(entries_in(mode, DB " rows: {x-replicated: true, x-size: $SIZE}", 0), ':'), ":3G");
    }
    assert_int_equal(yaml_read(STACK_MODE_PLAIN_TRIAL, DB " rows: {x-replicated: true, x-size: $UNSET}"), 0);
}

static void mistakes_name_the_key_and_the_way_out(void **state) {
    (void)state;
    for (enum stack_mode mode = STACK_MODE_STACK; mode <= STACK_MODE_PLAIN; mode++) {
        assert_mistake(mode, DB " rows: {x-replicated: true}",
                       "volumes.rows.x-replicated: a replicated volume requires");
        assert_mistake(mode, DB " rows: {x-replicated: 2, x-size: 1G}", "must be true or false");
        assert_mistake(mode, DB " rows: {x-replicated: true, x-size: 63M}", "between 64M and 16T");
        assert_mistake(mode, DB " rows: {x-replicated: true, x-size: 17T}", "between 64M and 16T");
        assert_mistake(mode, DB " rows: {x-replicated: true, x-size: [1G]}", "invalid size");
        assert_mistake(mode, DB " rows: {x-replicated: true, x-size: 1G, x-keep: false}", "a cache volume");
    }
    assert_mistake(STACK_MODE_STACK, DB " rows: {x-replicated: true, x-size: 1G, driver_opts: {o: bind, device: /d}}",
                   "driver_opts");
    assert_mistake(STACK_MODE_STACK,
                   DB " rows: {x-replicated: true, x-size: 1G, driver_opts: {type: nfs, device: ':/'}}", "driver_opts");
    assert_mistake(STACK_MODE_STACK,
                   "services: {db: {image: i, volumes: ['rows:/r'], deploy: {mode: global}}}\n"
                   "volumes: {rows: {x-replicated: true, x-size: 1G}}",
                   "copies of a global service");
}

static void a_size_alone_is_an_extension_as_in_every_release(void **state) {
    (void)state;
    assert_int_not_equal(yaml_read(STACK_MODE_PLAIN_TRIAL, DB " rows: {x-size: large}"), 0);
    assert_string_equal(entries_in(STACK_MODE_STACK, DB " rows: {x-size: large}", 0), "");
    assert_non_null(stack.notes.first);
    assert_string_equal(stack.notes.first->text, "volumes.rows.x-size: this has no effect without x-replicated: true");
}

static void newer_size_spellings_do_not_turn_a_stack_into_a_plain_file(void **state) {
    (void)state;
    static const char *const files[] = {
        "services: {db: {image: i, volumes: ['rows:/r'], x-replicated: 'rows:20g'}}\nvolumes: {rows: }",
        "services: {db: {image: i, tmpfs: '/t:size=1.5g'}}",
        "services: {db: {image: i, deploy: {resources: {limits: {memory: 65536KiB}}}}}"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        assert_int_equal(yaml_read(STACK_MODE_STACK, files[i]), 0);
        assert_int_equal(yaml_read(STACK_MODE_PLAIN, files[i]), 0);
        assert_int_not_equal(yaml_read(STACK_MODE_PLAIN_TRIAL, files[i]), 0);
    }
}

static void a_key_in_the_wrong_place_is_told_where_it_belongs(void **state) {
    (void)state;
    static const char *const cases[][2] = {
        {"services: {db: {image: i, x-replicated: true}}", "top-level volume definition"},
        {"services: {db: {image: i, volumes: [{type: volume, source: r, target: /r, x-size: 1G}]}}\nvolumes: {r: }",
         "top-level volume definition"},
        {"services: {db: {image: i, deploy: {x-exclusive: true}}}", "the service itself"},
        {DB " rows: {x-exclusive: true}", "the service itself"},
        {DB " rows: {x-replication: true}", "did you mean x-replicated?"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(yaml_read(STACK_MODE_STACK, cases[i][0]), 0);
        if (!stack.notes.first || !strstr(stack.notes.first->text, cases[i][1]))
            fail_msg("no note for %s", cases[i][0]);
    }
}

static void a_body_gives_the_mounts_their_sizes(void **state) {
    (void)state;
    static const char *const refused[][2] = {{"a", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:true", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:1X", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:63M", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:17T", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:G", "must be VOLUME:false or VOLUME:SIZE"},
                                             {"a:1G a:2G", "listed twice"},
                                             {"z:1G", "not a volume that"},
                                             {"/h:1G", "is a host path"},
                                             {"c:1G", "a cache volume"}};
    struct policy policy;
#define BODY "{image: i, volumes: ['a:/a', 'b:/b', 'c:/c', 'd:/d', '/h:/h'], x-caches: c, x-replicated: '%s'}"
    (void)snprintf(text, sizeof text, BODY, "b:false a:16T");
    assert_int_equal(spec_read(body_read(text), &policy, NULL), 0);
    assert_true(policy_mount(&policy, "a")->replicated_bytes == UINT64_C(16) << 40);
    assert_true(policy_mount(&policy, "b")->unreplicated && !policy_mount(&policy, "b")->replicated_bytes);
    assert_false(policy_mount(&policy, "a")->unreplicated || policy_mount(&policy, "d")->unreplicated);
    policy_done(&policy);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        (void)snprintf(text, sizeof text, BODY, refused[i][0]);
        assert_null(body_read(text));
        if (!strstr(err.text, refused[i][1])) fail_msg("%s: %s", refused[i][0], err.text);
    }
}

/* Masters of all releases must agree on which stored specifications are valid. */
static void a_size_is_stored_in_the_released_syntax(void **state) {
    (void)state;
    struct policy policy;
    Conclave__Services__Spec *spec = body_read("{image: i, volumes: ['a:/a'], x-replicated: 'a:20g'}");
    assert_string_equal(entries_of(spec), "a:20G");
    spec->replicated[0] = (char *)"a:20g";
    assert_int_equal(spec_read(spec, &policy, NULL), ERR_INVALID);
}

static const char *settled(const char *body) {
    Conclave__Services__Spec *spec = body_read(body);
    assert_true(spec_replicas_settle(
        spec, body_read("{image: i, volumes: ['a:/a', 'b:/b'], x-replicated: 'a:1G b:2G'}"), &arena));
    return entries_of(spec);
}

static void only_false_ends_replication(void **state) {
    (void)state;
    assert_string_equal(settled("{image: i, volumes: ['a:/a', 'b:/b']}"), "a:1G b:2G");
    assert_string_equal(settled("{image: i, volumes: ['a:/a', 'b:/b'], x-replicated: 'b:2G a:1G'}"), "a:1G b:2G");
    assert_string_equal(settled("{image: i, volumes: ['a:/a', 'b:/b'], x-replicated: 'b:false'}"), "a:1G b:false");
    assert_string_equal(settled("{image: i, volumes: ['b:/b', 'b:/again', 'c:/c']}"), "b:2G");
    assert_string_equal(settled("{image: i, volumes: ['a:/a', 'b:/b'], x-caches: a}"), "b:2G");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_service_that_mounts_the_volume_gets_its_entry),
        cmocka_unit_test(sizes_are_dockers_and_are_rounded_up),
        cmocka_unit_test(mistakes_name_the_key_and_the_way_out),
        cmocka_unit_test(a_size_alone_is_an_extension_as_in_every_release),
        cmocka_unit_test(newer_size_spellings_do_not_turn_a_stack_into_a_plain_file),
        cmocka_unit_test(a_key_in_the_wrong_place_is_told_where_it_belongs),
        cmocka_unit_test(a_body_gives_the_mounts_their_sizes),
        cmocka_unit_test(a_size_is_stored_in_the_released_syntax),
        cmocka_unit_test(only_false_ends_replication),
    };
    arena_init(&arena, SIZE_MAX / 2);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    stack_done(&stack);
    return failed;
}
