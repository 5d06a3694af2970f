/* SPDX-License-Identifier: Apache-2.0
 * The operations below /conclave/v1/batches, and the questions that their reads ask. */
#include <inttypes.h>
#include <stdio.h>

#include "base/number.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/batches/writes.h"
#include "scheduler/api/handlers.h"
#include "scheduler/reader/batches/answers.h"

#define SHUNNED_MAX 10000
#define TASKS_MAX   1000 /* of a page; each may have 10 KiB of line and output */

void serve_list_batches(struct call *call) {
    struct question q;
    call_question(call, QUESTION_BATCHES, &q);
    q.batch.state = call->args->batch_state.index;
    (void)snprintf(q.batch.name, sizeof q.batch.name, "%s", call->args->name);
    call_answer(call, &q);
}

/* Returns the batch that the path names, or NULL after an error response. */
static const struct batch *batch_asked(const struct call *call) {
    if (!call->args->has_number) {
        call_reply_text(call, 400, "The path must contain a batch number: look it up with GET batches?name=NAME");
        return NULL;
    }
    const struct batch *batch = batch_in_sight(call->lead->state, call->caller, call->args->number);
    if (!batch) call_reply_format(call, 404, "Batch %" PRIu64 " not found: see conclave batch ls", call->args->number);
    return batch;
}

/* Returns false after an error response. */
static bool place_read(const struct call *call, const struct batch *batch, const char *text, uint32_t *ret) {
    uint64_t index;
    *ret = number_parse(text, strlen(text), UINT32_MAX, &index) ? batch_place(batch, (uint32_t)index) : BATCH_NO_PLACE;
    if (*ret != BATCH_NO_PLACE) return true;
    call_reply_format(call, 404,
                      "Batch %" PRIu64 ": invalid task index '%.24s' (valid range: %" PRIu32 " to %" PRIu32 ")",
                      batch->number, text, batch_index(batch, 0), batch_index(batch, batch->count - 1));
    return false;
}

static void shunned_count(const struct call *call, struct batch_question *q) {
    const struct batch_queue *queue = offers_queue(call->parts->offers);
    for (uint32_t agent; q->shunned < SHUNNED_MAX && (agent = batch_queue_excluded(queue, q->number, q->shunned_agent));
         q->shunned++)
        q->shunned_agent = agent;
}

static void failing_find(const struct call *call, struct batch_question *q) {
    const struct batch_queue *queue = offers_queue(call->parts->offers);
    for (uint32_t i = 0, agent = 0, failures = 0;
         i < FAILING_MACHINES_MAX && (agent = batch_queue_failing(queue, q->number, agent, &failures)); i++) {
        q->failing[i].agent = agent;
        q->failing[i].failures = failures;
    }
}

void serve_get_batch(struct call *call) {
    struct question q = {.kind = QUESTION_BATCH, .batch = {.number = call->args->number, .brief = call->args->brief}};
    if (!batch_asked(call)) return;
    if (!q.batch.brief) failing_find(call, &q.batch);
    call_answer(call, &q);
}

void serve_explain_batch(struct call *call) {
    struct question q = {.kind = QUESTION_BATCH_WHY, .batch.number = call->args->number};
    if (!batch_asked(call)) return;
    shunned_count(call, &q.batch);
    q.batch.reclaims = batch_queue_reclaims(offers_queue(call->parts->offers), q.batch.number);
    call_answer(call, &q);
}

void serve_list_batch_tasks(struct call *call) {
    const struct api_args *args = call->args;
    struct question q = {.kind = QUESTION_BATCH_TASKS,
                         .limit = args->limit < TASKS_MAX ? args->limit : TASKS_MAX,
                         .batch = {.number = args->number, .state = args->task_state.index}};
    const struct batch *batch = batch_asked(call);
    char from[24] = "";
    if (!batch || !call_query_text(call, "from", from, sizeof from)) return;
    if (!*from || place_read(call, batch, from, &q.batch.place)) call_answer(call, &q);
}

void serve_get_batch_task(struct call *call) {
    struct question q = {.kind = QUESTION_BATCH_TASK, .batch.number = call->args->number};
    const struct batch *batch = batch_asked(call);
    if (batch && place_read(call, batch, call->args->last_variable, &q.batch.place)) call_answer(call, &q);
}

void serve_add_batch_lines(struct call *call) {
    const struct batch *batch = batch_asked(call);
    if (batch) batch_lines_serve(call, batch);
}

void serve_update_batch(struct call *call) {
    const struct batch *batch = batch_asked(call);
    if (batch) batch_update_serve(call, batch);
}

void serve_batch_action(struct call *call) {
    const struct batch *batch = batch_asked(call);
    const char *what = call->operation->id == API_delete_batch ? "remove" : api_verb(call->operation);
    if (batch) batch_change_serve(call, batch, what);
}
