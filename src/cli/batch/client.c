/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/client.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/err_cause.h"
#include "base/number.h"
#include "cli/term/interrupt.h"
#include "scheduler/state/batches/batches.h"

#define READ_MS    65000 /* a master answers a long read within a minute, or says why not */
#define CHANGE_MS  15000
#define LEADER_MS  30000
#define PATIENT_MS 3600000
#define NOTE_MS    5000 /* an election is over sooner, and is not worth a word */
#define SLOW_MS    1000

int batch_client_begin(struct batch_client *c, const struct flag *table, int argc, char **argv, int *ret_rest,
                       int *ret_exit) {
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    return options_parse(table, &c->o, argc, argv, ret_rest, ret_exit);
}

int batch_client_end(struct batch_client *c, int rc) {
    arena_done(&c->arena);
    if (rc >= 0) return rc;
    (void)fflush(stdout);
    text_plain(c->err.text);
    return fail(&c->err);
}

/* ---- requests ---- */

static void on_pause(void *ctx, const struct err *why) {
    struct batch_client *c = ctx;
    (void)client_leader_first(&c->o);
    if (c->noted || clock_mono_ms() - c->asked_ms < NOTE_MS) return;
    fprintf(stderr, "conclave: note: %s; trying again\n", why->text);
    c->noted = true;
}

int batch_call(struct batch_client *c, const struct api_call *call) {
    struct leader_wait wait = {.pause_ms = 100, .repeatable = true, .on_pause = on_pause, .ctx = c};
    struct options watched = c->o;
    bool reads = api_method_reads(call->operation->method);
    const struct request how = {
        .timeout_ms = reads ? READ_MS : CHANGE_MS, .watched = reads ? &watched : NULL, .wait = &wait};
    if (!c->reached) c->reached = client_leader_first(&c->o) || client_any_answers(&c->o);
    if (c->reached && c->patience != PATIENCE_NONE)
        wait.limit_ms = c->patience == PATIENCE_LONG ? PATIENT_MS : LEADER_MS;
    c->asked_ms = clock_mono_ms();
    c->noted = false;
    int rc = api_ask(&c->o, call, &how, &c->arena, &c->err);
    c->unsure = wait.unsure;
    if (rc && c->err.cause == ERR_CAUSE_UNKNOWN_ROUTE)
        return err_set(&c->err, ERR_LEVEL,
                       "the masters run a version that does not support batches; upgrade them first");
    if (rc == 0 && clock_mono_ms() - c->asked_ms > SLOW_MS) (void)client_leader_first(&c->o); /* the first may hang */
    return rc;
}

Batch *batch_get(struct batch_client *c, uint64_t number, bool brief) {
    Batch *batch = NULL;
    return batch_call(c, API(get_batch, &batch, .number = number, .brief = brief)) ? NULL : batch;
}

/* A retry names the revision, or its repetition could run a task that fails at once a second time. */
BatchChanged *batch_send(struct batch_client *c, enum api_id action, const Batch *batch) {
    Conclave__BatchApi__Change body = CONCLAVE__BATCH_API__CHANGE__INIT;
    BatchChanged *changed = NULL;
    body.has_if_revision = action == API_retry_batch;
    body.if_revision = batch->revision;
    (void)batch_call(c, api_variant(action, API_BODY(retry_batch, &body, &changed, .number = batch->number)));
    return changed;
}

Batch *batch_find(struct batch_client *c, const char *text) {
    uint64_t number;
    if (number_parse(text, strlen(text), UINT64_MAX, &number)) return batch_get(c, number, true);
    if (*text && strlen(text) <= BATCH_TEXT_MAX) { /* an empty name would find any batch */
        const Conclave__BatchApi__Batches *list = NULL;
        if (batch_call(c, API(list_batches, &list, .limit = 1, .name = text))) return NULL;
        if (list->n_batches) return list->batches[0];
    }
    size_t digits = strspn(text, "0123456789");
    const char *advice = "see conclave batch ls";
    if (strchr(text, ',')) advice = "separate multiple batches with spaces";
    if (digits && text[digits] == '_')
        advice = "only batch cancel accepts BATCH_INDEX; for the logs of one task, run conclave batch logs BATCH INDEX";
    (void)err_set(&c->err, ERR_NOT_FOUND, "batch '%.128s' not found; %s", text, advice);
    return NULL;
}

/* ---- walks ---- */

int batches_each(struct batch_client *c, char *const *words, int count, batch_action each, const void *ctx) {
    int first = 0;
    for (int i = 0; i < count; i++) {
        const Batch *batch = batch_find(c, c->word = words[i]);
        int status = batch_client_end(c, batch ? each(c, batch, ctx) : c->err.code);
        if (interrupted()) return EXIT_INTERRUPTED;
        if (status == EXIT_NO_QUORUM) return status;
        if (!first) first = status;
    }
    return first;
}

int batches_main(int argc, char **argv, batch_action each, const void *ctx) {
    struct batch_client c = {0};
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code;
    if (batch_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    return batches_each(&c, argv + rest, argc - rest, each, ctx);
}

int batch_tasks_each(struct batch_client *c, uint64_t number, const char *state,
                     int (*each)(const BatchTask *task, void *ctx), void *ctx) {
    const Conclave__BatchApi__Tasks *page = NULL;
    struct api_call *call = API(list_batch_tasks, &page, .number = number, .task_state.word = state);
    for (;;) {
        arena_done(&c->arena);
        int rc = batch_call(c, call);
        if (rc) return rc;
        for (size_t i = 0; i < page->n_tasks && rc == 0; i++)
            rc = each(page->tasks[i], ctx);
        if (rc || !page->has_next) return rc;
        call->args.from = page->next;
        call->args.has_from = true;
    }
}
