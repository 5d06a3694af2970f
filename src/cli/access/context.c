/* SPDX-License-Identifier: Apache-2.0
 * conclave context ls, use and rm manage saved logins. They do not contact a cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cli/access/commands.h"
#include "cli/client/contexts.h"
#include "cli/client/options.h"
#include "cli/term/list.h"
#include "conclave/tools.pb-c.h"

struct row {
    Conclave__Tools__Context message;
    struct login login;
    struct err err;
};

void context_overrides_warn(const char *name) {
    static const char *const variables[] = {"CONCLAVE_CONTEXT", "CONCLAVE_MASTERS", "CONCLAVE_MASTER", "CONCLAVE_TOKEN",
                                            "CONCLAVE_SOCKET"};
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++) {
        const char *value = getenv(variables[i]);
        if (value && *value && strcmp(value, name) != 0)
            fprintf(stderr, "conclave: warning: %s is set and overrides context %s; unset it to use the context\n",
                    variables[i], name);
    }
}

static const char *current_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Tools__Context *context = row;
    return context->current ? cell_printf(ret, "*") : NULL;
}

static const char *masters_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__Tools__Context *context = row;
    return context->error ? cell_printf(ret, "error: %s", context->error) : context->masters;
}

static const struct column columns[] = {
    {"NAME", .field = "name"},
    {"CURRENT", .cell = current_cell},
    {"MASTERS", .cell = masters_cell},
    {0},
};

CLI_COMMAND("context", "ls", context_ls_main, .help = "list saved logins", .like = "contexts context-show");
int context_ls_main(int argc, char **argv) {
    struct options o = {.manages_contexts = true};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    const Conclave__Tools__Context *messages[CONTEXTS_MAX];
    struct context_list list;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    contexts_list(&list);
    const char *current = o.context ? o.context : list.current;
    struct row *rows = calloc(list.count + 1, sizeof *rows);
    CHECK(rows);
    for (size_t i = 0; i < list.count; i++) {
        struct row *row = &rows[i];
        conclave__tools__context__init(&row->message);
        row->message.name = list.names[i];
        row->message.current = !strcmp(list.names[i], current);
        if (context_load(list.names[i], &row->login, &row->err))
            row->message.error = row->err.text;
        else
            row->message.masters = row->login.masters;
        messages[i] = &row->message;
    }
    list_print(o.output, columns, messages, list.count, NULL);
    free(rows);
    if (*current) context_overrides_warn(current);
    return 0;
}

CLI_COMMAND("context", "use", context_use_main, "CONTEXT", .help = "select the cluster for later commands",
            .like = "use-context switch", .examples = "conclave context use staging\n");
int context_use_main(int argc, char **argv) {
    struct options o = {.manages_contexts = true};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (context_use(argv[rest], &err)) return fail(&err);
    if (o.output == OUTPUT_TABLE) printf("The current context is now %s.\n", argv[rest]);
    context_overrides_warn(argv[rest]);
    return 0;
}

CLI_COMMAND("context", "rm", context_rm_main, "CONTEXT [CONTEXT...]", .help = "remove a saved login",
            .about = "The API token remains valid. To revoke it, use conclave user token or conclave user rm.");
int context_rm_main(int argc, char **argv) {
    struct options o = {.manages_contexts = true};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    for (int i = rest; i < argc; i++) {
        if (context_remove(argv[i], &err))
            code = fail(&err);
        else if (o.output == OUTPUT_TABLE)
            printf("Removed context %s.\n", argv[i]);
    }
    return code;
}
