/* SPDX-License-Identifier: Apache-2.0
 * conclave framework ls shows who has tasks here, and who has gone. */
#include <stdio.h>

#include "cli/client/client.h"
#include "cli/cluster/commands.h"
#include "cli/term/print.h"
#include "conclave/admin.pb-c.h"

static void frameworks_print(const struct options *o, const Conclave__Admin__Frameworks *frameworks) {
    static const char *const columns[] = {"FRAMEWORK", "NAME", "STATUS", "TASKS", "SINCE", "USED", NULL};
    struct table *t = o->output == OUTPUT_TABLE ? table_new(columns) : NULL;
    struct rows rows;
    if (!t) rows_begin(&rows, o->output);
    for (size_t i = 0; i < frameworks->n_frameworks; i++) {
        const Conclave__Admin__Framework *f = frameworks->frameworks[i];
        char tasks[16], since[32];
        (void)snprintf(tasks, sizeof tasks, "%u", f->tasks);
        if (!t)
            rows_message(&rows, &f->base);
        else
            table_row(t, (const char *const[]){f->id, f->name, f->status, tasks, wall_text(f->changed_wall_ms, since),
                                               f->used});
    }
    if (t)
        table_print_free(t);
    else
        rows_end(&rows);
}

int framework_ls_main(int argc, char **argv) {
    struct options o = {0};
    bool all = false;
    const struct flag table[] = {
        OPTION_FLAGS(o), {"all,a", FLAG_BOOL, &all, 0, 0, false, "", "show also those that are removed"}, {0}};
    struct err err = {0};
    struct arena arena;
    ProtobufCMessage *message = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = client_ask_leader(&o, all ? "/conclave/v1/frameworks" : "/conclave/v1/frameworks?live=1",
                               &conclave__admin__frameworks__descriptor, &arena, &message, &err);
    if (rc == 0) frameworks_print(&o, (const Conclave__Admin__Frameworks *)message);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
