/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/show.h"

#include <inttypes.h>

#include "cli/batch/commands.h"
#include "cli/batch/progress.h"
#include "cli/service/volume_find.h"
#include "services/body/duration.h"

#define OUTPUT_LINES 10 /* of an example */
#define LINE_BYTES   10000

/* Prints a line in which users' texts cannot steer the terminal. */
__attribute__((format(printf, 1, 2))) static void say(const char *fmt, ...) {
    char line[LINE_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    for (char *tab = line; (tab = strchr(tab, '\t'));)
        *tab = ' ';
    print_plain(line);
    (void)putchar('\n');
}

void batch_summary_print(const Batch *batch) {
    char figure[32];
    printf("batch %" PRIu64 "%s", batch->number, *batch->name ? " (" : "");
    print_plain(batch->name);
    printf("%s: %s; %" PRIu32 " of %" PRIu32 " task%s succeeded", *batch->name ? ")" : "", batch->state,
           batch->succeeded, batch->count, batch->count == 1 ? "" : "s");
    if (batch->failed) printf(", %" PRIu32 " failed", batch->failed);
    if (batch->running) printf(", %" PRIu32 " running", batch->running);
    if (batch->waiting) printf(", %" PRIu32 " %s", batch->waiting, batch->ended ? "left out" : "waiting");
    if (batch->has_broken_by) printf(", because batch %" PRIu64 " has not succeeded", batch->broken_by);
    if (batch->has_elapsed_ms) printf("; %s", duration_text((int64_t)batch->elapsed_ms, figure));
    if (batch->rate > 0 && batch->count > 1) printf(", %s", rate_text(batch->rate, figure));
    (void)putchar('\n');
}

/* ---- failures ---- */

static void output_print(const char *text) {
    const char *end = text + strlen(text);
    while (end > text && end[-1] == '\n')
        end--;
    const char *at = end;
    for (unsigned lines = 0; at > text && (at[-1] != '\n' || ++lines < OUTPUT_LINES);)
        at--;
    while (at < end) {
        size_t len = strcspn(at, "\n");
        say("    | %.*s", (int)(len - (len && at[len - 1] == '\r')), at);
        at += len + (at[len] == '\n');
    }
}

static void example_print(const BatchTask *task) {
    if (!task->machine && !task->line) return;
    say("  index %" PRIu32 "%s%s%s%s", task->index, task->machine ? " on " : "", task->machine ? task->machine : "",
        task->line ? ", line: " : "", task->line ? task->line : "");
    if (task->message && *task->message && !task->has_exit_status) say("    %s", task->message);
    if (task->output) output_print(task->output);
}

void batch_failures_print(const Batch *batch) {
    for (size_t i = 0; i < batch->n_failing_machines; i++)
        say("Machine %s may be faulty: %" PRIu32 " consecutive tasks failed on it immediately, while tasks on other "
            "machines worked. Fix the machine and restart its agent, or drain it.",
            batch->failing_machines[i]->machine, batch->failing_machines[i]->failures);
    for (size_t i = 0; i < batch->n_failures; i++) {
        const Conclave__BatchApi__Failure *f = batch->failures[i];
        printf("\n%" PRIu32 " failed, %s: %s %s", f->count, f->cause, f->count == 1 ? "index" : "indices", f->indices);
        if (f->left_out) printf(" and %" PRIu32 " more", f->left_out);
        (void)putchar('\n');
        if (f->n_examples) example_print(f->examples[0]);
    }
    if (batch->n_failures)
        printf("\nView the output of failed tasks with conclave batch logs %" PRIu64
               " --failed, or rerun them with conclave batch retry %" PRIu64 ".\n",
               batch->number, batch->number);
}

static void losses_print(const Batch *batch) {
    if (batch->attempts->lost)
        puts(batch->no_requeue ? "\nThese attempts were lost, and were not requeued:"
                               : "\nThese attempts were lost, so the affected tasks may have run twice:");
    for (size_t i = 0; i < batch->n_lost; i++) {
        const Conclave__BatchApi__Loss *l = batch->lost[i];
        say("  index %" PRIu32 ": %s on %s, %s", l->index, l->task, l->machine, wall_text(l->wall_ms, (char[32]){0}));
    }
    if (batch->attempts->lost > batch->n_lost)
        say("  %" PRIu64 " more (names not retained)", batch->attempts->lost - batch->n_lost);
}

/* ---- show and why ---- */

/* The earlier batch may be removed, or hidden from this user. */
static void after_print(struct batch_client *c, const Conclave__BatchApi__After *after) {
    const Batch *earlier = batch_get(c, after->batch, true);
    const char *demand = !strcmp(after->condition, "succeeded") ? "succeed"
                         : !strcmp(after->condition, "ended")   ? "end"
                                                                : "succeed at the same index";
    say("after      batch %" PRIu64 " must %s%s%s", after->batch, demand, earlier ? "; its state is " : "",
        earlier ? earlier->state : "");
}

static void terms_print(struct batch_client *c, const Batch *b) {
    char figure[32];
    say("command    %s", b->command);
    if (b->identity) say("identity   %s", b->identity);
    if (b->has_parent) say("parent     batch %" PRIu64, b->parent);
    if (b->array) say("indices    %s", b->array);
    if (b->peers) say("peers      %s", b->peers);
    say("role       %s, priority %" PRId32, b->role, b->priority);
    if (b->resources) say("each task  %s", b->resources);
    if (b->has_time_limit_ms) say("limit      %s for an attempt", compose_time_text(b->time_limit_ms, figure));
    if (b->no_requeue) say("requeue    never");
    if (b->elastic) say("elastic    yields to the fair shares of other roles");
    if (b->retries) say("retries    %" PRIu32, b->retries);
    if (b->max_running) say("at once    %" PRIu32, b->max_running);
    for (size_t i = 0; i < b->n_after; i++)
        after_print(c, b->after[i]);
    say("created    %s%s%s", wall_text(b->created_wall_ms, figure), *b->owner ? " by " : "", b->owner);
    if (b->has_started_wall_ms) say("started    %s", wall_text(b->started_wall_ms, figure));
    if (b->has_ended_wall_ms) say("ended      %s", wall_text(b->ended_wall_ms, figure));
}

static void use_print(const Batch *b) {
    const Conclave__BatchApi__Attempts *a = b->attempts;
    const Conclave__BatchApi__Usage *u = b->usage;
    char mean[32], most[32];
    if (a->started)
        say("attempts   %" PRIu64 " started, %" PRIu64 " failed, %" PRIu64 " evicted, %" PRIu64 " lost", a->started,
            a->failed, a->evicted, a->lost);
    if (u)
        say("time       %s on average, %s at most", duration_text((int64_t)u->mean_ms, mean),
            duration_text((int64_t)u->longest_ms, most));
    if (u && u->highest_peak_bytes)
        say("memory     peaks of %s on average, %s at most", size_text(u->mean_peak_bytes, mean),
            size_text(u->highest_peak_bytes, most));
    if (a->started && !b->ended) say("progress   %s", progress_text(b, b->rate, 0, (char[PROGRESS_BYTES]){0}));
}

static int one_show(struct batch_client *c, const Batch *brief, const void *ctx) {
    const Batch *batch = batch_get(c, brief->number, false);
    (void)ctx;
    if (!batch) return c->err.code;
    if (c->o.output != OUTPUT_TABLE) return print_row(&batch->base), 0;
    const Conclave__BatchApi__Why *why = NULL;
    if (batch->waiting && !batch->ended) (void)batch_call(c, API(explain_batch, &why, .number = batch->number));
    batch_summary_print(batch);
    terms_print(c, batch);
    use_print(batch);
    if (why) say("why        %s", why->reason);
    batch_failures_print(batch);
    losses_print(batch);
    return 0;
}

static int one_explain(struct batch_client *c, const Batch *batch, const void *ctx) {
    const Conclave__BatchApi__Why *why = NULL;
    (void)ctx;
    if (batch_call(c, API(explain_batch, &why, .number = batch->number))) return c->err.code;
    if (c->o.output != OUTPUT_TABLE) return print_row(&why->base), 0;
    batch_summary_print(why->batch);
    say("%s", why->reason);
    for (size_t i = 0; i < why->n_misfits; i++) {
        const Conclave__Catalog__Misfit *m = why->misfits[i];
        if (m->machines == 1)
            say("  %s: %s", m->example, m->text);
        else
            say("  %s, like %" PRIu32 " more: %s", m->example, m->machines - 1, m->text);
    }
    return 0;
}

bool batch_explain(const struct options *o, const char *text) {
    struct batch_client c = {.o = *o, .patience = PATIENCE_NONE};
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    const Batch *batch = batch_find(&c, text);
    bool explained = batch && one_explain(&c, batch, NULL) == 0;
    arena_done(&c.arena);
    return explained;
}

CLI_COMMAND("batch", "show", batch_show_main, "BATCH [BATCH...]",
            .help = "show a batch's progress, failures, run time and memory usage", .about = A_BATCH,
            .like = "sacct seff batch-status");
int batch_show_main(int argc, char **argv) {
    return batches_main(argc, argv, one_show, NULL);
}

CLI_COMMAND("batch", "why", batch_why_main, "BATCH [BATCH...]", .help = "explain why a batch's tasks are waiting",
            .about = A_BATCH);
int batch_why_main(int argc, char **argv) {
    return batches_main(argc, argv, one_explain, NULL);
}
