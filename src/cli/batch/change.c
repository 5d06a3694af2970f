/* SPDX-License-Identifier: Apache-2.0
 * conclave batch hold, release, cancel, retry and rm. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/number.h"
#include "cli/batch/cancel.h"
#include "cli/batch/commands.h"
#include "cli/batch/show.h"

static bool would_change(const char *verb, const char *state) {
    if (!strcmp(state, "cancelling")) return false;
    return !strcmp(verb, "cancel") || !strcmp(verb, strcmp(state, "held") ? "hold" : "release");
}

/* A name stands for one batch, though its user may think of all that have it. */
static void namesakes_report(struct batch_client *c, const Batch *batch, const char *verb) {
    if (strcmp(c->word, batch->name) != 0 || !c->word[strspn(c->word, "0123456789")]) return;
    const Conclave__BatchApi__Batches *list = NULL;
    (void)batch_call(c, API(list_batches, &list, .batch_state.word = "active", .name = c->word));
    for (size_t i = 0; list && i < list->n_batches; i++) {
        const Batch *other = list->batches[i];
        if (other->number == batch->number || !would_change(verb, other->state)) continue;
        fprintf(stderr,
                "conclave: note: batch %" PRIu64 " has the same name and is still %s; a name refers only to the newest "
                "batch, so %s older batches by number (see conclave batch ls)\n",
                other->number, other->state, verb);
        return;
    }
}

static int one_change(struct batch_client *c, const Batch *batch, const void *ctx) {
    const struct api_operation *action = ctx;
    BatchChanged done = CONCLAVE__BATCH_API__CHANGED__INIT;
    bool retries = action->id == API_retry_batch, removes = action->id == API_delete_batch;
    const BatchChanged *answer = batch_send(c, action->id, batch);
    if (!answer && c->unsure) {
        const struct err refusal = c->err;
        done.number = batch->number;
        done.batch = retries && refusal.code == ERR_EXISTS ? batch_get(c, batch->number, true) : NULL;
        done.changed = done.batch ? done.batch->revision > batch->revision : removes && refusal.code == ERR_NOT_FOUND;
        if (done.changed) answer = &done;
        c->err = refusal;
    }
    if (!answer) return c->err.code;
    if (retries && answer->changed && batch->no_requeue && batch->attempts->started)
        fprintf(stderr,
                "conclave: note: batch %" PRIu64
                " was submitted with --no-requeue, but this retry runs its unfinished tasks again\n",
                batch->number);
    if (c->o.output != OUTPUT_TABLE) return print_row(&answer->base), 0;
    if (!removes && !answer->changed && !c->unsure)
        fprintf(stderr, "conclave: note: batch %" PRIu64 " had nothing to %s\n", batch->number, api_verb(action));
    if (answer->batch)
        batch_summary_print(answer->batch);
    else
        printf("batch %" PRIu64 ": removed\n", batch->number);
    return 0;
}

static int active_change(struct batch_client *c, const Batch *batch, const void *action) {
    int rc = one_change(c, batch, action);
    if (rc == 0) namesakes_report(c, batch, api_verb(action));
    return rc;
}

CLI_COMMAND("batch", "hold", batch_hold_main, "BATCH [BATCH...]",
            .help = "pause a batch and let its running tasks finish", .about = A_BATCH, .like = "batch-pause");
int batch_hold_main(int argc, char **argv) {
    return batches_main(argc, argv, active_change, &api_operations[API_hold_batch]);
}

CLI_COMMAND("batch", "release", batch_release_main, "BATCH [BATCH...]", .help = "resume a held batch", .about = A_BATCH,
            .like = "batch-resume");
int batch_release_main(int argc, char **argv) {
    return batches_main(argc, argv, active_change, &api_operations[API_release_batch]);
}

static int tasks_cancel(struct batch_client *c, const Batch *batch, const void *indices) {
    const BatchChanged *answer = batch_indices_cancel(c, batch->number, indices);
    if (!answer) return c->err.code;
    if (c->o.output != OUTPUT_TABLE) return print_row(&answer->base), 0;
    if (!answer->changed && !c->unsure)
        fprintf(stderr, "conclave: note: no running or pending tasks in batch %" PRIu64 " match the selection\n",
                batch->number);
    if (answer->batch) batch_summary_print(answer->batch);
    return 0;
}

/* A word such as 17_4 is one task, as in Slurm, unless a batch has that name. */
static int word_cancel(struct batch_client *c, char *word) {
    size_t digits = strspn(word, "0123456789");
    if (digits == 0 || word[digits] != '_' || batch_find(c, word) || c->err.code != ERR_NOT_FOUND)
        return batches_each(c, &word, 1, active_change, &api_operations[API_cancel_batch]);
    word[digits] = '\0';
    return batches_each(c, &word, 1, tasks_cancel, word + digits + 1);
}

CLI_COMMAND("batch", "cancel", batch_cancel_main, "BATCH [BATCH...]",
            .help = "cancel a batch's running and pending tasks",
            .about = A_BATCH "\nTo cancel individual tasks, append their indices: 17_4 is task 4 of batch 17, and "
                             "17_4-9,12 selects seven tasks.",
            .like = "scancel qdel batch-stop batch-kill");
int batch_cancel_main(int argc, char **argv) {
    struct batch_client c = {0};
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code, first = 0;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    for (int i = rest; i < argc; i++) {
        int status = word_cancel(&c, argv[i]);
        if (status == EXIT_NO_QUORUM || status == EXIT_INTERRUPTED) return status;
        if (!first) first = status;
    }
    return first;
}

struct named {
    uint64_t number; /* 0: there is none */
    char *word;
};

static int named_compare(const void *a, const void *b) {
    const struct named *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

/* A batch can be retried only after those for which it waits, and they are older. */
static int oldest_first(struct batch_client *c, char **words, size_t count) {
    struct named *all = arena_alloc(&c->arena, count * sizeof *all);
    CHECK(all);
    for (size_t i = 0; i < count; i++) {
        all[i].word = words[i];
        if (number_parse(words[i], strlen(words[i]), UINT64_MAX, &all[i].number)) continue;
        const Batch *batch = batch_find(c, words[i]);
        if (!batch && c->err.code != ERR_NOT_FOUND) return c->err.code;
        all[i].number = batch ? batch->number : 0;
    }
    qsort(all, count, sizeof *all, named_compare);
    for (size_t i = 0; i < count; i++)
        words[i] = all[i].word;
    return 0;
}

CLI_COMMAND("batch", "retry", batch_retry_main, "BATCH [BATCH...]", .help = "rerun failed or skipped tasks",
            .about = A_BATCH);
int batch_retry_main(int argc, char **argv) {
    struct batch_client c = {0};
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = oldest_first(&c, argv + rest, (size_t)(argc - rest));
    return rc ? batch_client_end(&c, rc)
              : batches_each(&c, argv + rest, argc - rest, one_change, &api_operations[API_retry_batch]);
}

CLI_COMMAND("batch", "rm", batch_rm_main, "BATCH [BATCH...]", .help = "remove a finished batch", .about = A_BATCH);
int batch_rm_main(int argc, char **argv) {
    return batches_main(argc, argv, one_change, &api_operations[API_delete_batch]);
}
