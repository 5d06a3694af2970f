/* SPDX-License-Identifier: Apache-2.0
 * conclave framework ls shows who has tasks here, and who has gone. */
#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/print.h"

static const struct column columns[] = {
    {"FRAMEWORK", .field = "id"},
    {"NAME", .field = "name"},
    {"STATUS", .field = "status"},
    {"TASKS", .field = "tasks"},
    {"SINCE", .field = "changed_wall_ms", .format = wall_text},
    {"USED", .field = "used"},
    {0},
};

CLI_COMMAND("framework", "ls", framework_ls_main, .help = "list frameworks and their task counts",
            .like = "frameworks schedulers");
int framework_ls_main(int argc, char **argv) {
    struct options o = {0};
    bool all = false;
    const struct flag table[] = {
        OPTION_FLAGS(o), {"all,a", FLAG_BOOL, &all, 0, 0, false, "", "include removed frameworks"}, {0}};
    struct err err = {0};
    struct arena arena;
    const Conclave__Admin__Frameworks *list = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_read_leader(&o, API(list_frameworks, &list, .live = !all), &arena, &err);
    if (rc == 0) list_print(o.output, columns, list->frameworks, list->n_frameworks, NULL);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
