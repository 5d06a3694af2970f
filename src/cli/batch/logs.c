/* SPDX-License-Identifier: Apache-2.0
 * conclave batch logs. The whole output of a task is on its agent, and the masters have the end of a failed one's. */
#include <inttypes.h>

#include "base/number.h"
#include "cli/batch/client.h"
#include "cli/batch/commands.h"
#include "cli/client/connection.h"
#include "cli/task/logs.h"
#include "cli/term/interrupt.h"

#define FOLLOW_MS   200
#define FOLLOW_OVER 1000 /* no exit status: the batch has ended, so only what is kept is worth asking for */
#define FORGOTTEN   "the masters track log locations only for the most recent tasks"

struct logs {
    struct batch_client c; /* for single tasks, beside the one that has the page of them */
    uint64_t number;
    bool follows, heads, failed;
    bool in_line;  /* the last output has not ended its line */
    uint64_t next; /* the indices below it were copied */
    uint32_t shown, missing;
    uint32_t due, met; /* tasks that have ended, and those of them that it has come across */
    struct err why;    /* of the last one that is missing */
};

struct copied { /* of one attempt */
    uint32_t attempt;
    struct output_copy out, err;
};

static const BatchTask *task_get(struct batch_client *c, uint64_t number, uint64_t index) {
    const BatchTask *task = NULL;
    return batch_call(c, API(get_batch_task, &task, .number = number, .index = index)) ? NULL : task;
}

static bool has_ended(const BatchTask *task) {
    return task->cause || !strcmp(task->state, "succeeded");
}

static void head_print(struct logs *l, const BatchTask *task) {
    char text[256];
    (void)snprintf(text, sizeof text, "index %" PRIu32 ", %s%s%.150s", task->index,
                   task->cause ? task->cause : task->state, task->line ? ": " : "", task->line ? task->line : "");
    text_plain(text);
    fprintf(stderr, "%s==> %s <==\n", l->in_line ? "\n" : "", text);
    l->in_line = false;
}

static int files_copy(const struct logs *l, const BatchTask *task, struct copied *at, struct err *err) {
    const char *master = l->c.o.masters[0];
    int rc = task_logs_copy(master, task->agent_http, task->framework, task->task, "stdout", &at->out, stdout, err);
    return rc ? rc
              : task_logs_copy(master, task->agent_http, task->framework, task->task, "stderr", &at->err, stderr, err);
}

/* Copies what is new. */
static int attempt_copy(struct logs *l, const BatchTask *task, struct copied *at, struct err *err) {
    if (task->attempt != at->attempt && (task->agent_http || task->output)) {
        if (l->heads || at->attempt) head_print(l, task);
        *at = (struct copied){.attempt = task->attempt};
    }
    if (!task->agent_http) return has_ended(task) ? err_set(err, ERR_NOT_FOUND, FORGOTTEN) : 0;
    int rc = files_copy(l, task, at, err);
    /* With credentials the files come through a master, which may have died. This read waits for its successor. */
    if (rc && rc != ERR_FORBIDDEN && !connection_is_plain() && batch_get(&l->c, l->number, true) &&
        client_leader_first(&l->c.o))
        rc = files_copy(l, task, at, err);
    l->in_line = at->out.in_line || at->err.in_line;
    return rc || !at->out.missing || !has_ended(task) ? rc
                                                      : err_set(err, ERR_NOT_FOUND, "the agent has deleted the logs");
}

static int task_copy(const BatchTask *task, void *ctx) {
    struct logs *l = ctx;
    struct copied at = {0};
    struct err err = {0};
    if (task->index < l->next || (l->failed && !task->cause)) return 0;
    int rc = attempt_copy(l, task, &at, &err);
    for (uint32_t index = task->index, polls = 0; l->follows && !has_ended(task) && rc != ERR_FORBIDDEN; polls++) {
        if (polls) interrupt_sleep_ms(FOLLOW_MS); /* the first poll is at once, because the page may be old */
        arena_done(&l->c.arena);
        const Batch *batch = batch_get(&l->c, l->number, true);
        task = batch ? task_get(&l->c, l->number, index) : NULL;
        if (interrupted()) return EXIT_INTERRUPTED;
        if (!task) return fail(&l->c.err);
        rc = attempt_copy(l, task, &at, &err);
        l->follows = !batch->ended;
        l->due = batch->succeeded + batch->failed;
    }
    if (rc == ERR_FORBIDDEN) return fail(&err);
    if (rc && task->output) {
        if (*task->output)
            fprintf(stderr,
                    "conclave: note: the output of task %" PRIu32
                    " is truncated; earlier output is no longer available\n",
                    task->index);
        fputs(task->output, stdout);
        (void)fflush(stdout);
    } else if (rc) {
        l->missing++;
        l->why = err;
    }
    l->next = (uint64_t)task->index + 1;
    l->met += has_ended(task);
    l->shown += at.attempt != 0;
    return interrupted() ? EXIT_INTERRUPTED : ferror(stdout) != 0;
}

static int task_follow(const BatchTask *task, void *ctx) {
    return ((const struct logs *)ctx)->follows ? task_copy(task, ctx) : FOLLOW_OVER;
}

static int all_copy(struct batch_client *c, struct logs *l) {
    int rc = l->follows ? batch_tasks_each(c, l->number, "all", task_follow, l) : FOLLOW_OVER;
    if (rc == FOLLOW_OVER) rc = batch_tasks_each(c, l->number, "kept", task_copy, l);
    if (l->met >= l->due) return rc;
    l->missing += l->due - l->met;
    (void)err_set(&l->why, ERR_NOT_FOUND, FORGOTTEN);
    return rc;
}

static int logs_copy(struct batch_client *c, struct logs *l, const char *index_text) {
    uint64_t index;
    if (!index_text) return all_copy(c, l);
    if (!number_parse(index_text, strlen(index_text), UINT32_MAX, &index))
        return err_set(&c->err, ERR_INVALID,
                       "invalid index '%.40s'; specify a single number, or omit the index to select all tasks",
                       index_text);
    const BatchTask *task = task_get(c, l->number, index);
    return task ? task_copy(task, l) : c->err.code;
}

CLI_COMMAND(
    "batch", "logs", batch_logs_main, "BATCH [INDEX]", .help = "show the output of a batch's tasks in index order",
    .about = A_BATCH
    "\nThe tasks' stdout and stderr streams are kept separate. Exits with 1 if some output is no longer available.");
int batch_logs_main(int argc, char **argv) {
    struct batch_client c = {0};
    struct logs l = {0};
    bool quiet = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        {"failed", FLAG_BOOL, &l.failed, 0, 0, false, "", "show logs of failed tasks only"},
        {"follow,f", FLAG_BOOL, &l.follows, 0, 0, false, "", "wait for each task and follow its output until it exits"},
        {"quiet,q", FLAG_BOOL, &quiet, 0, 0, false, "", "do not print task names to stderr"},
        {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (l.failed && l.follows) {
        (void)err_set(&c.err, ERR_INVALID, "cannot follow logs with --failed; run conclave batch wait first");
        return usage_error(&c.err);
    }
    const char *index = rest + 1 < argc ? argv[rest + 1] : NULL;
    const Batch *batch = batch_find(&c, argv[rest]);
    if (!batch) return batch_client_end(&c, c.err.code);
    l.c = c;
    arena_init(&l.c.arena, CLIENT_ANSWER_MAX);
    l.follows = l.follows && !batch->ended;
    if (l.follows) c.patience = l.c.patience = PATIENCE_LONG;
    l.number = batch->number;
    l.due = batch->failed + (l.failed ? 0 : batch->succeeded);
    l.heads = !quiet && !index && batch->count > 1;
    interrupt_catch();
    int rc = logs_copy(&c, &l, index);
    arena_done(&l.c.arena);
    if (rc == 0 && l.missing)
        rc = err_set(&c.err, ERR_NOT_FOUND, "the output of %" PRIu32 " task%s is missing: %.200s", l.missing,
                     l.missing == 1 ? "" : "s", l.why.text);
    if (rc == 0 && !l.shown)
        fprintf(stderr, "conclave: note: none of the selected tasks has %s\n", l.failed ? "failed" : "started");
    return batch_client_end(&c, rc);
}
