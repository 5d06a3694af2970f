/* SPDX-License-Identifier: Apache-2.0
 * conclave batch ls and batch tasks. */
#include <inttypes.h>

#include "cli/batch/client.h"
#include "cli/batch/commands.h"
#include "cli/term/list.h"
#include "scheduler/state/batches/batches.h"

static const char *name_cell(const void *row, char ret[CELL_BYTES]) {
    const Batch *batch = row;
    return *batch->name ? cell_printf(ret, "%s", batch->name) : NULL;
}

static const char *done_cell(const void *row, char ret[CELL_BYTES]) {
    const Batch *batch = row;
    return cell_printf(ret, "%" PRIu32 "/%" PRIu32, batch->succeeded, batch->count);
}

/* Returns what the masters call the batches that may be in this state, or NULL. */
static const char *group_of(const char *state) {
    static const char *const groups[][2] = {{"all", "all"},           {"active", "active"},  {"receiving", "active"},
                                            {"waiting", "active"},    {"running", "active"}, {"held", "active"},
                                            {"cancelling", "active"}, {"ended", "ended"},    {"succeeded", "ended"},
                                            {"failed", "ended"},      {"cancelled", "ended"}};
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        if (!strcmp(groups[i][0], state)) return groups[i][1];
    return NULL;
}

static void page_keep(Conclave__BatchApi__Batches *list, const char *state, uint64_t offset, uint64_t limit) {
    size_t kept = 0;
    for (size_t i = 0, met = 0; i < list->n_batches; i++) {
        if (strcmp(list->batches[i]->state, state) != 0 || met++ < offset) continue;
        if (kept < limit)
            list->batches[kept++] = list->batches[i];
        else
            list->left_out++;
    }
    list->n_batches = kept;
}

CLI_COMMAND("batch", "ls", batch_ls_main, .help = "list batches, newest first", .like = "batches squeue qstat");
int batch_ls_main(int argc, char **argv) {
    static const struct column columns[] = {{"BATCH", .field = "number"},
                                            {"NAME", .cell = name_cell},
                                            {"STATE", .field = "state"},
                                            {"SUCCEEDED", .cell = done_cell},
                                            {"RUNNING", .field = "running"},
                                            {"FAILED", .field = "failed"},
                                            {"AGE", .field = "created_wall_ms", .format = age_text},
                                            {"ROLE", .field = "role"},
                                            {"COMMAND", .field = "command"},
                                            {0}};
    struct batch_client c = {0};
    const char *state = "all", *role = NULL, *name = NULL;
    uint64_t limit = 100, offset = 0;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        {"state", FLAG_STRING, &state, 1, 16, false, "STATE",
         "filter by state: active, ended, or a specific state such as failed"},
        {"role", FLAG_STRING, &role, 1, STATE_ID_MAX, false, "ROLE", "filter by role"},
        {"name", FLAG_STRING, &name, 1, BATCH_TEXT_MAX, false, "NAME", "filter by name"},
        {"limit", FLAG_U64, &limit, 1, STATE_BATCHES_MAX, false, "N", "show at most N batches (default: 100)"},
        {"offset", FLAG_U64, &offset, 0, STATE_BATCHES_MAX, false, "N", "skip the N most recent batches"},
        {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    const char *group = group_of(state);
    if (!group) {
        (void)err_set(&c.err, ERR_INVALID, "--state: expected active, ended, or a specific batch state such as failed");
        return usage_error(&c.err);
    }
    bool narrows = strcmp(group, state) != 0;
    Conclave__BatchApi__Batches *list = NULL;
    int rc = batch_call(&c, API(list_batches, &list, .limit = narrows ? STATE_BATCHES_MAX : limit,
                                .offset = narrows ? 0 : offset, .batch_state.word = group, .role = role, .name = name));
    if (rc) return batch_client_end(&c, rc);
    if (narrows) page_keep(list, state, offset, limit);
    list_print(c.o.output, columns, list->batches, list->n_batches, &list->base);
    (void)fflush(stdout);
    if (list->left_out)
        fprintf(stderr,
                "conclave: note: %" PRIu64 " older batches are not shown; use --limit and --offset to list them\n",
                list->left_out);
    return batch_client_end(&c, 0);
}

void batch_names_each(const struct options *o, void (*each)(void *ctx, const char *name, const char *state),
                      void *ctx) {
    struct batch_client c = {.o = *o, .patience = PATIENCE_NONE};
    char number[CELL_BYTES];
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    const Conclave__BatchApi__Batches *list = NULL;
    (void)batch_call(&c, API(list_batches, &list, .batch_state.word = "all"));
    for (size_t i = 0; list && i < list->n_batches; i++) {
        const Batch *batch = list->batches[i];
        each(ctx, cell_printf(number, "%" PRIu64, batch->number), batch->state);
        if (*batch->name) each(ctx, batch->name, batch->state);
    }
    arena_done(&c.arena);
}

/* A batch may have millions of tasks, so each row is printed as it comes, in columns of a fixed width. */
#define TASK_COLUMNS "%-8s  %-9s  %-7s  %-16s  %-16s  %s"

struct listing {
    struct rows rows;
    bool ended; /* the batch has, so nothing waits */
};

static int task_print(const BatchTask *task, void *ctx) {
    struct listing *listing = ctx;
    struct rows *rows = &listing->rows;
    const char *state = listing->ended && !strcmp(task->state, "waiting") ? "left-out" : task->state;
    char index[16], attempt[16] = "-", line[BATCH_LINE_MAX + 512];
    if (rows->output != OUTPUT_TABLE) {
        rows_message(rows, &task->base);
    } else {
        (void)snprintf(index, sizeof index, "%" PRIu32, task->index);
        if (task->has_attempt) (void)snprintf(attempt, sizeof attempt, "%" PRIu32, task->attempt);
        (void)snprintf(line, sizeof line, TASK_COLUMNS, index, state, attempt, task->machine ? task->machine : "-",
                       task->cause ? task->cause : "-", task->line ? task->line : "-");
        print_line_end(0, line);
    }
    return ferror(stdout) != 0;
}

CLI_COMMAND("batch", "tasks", batch_tasks_main, "BATCH",
            .help = "list a batch's tasks with their input lines and failure causes", .about = A_BATCH);
int batch_tasks_main(int argc, char **argv) {
    struct batch_client c = {0};
    const char *state = "all";
    const struct flag table[] = {OPTION_FLAGS(c.o),
                                 {"state", FLAG_STRING, &state, 1, 16, false, "STATE",
                                  "filter by state: waiting (or left-out), running, succeeded or failed"},
                                 {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    const Batch *batch = batch_find(&c, argv[rest]);
    if (!batch) return batch_client_end(&c, c.err.code);
    if (!strcmp(batch->kind, "lines") && !strcmp(batch->state, "succeeded"))
        fputs("conclave: note: input lines are not retained after a batch succeeds\n", stderr);
    if (c.o.output == OUTPUT_TABLE) printf(TASK_COLUMNS "\n", "INDEX", "STATE", "ATTEMPT", "MACHINE", "CAUSE", "LINE");
    struct listing listing = {.ended = batch->ended};
    rows_begin(&listing.rows, c.o.output);
    int rc = batch_tasks_each(&c, batch->number, strcmp(state, "left-out") ? state : "waiting", task_print, &listing);
    if (rc == 0) rows_end(&listing.rows);
    return batch_client_end(&c, rc);
}
