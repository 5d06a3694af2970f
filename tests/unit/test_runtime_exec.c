/* SPDX-License-Identifier: Apache-2.0
 * The OCI process that a shim writes for a nested command, from the template of the preparer. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "agent/shim/runtime_exec.h"

#define ARGS ",\"args\":[\"/bin/sh\",\"-c\"]"

static struct spec nested;
static char printed[1024];

static int setup(void **state) {
    (void)state;
    nested = (struct spec){
        .command = {.file = "/bin/sh", .args = {"sh", "-c"}, .arg_n = 2, .env = {"A=1", "B=2"}, .env_n = 2}};
    return 0;
}

static bool print(const char *template, size_t len) {
    FILE *in = fmemopen((char *)template, len, "r"), *out = fmemopen(printed, sizeof printed, "w");
    assert_true(in && out);
    bool whole = runtime_process_print(in, &nested, out);
    assert_int_equal(fclose(in), 0);
    assert_int_equal(fclose(out), 0);
    return whole;
}

static void expect(const char *template, const char *process) {
    assert_true(print(template, strlen(template)));
    assert_string_equal(printed, process);
}

static void the_template_of_a_released_preparer_gets_variables_and_arguments(void **state) {
    (void)state;
    expect("{\"cwd\":\"/\",\"rlimits\":[],\"env\":[\"PATH=/bin\"]}",
           "{\"cwd\":\"/\",\"rlimits\":[],\"env\":[\"PATH=/bin\",\"A=1\",\"B=2\"]" ARGS "}");
}

static void order_white_space_and_an_empty_list_do_not_matter(void **state) {
    (void)state;
    expect("{ \"env\": [ ], \"rlimits\": [] }\n", "{ \"env\": [ \"A=1\",\"B=2\"], \"rlimits\": [] " ARGS "}");
}

static void nothing_else_is_taken_for_the_variables(void **state) {
    (void)state;
    expect(
        "{\"cwd\":\"env\",\"envy\":[],\"en\":[],\"user\":{\"env\":[]},\"env\":[\"X=\\\"]}\\\\\"]}",
        "{\"cwd\":\"env\",\"envy\":[],\"en\":[],\"user\":{\"env\":[]},\"env\":[\"X=\\\"]}\\\\\",\"A=1\",\"B=2\"]" ARGS
        "}");
}

static void texts_are_escaped_and_a_terminal_has_its_size(void **state) {
    (void)state;
    nested = (struct spec){.command = {.file = "a\"\\\n"}, .terminal = true, .rows = 24, .columns = 80};
    expect("{\"env\":[]}", "{\"env\":[],\"args\":[\"a\\u0022\\u005c\\u000a\"],"
                           "\"terminal\":true,\"consoleSize\":{\"height\":24,\"width\":80}}");
}

static void a_template_that_is_cut_or_has_no_variables_is_refused(void **state) {
    static const char whole[] = "{\"user\":{\"uid\":0},\"env\":[\"X=]}\"]}";
    static const char *const wrong[] = {"{}", "}", "{\"env\":{}}", "[\"env\",[]]"};
    (void)state;
    for (size_t len = 1; len < strlen(whole); len++)
        assert_false(print(whole, len));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(print(wrong[i], strlen(wrong[i])));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_template_of_a_released_preparer_gets_variables_and_arguments, setup),
        cmocka_unit_test_setup(order_white_space_and_an_empty_list_do_not_matter, setup),
        cmocka_unit_test_setup(nothing_else_is_taken_for_the_variables, setup),
        cmocka_unit_test_setup(texts_are_escaped_and_a_terminal_has_its_size, setup),
        cmocka_unit_test_setup(a_template_that_is_cut_or_has_no_variables_is_refused, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
