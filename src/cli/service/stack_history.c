/* SPDX-License-Identifier: Apache-2.0
 * conclave stack history lists the revisions of a stack. */
#include <inttypes.h>

#include "cli/service/show.h"
#include "cli/service/stack_client.h"
#include "cli/term/list.h"

static const char *description_cell(const void *row, char ret[CELL_BYTES]) {
    const RevisionRow *r = row;
    if (r->restored) return cell_printf(ret, "%srollback to %" PRIu64, r->ticket ? "automatic " : "", r->restored);
    return strcmp(r->action, "snapshot") ? r->message : "state before the next change";
}

static const char *commit_cell(const void *row, char ret[CELL_BYTES]) {
    const char *commit = ((const RevisionRow *)row)->commit;
    return commit ? cell_printf(ret, "%.12s%s", commit, strchrnul(commit, '-')) : NULL;
}

static const char *versions_cell(const void *row, char ret[CELL_BYTES]) {
    const RevisionRow *r = row;
    size_t len = 0;
    for (size_t i = 0; i < r->n_services && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s:%" PRIu64, i ? "," : "", r->services[i]->name,
                                r->services[i]->version);
    return len ? ret : NULL;
}

static const struct column columns[] = {
    {"REVISION", .field = "revision"},
    {"STATUS", .field = "status"},
    {"CREATED", .field = "created_wall_ms", .format = service_time_text},
    {"USER", .field = "user"},
    {"COMMIT", .cell = commit_cell},
    {"DESCRIPTION", .cell = description_cell},
    {"VERSIONS", .cell = versions_cell},
    {0},
};

/* Explains the latest revision, and the failure that an automatic rollback has undone. */
static void details_print(const struct service_client *c, const StackHistory *history) {
    const RevisionRow *latest = history->revisions[0];
    const RevisionRow *undone = latest->restored ? history_revision(history, latest->revision - 1) : NULL;
    char removed[32], expires[32];
    if ((undone && undone->failure) || latest->failure || latest->n_notes || history->removed_wall_ms)
        (void)putchar('\n');
    if (undone && undone->failure) service_say(c, "revision %" PRIu64 ": %s", undone->revision, undone->failure);
    if (latest->failure) service_say(c, "revision %" PRIu64 ": %s", latest->revision, latest->failure);
    for (size_t i = 0; i < latest->n_notes; i++)
        service_say(c, "revision %" PRIu64 ": %s", latest->revision, latest->notes[i]);
    if (history->removed_wall_ms)
        service_say(c, "the stack was removed at %s; conclave stack rollback can restore it until %s",
                    service_time_text(history->removed_wall_ms, removed),
                    service_time_text(history->expires_wall_ms, expires));
}

CLI_COMMAND("stack", "history", stack_history_main, "[STACK]", .help = "list a stack's last 10 revisions",
            .about = "STACK defaults to the stack defined in compose.yaml. Each conclave up that changes the stack "
                     "records a revision.");
int stack_history_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    static struct project p = {.client = &c};
    const struct flag table[] = {OPTION_FLAGS(c.o), PROJECT_FLAGS(p), STACK_ROLE_FLAG(c), {0}};
    StackHistory *history = NULL;
    struct stack_ref stack;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = stack_ref_find(&p, rest < argc ? argv[rest] : NULL, &stack);
    if (rc == 0) rc = stack_history_get(&stack, &c.arena, &history);
    if (rc == 0) list_print(c.o.output, columns, history->revisions, history->n_revisions, &history->base);
    if (rc == 0 && c.o.output == OUTPUT_TABLE) details_print(&c, history);
    project_done(&p);
    return service_client_end(&c, rc);
}
