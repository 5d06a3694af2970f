/* SPDX-License-Identifier: Apache-2.0
 * Lists in each format, and tables on terminals of any width. The list goes to a file in the place of stdout. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/term/list.h"
#include "conclave/admin.pb-c.h"
#include "conclave/catalog.pb-c.h"

struct listing { /* the arguments of list_print */
    enum output output;
    const struct column *columns;
    const void *rows;
    size_t count;
    const ProtobufCMessage *whole;
};

/* Prints the list with COLUMNS set to `width`, and returns its lines. */
static const char *listed(const struct listing *list, const char *width) {
    static char text[4096];
    FILE *file = tmpfile();
    int saved = dup(STDOUT_FILENO);
    CHECK(file && saved >= 0 && fflush(stdout) == 0 && dup2(fileno(file), STDOUT_FILENO) >= 0);
    if (width)
        CHECK(setenv("COLUMNS", width, 1) == 0);
    else
        CHECK(unsetenv("COLUMNS") == 0);
    list_print(list->output, list->columns, list->rows, list->count, list->whole);
    CHECK(fflush(stdout) == 0 && dup2(saved, STDOUT_FILENO) >= 0 && close(saved) == 0);
    rewind(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    (void)fclose(file);
    return text;
}

static const char *printed(const char *width) {
    static const struct column columns[] = {
        {.title = "TASK"}, {.title = "STATE"}, {.title = "NAME"}, {.title = "SINCE"}, {0}};
    const char *first[] = {"run-1", "RUNNING", "a long line of a sh\xc3\xa4ll", "12:00"};
    const char *second[] = {"r\x1b", NULL, "b", "13:00"};
    const char **rows[] = {first, second};
    return listed(&(struct listing){.columns = columns, .rows = rows, .count = 2}, width);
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

static const char *twice_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Admin__Member *m = row;
    return m->role ? cell_printf(ret, "%s %s", m->role, m->role) : NULL;
}

static void a_column_shows_a_field_or_what_its_function_returns(void **state) {
    (void)state;
    static const struct column columns[] = {
        {"ID", .field = "id"},
        {"ROLE", .field = "role"},
        {"LAG", .field = "lag_entries"},
        {"LEVEL", .field = "program_level"},
        {"TIME", .field = "snapshot_index", .format = wall_text},
        {"TWICE", .cell = twice_cell},
        {0},
    };
    Conclave__Admin__Member full = CONCLAVE__ADMIN__MEMBER__INIT, empty = CONCLAVE__ADMIN__MEMBER__INIT;
    const Conclave__Admin__Member *rows[] = {&full, &empty};
    full.id = UINT64_MAX;
    full.role = (char *)"v\x1b";
    full.has_lag_entries = full.has_program_level = full.has_snapshot_index = 1;
    full.lag_entries = -3;
    full.snapshot_index = 1500;
    assert_string_equal(listed(&(struct listing){.columns = columns, .rows = rows, .count = 2}, NULL),
                        "ID                   ROLE LAG LEVEL TIME                     TWICE\n"
                        "18446744073709551615 v?   -3  0     1970-01-01T00:00:01.500Z v? v?\n"
                        "0                    -    -   -     -                        -\n");
    assert_string_equal(listed(&(struct listing){.columns = columns}, NULL), "ID ROLE LAG LEVEL TIME TWICE\n");
}

static void a_column_reaches_into_a_field_that_is_a_message(void **state) {
    (void)state;
    static const struct column columns[] = {{"LAST", .field = "last_run.result"}, {0}};
    Conclave__Catalog__Service ran = CONCLAVE__CATALOG__SERVICE__INIT, never = CONCLAVE__CATALOG__SERVICE__INIT;
    Conclave__Catalog__Run run = CONCLAVE__CATALOG__RUN__INIT;
    const Conclave__Catalog__Service *rows[] = {&ran, &never};
    run.result = (char *)"failed";
    ran.last_run = &run;
    assert_string_equal(listed(&(struct listing){.columns = columns, .rows = rows, .count = 2}, NULL),
                        "LAST\nfailed\n-\n");
}

#define ROW(id) "{\"id\":\"" id "\",\"name\":\"n\",\"status\":\"s\""

static void json_has_the_rows_or_the_message_that_holds_them(void **state) {
    (void)state;
    Conclave__Admin__Framework a = CONCLAVE__ADMIN__FRAMEWORK__INIT;
    a.id = (char *)"a";
    a.name = (char *)"n";
    a.status = (char *)"s";
    Conclave__Admin__Framework b = a, *rows[] = {&a, &b};
    b.id = (char *)"b";
    struct listing array = {.rows = rows, .count = 2, .output = OUTPUT_JSON}, lines = array;
    lines.output = OUTPUT_JSONL;
    assert_string_equal(listed(&array, "3"), "[" ROW("a") "}," ROW("b") "}]\n");
    assert_string_equal(listed(&lines, "3"), ROW("a") "}\n" ROW("b") "}\n");
    assert_string_equal(listed(&(struct listing){.output = OUTPUT_JSON}, NULL), "[]\n");
    assert_string_equal(listed(&(struct listing){.output = OUTPUT_JSONL}, NULL), "");

    Conclave__Admin__Frameworks all = CONCLAVE__ADMIN__FRAMEWORKS__INIT;
    all.frameworks = rows;
    all.n_frameworks = 2;
    array.whole = lines.whole = &all.base;
    assert_string_equal(listed(&array, NULL),
                        "{\"frameworks\":[" ROW("a") ",\"roles\":[]}," ROW("b") ",\"roles\":[]}]}\n");
    assert_string_equal(listed(&lines, NULL), ROW("a") ",\"roles\":[]}\n" ROW("b") ",\"roles\":[]}\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_important_columns_are_left_out),
        cmocka_unit_test(a_column_shows_a_field_or_what_its_function_returns),
        cmocka_unit_test(a_column_reaches_into_a_field_that_is_a_message),
        cmocka_unit_test(json_has_the_rows_or_the_message_that_holds_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
