/* SPDX-License-Identifier: Apache-2.0
 * Tables on terminals of any width. The table goes to a file in the place of stdout. */
#include "cli/term/print.h" /* before cmocka, whose macro `fail` is a function's name there */

#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

/* Prints a table of two rows with COLUMNS set, and returns its lines. */
static const char *printed(const char *width) {
    static char text[4096];
    static const char *const columns[] = {"TASK", "STATE", "NAME", "SINCE", NULL};
    FILE *file = tmpfile();
    int saved = dup(STDOUT_FILENO);
    CHECK(file && saved >= 0 && fflush(stdout) == 0 && dup2(fileno(file), STDOUT_FILENO) >= 0);
    if (width)
        CHECK(setenv("COLUMNS", width, 1) == 0);
    else
        CHECK(unsetenv("COLUMNS") == 0);
    struct table *t = table_new(columns);
    table_row(t, (const char *const[]){"run-1", "RUNNING", "a long line of a sh\xc3\xa4ll", "12:00"});
    table_row(t, (const char *const[]){"r\x1b", NULL, "b", "13:00"});
    table_print_free(t);
    CHECK(fflush(stdout) == 0 && dup2(saved, STDOUT_FILENO) >= 0 && close(saved) == 0);
    rewind(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);
    return text;
}

static void the_least_important_columns_are_left_out(void **state) {
    (void)state;
    const char *const all = "TASK  STATE   NAME                   SINCE\n"
                            "run-1 RUNNING a long line of a sh\xc3\xa4ll 12:00\n"
                            "r?    -       b                      13:00\n";
    assert_string_equal(printed(NULL), all);
    assert_string_equal(printed("42"), all);
    assert_string_equal(printed("41"),
                        "TASK  STATE   NAME\nrun-1 RUNNING a long line of a sh\xc3\xa4ll\nr?    -       b\n");
    assert_string_equal(printed("30"), "TASK  STATE   NAME\nrun-1 RUNNING a long line of..\nr?    -       b\n");
    assert_string_equal(printed("20"), "TASK  STATE\nrun-1 RUNNING\nr?    -\n");
    assert_string_equal(printed("3"), "TASK\nrun-1\nr?\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_least_important_columns_are_left_out)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
