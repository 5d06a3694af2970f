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
    const char *state = NULL, *role = NULL, *name = NULL;
    uint64_t limit = 100, offset = 0;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        {"state", FLAG_STRING, &state, 1, 16, false, "active|ended", "only those that have not ended, or that have"},
        {"role", FLAG_STRING, &role, 1, STATE_ID_MAX, false, "ROLE", "only those of this role"},
        {"name", FLAG_STRING, &name, 1, BATCH_TEXT_MAX, false, "NAME", "only those of this name"},
        {"limit", FLAG_U64, &limit, 1, STATE_BATCHES_MAX, false, "N", "show at most N (100)"},
        {"offset", FLAG_U64, &offset, 0, STATE_BATCHES_MAX, false, "N", "skip the newest N"},
        {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    const Conclave__BatchApi__Batches *list = batch_ask(
        &c, &conclave__batch_api__batches__descriptor, "?limit=%" PRIu64 "&offset=%" PRIu64 "&state=%s&role=%s&name=%s",
        limit, offset, batch_escaped(&c, state), batch_escaped(&c, role), batch_escaped(&c, name));
    if (!list) return batch_client_end(&c, c.err.code);
    list_print(c.o.output, columns, list->batches, list->n_batches, &list->base);
    (void)fflush(stdout);
    if (list->left_out)
        fprintf(stderr, "conclave: note: %" PRIu64 " more are older; --limit and --offset show them\n", list->left_out);
    return batch_client_end(&c, 0);
}

void batch_names_each(const struct options *o, void (*each)(void *ctx, const char *name, const char *state),
                      void *ctx) {
    struct batch_client c = {.o = *o, .patience = PATIENCE_NONE};
    char number[CELL_BYTES];
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    const Conclave__BatchApi__Batches *list = batch_ask(&c, &conclave__batch_api__batches__descriptor, "?state=all");
    for (size_t i = 0; list && i < list->n_batches; i++) {
        const Batch *batch = list->batches[i];
        each(ctx, cell_printf(number, "%" PRIu64, batch->number), batch->state);
        if (*batch->name) each(ctx, batch->name, batch->state);
    }
    arena_done(&c.arena);
}

/* A batch may have millions of tasks, so each row is printed as it comes, in columns of a fixed width. */
#define TASK_COLUMNS "%-8s  %-9s  %-7s  %-16s  %-16s  %s"

static int task_print(const BatchTask *task, void *ctx) {
    struct rows *rows = ctx;
    char index[16], attempt[16] = "-", line[BATCH_LINE_MAX + 512];
    if (rows->output != OUTPUT_TABLE) {
        rows_message(rows, &task->base);
    } else {
        (void)snprintf(index, sizeof index, "%" PRIu32, task->index);
        if (task->has_attempt) (void)snprintf(attempt, sizeof attempt, "%" PRIu32, task->attempt);
        (void)snprintf(line, sizeof line, TASK_COLUMNS, index, task->state, attempt,
                       task->machine ? task->machine : "-", task->cause ? task->cause : "-",
                       task->line ? task->line : "-");
        print_line_end(0, line);
    }
    return ferror(stdout) != 0;
}

int batch_tasks_main(int argc, char **argv) {
    struct batch_client c = {0};
    const char *state = "all";
    const struct flag table[] = {OPTION_FLAGS(c.o),
                                 {"state", FLAG_STRING, &state, 1, 16, false, "STATE",
                                  "only those that are waiting, running, succeeded or failed"},
                                 {0}};
    struct rows rows;
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    const Batch *batch = batch_find(&c, argv[rest]);
    if (!batch) return batch_client_end(&c, c.err.code);
    if (c.o.output == OUTPUT_TABLE) printf(TASK_COLUMNS "\n", "INDEX", "STATE", "ATTEMPT", "MACHINE", "CAUSE", "LINE");
    rows_begin(&rows, c.o.output);
    int rc = batch_tasks_each(&c, batch->number, state, task_print, &rows);
    if (rc == 0) rows_end(&rows);
    return batch_client_end(&c, rc);
}
