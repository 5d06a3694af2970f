/* SPDX-License-Identifier: Apache-2.0
 * Matching requests to operations, and reading and writing their arguments. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "net/api/arguments.h"
#include "scheduler/reader/question.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/services/stacks.h"
#include "wire/pushed_image.h"

static struct err err;

/* Returns NULL for an invalid query. The result is valid until the next call. */
static const struct api_args *parse(const char *method, const char *path, const char *query) {
    static struct api_args *args;
    char whole[200];
    (void)snprintf(whole, sizeof whole, API_PREFIX "%s", path);
    const struct api_operation *operation = api_match(method, whole);
    assert_non_null(operation);
    free(args);
    args = malloc(api_args_size(whole, query));
    assert_non_null(args);
    return api_args_parse(operation, whole, query, args, &err) ? NULL : args;
}

static void test_requests_find_their_operation(void **state) {
    static const struct {
        const char *method, *path;
        enum api_id id;
    } cases[] = {
        {"HEAD", API_PREFIX "/tasks//", API_list_tasks},
        {"POST", API_PREFIX "/tasks", API_list_tasks},
        {"POST", API_PREFIX "/config", API_update_config},
        {"POST", API_PREFIX "/commands//task_kill", API_kill_task},
        {"DELETE", API_PREFIX "/volumes/archive", API_cancel_volume_import},
        {"DELETE", API_PREFIX "/volumes/7/", API_delete_volume},
        {"DELETE", API_PREFIX "/tasks", API_OPERATION_COUNT},
        {"GET", API_PREFIX "/tasks2", API_OPERATION_COUNT},
        /* A script whose variable is empty must not reach another operation or another service. */
        {"PUT", API_PREFIX "/services/", API_OPERATION_COUNT},
        {"DELETE", API_PREFIX "/services//web", API_OPERATION_COUNT},
        {"POST", API_PREFIX "/services//stop", API_OPERATION_COUNT},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct api_operation *found = api_match(cases[i].method, cases[i].path);
        if ((found ? found->id : API_OPERATION_COUNT) != cases[i].id) fail_msg("%s %s", cases[i].method, cases[i].path);
    }
}

static void test_arguments_and_defaults(void **state) {
    (void)state;
    assert_int_equal(parse("GET", "/tasks", "unknown=%zz")->limit, 1000);
    assert_int_equal(parse("GET", "/tasks", "limit=0&limit=5")->limit, 0);
    assert_int_equal(parse("GET", "/tasks", "order=newest")->task_order.index, 1);
    assert_string_equal(parse("GET", "/tasks", "search=a%26b+c")->search, "a&b c");
    assert_string_equal(parse("GET", "/secrets/key", "")->role, "*");
    assert_string_equal(parse("GET", "/secrets/key", "role=")->role, "");
    assert_string_equal(parse("GET", "/secrets/key", "name=other")->name, "key");
    assert_true(parse("POST", "/services/web/restart", "role=ignored")->pull);
    assert_false(parse("POST", "/services/web/restart", "pull=0")->pull);
    assert_true(parse("PUT", "/services/web", "if_revision=0")->has_if_revision);
    assert_int_equal(parse("GET", "/batches/7/tasks/3", "")->index, 3);
    assert_false(parse("DELETE", "/volumes/7x", "")->has_number);
    assert_non_null(parse("GET", "/files/read", "offset=-1"));
}

static void test_invalid_queries(void **state) {
    static const char *const cases[][4] = {
        {"GET", "/tasks", "limit=-1", "limit must be a number"},
        {"GET", "/tasks", "task=", "task: must be 1 to 255"},
        {"GET", "/tasks", "search=%00", "search: must be a valid"},
        {"GET", "/tasks", "order=new", "oldest|newest"},
        {"PUT", "/config", "force=1", "true or false"},
        {"DELETE", "/services/web", "dry_run=true", "dry_run must be a number"},
        {"DELETE", "/services/web", "dryrun=1", "Unknown query parameter"},
        {"DELETE", "/volumes/7", "force=1", "not supported"},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_null(parse(cases[i][0], cases[i][1], cases[i][2]));
        if (!strstr(err.text, cases[i][3])) fail_msg("%s: %s", cases[i][2], err.text);
    }
}

static void test_targets(void **state) {
    const struct api_args args = {.name = "a/b", .role = "x&y", .source = "", .has_if_revision = true, .dry_run = true};
    struct buf text;
    (void)state;
    buf_init(&text, 100);
    assert_string_equal(api_target(&api_operations[API_put_service], &args, &text),
                        API_PREFIX "/services/a%2Fb?role=x%26y&if_revision=0&dry_run=1");
    assert_null(api_target(&api_operations[API_put_service], &args, &text));
    buf_done(&text);
}

static void test_an_empty_text_does_not_become_the_default(void **state) {
    struct buf text;
    (void)state;
    buf_init(&text, 200);
    assert_string_equal(
        api_target(&api_operations[API_delete_secret], &(struct api_args){.name = "a", .role = ""}, &text),
        API_PREFIX "/secrets/a?role=");
    assert_string_equal(api_target(&api_operations[API_list_tasks], &(struct api_args){.task = ""}, &text),
                        API_PREFIX "/tasks?task=");
    buf_done(&text);
}

static size_t max_of(enum api_id id, const char *name) {
    for (size_t i = 0; i < api_operations[id].query_count; i++) {
        const struct api_use *use = &api_operations[id].query[i];
        if (!strcmp(use->parameter->name, name)) return use->max ? use->max : use->parameter->max;
    }
    return 0;
}

/* The table is in a lower layer than these constants, so it cannot name them. */
static void test_limits_match_those_of_the_state(void **state) {
    (void)state;
    assert_int_equal(max_of(API_list_tasks, "task"), STATE_ID_MAX);
    assert_int_equal(max_of(API_list_volumes, "name"), HOST_PATH_BYTES - 1);
    assert_int_equal(max_of(API_list_volumes, "service"), SERVICE_NAME_MAX);
    assert_int_equal(max_of(API_get_survival, "zone"), STATE_DOMAIN_BYTES - 1);
    assert_int_equal(max_of(API_put_service, "source"), SERVICE_SOURCE_MAX);
    assert_int_equal(max_of(API_put_service, "shown_notes"), SHOWN_NOTES_MAX);
    assert_int_equal(max_of(API_put_service, "message"), REVISION_TEXT_MAX);
    assert_int_equal(max_of(API_put_service, "digest"), IMAGE_DIGEST_TEXT - 1);
    assert_int_equal(max_of(API_list_images, "name"), PUSHED_NAME_MAX);
    assert_int_equal(max_of(API_delete_image, "name"), PUSHED_REFERENCE_BYTES - 1);
    assert_int_equal(api_operations[API_add_batch_lines].request_max, BATCH_INPUT_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests_find_their_operation),
        cmocka_unit_test(test_arguments_and_defaults),
        cmocka_unit_test(test_invalid_queries),
        cmocka_unit_test(test_targets),
        cmocka_unit_test(test_an_empty_text_does_not_become_the_default),
        cmocka_unit_test(test_limits_match_those_of_the_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
