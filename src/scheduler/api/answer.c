/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/answer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/queue.h"
#include "scheduler/api/access.h"
#include "scheduler/reader/answer.h"

#define SHORT_BYTES (1u << 20)  /* what a short answer may grow to: the counts do not know how long its texts are */
#define PIECE_BYTES (60u << 10) /* for one client; with its framing it fits into 64 KiB */
#define TURN_PIECES 4           /* in one turn of the loop: for all clients together, or many would keep it for long */
#define SLOW_MS     60000u      /* a client may take so long when others wait for the memory of its answer */

struct answers {
    uv_idle_t idle;     /* runs while there is something to send */
    struct queue ready; /* of struct long_read, whose clients have taken what they were sent */
};

struct long_read {
    struct queue on_list;           /* answers.ready, or none */
    struct call call;               /* its arena is gone */
    bool leader_only;               /* the answer of a master that leads no longer is another's to give */
    struct reader_request *request; /* until there is an answer */
    struct reader_answer *answer;   /* then */
    const char *type;
    size_t sent;
    uint64_t begun_ms; /* of sending */
};

/* False: it became too long. */
static bool answer_now(const struct call *call, const struct question *q) {
    const struct soft_sources sources = {.lead = call->lead,
                                         .started_wall_ms = call->parts->started_wall_ms,
                                         .sessions = call->parts->sessions,
                                         .agents = call->parts->agents,
                                         .offers = call->parts->offers,
                                         .planning = call->parts->planning};
    struct soft soft;
    struct buf body;
    const struct view view = {.state = call->lead->state, .soft = &soft, .index = call->parts->applied.entry};
    if (soft_begin(&soft, &sources, answer_parts(q))) {
        reply_unavailable(call->x, "Out of memory");
        return true;
    }
    (void)soft_more(&soft, &sources, UINT64_MAX);
    buf_init(&body, SHORT_BYTES);
    answer_write(q, &view, &body);
    bool whole = !body.failed;
    if (whole) call_reply_body(call, answer_type(q), &body);
    buf_done(&body);
    soft_done(&soft);
    return whole;
}

static void on_closed(void *ctx) {
    struct long_read *read = ctx;
    queue_remove(&read->on_list);
    if (read->request) reader_forget(read->request);
    if (read->answer) reader_answer_release(read->answer);
    free(read);
}

static void on_idle(uv_idle_t *idle);

/* The kernel has taken all that was sent: the next piece is sent in its turn. */
static void on_drained(void *ctx) {
    struct long_read *read = ctx;
    struct answers *a = read->call.modules->answers;
    queue_push(&a->ready, &read->on_list);
    (void)uv_idle_start(&a->idle, on_idle);
}

static void piece_send(struct long_read *read) {
    struct http_exchange *x = read->call.x;
    size_t left = read->answer->len - read->sent, len = left < PIECE_BYTES ? left : PIECE_BYTES;
    if (len == 0) {
        reader_answer_release(read->answer);
        free(read);
        http_stream_end(x);
        return;
    }
    if (clock_mono_ms() - read->begun_ms > SLOW_MS && reader_wants_room(read->call.parts->reader)) {
        http_stream_cut(x); /* on_closed follows */
        return;
    }
    int rc = http_stream_chunk(x, read->answer->data + read->sent, len);
    read->sent += len;
    if (rc == 0) http_stream_on_drained(x, on_drained, read);
}

static void on_idle(uv_idle_t *idle) {
    struct answers *a = idle->data;
    for (int i = 0; i < TURN_PIECES && !queue_empty(&a->ready); i++) {
        struct long_read *read = QUEUE_ENTRY(a->ready.next, struct long_read, on_list);
        queue_remove(&read->on_list);
        piece_send(read);
    }
    if (queue_empty(&a->ready)) (void)uv_idle_stop(idle);
}

static void on_answer(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct long_read *read = ctx;
    const struct call *call = &read->call;
    read->request = NULL;
    if (rc) {
        http_exchange_on_closed(call->x, NULL, NULL);
        if (rc == ERR_LIMIT)
            call_reply_text(call, 413, why);
        else
            reply_unavailable(call->x, why);
        free(read);
        return;
    }
    if (read->leader_only && !call->lead->current) {
        http_exchange_on_closed(call->x, NULL, NULL);
        call_reply_elsewhere(call);
        reader_answer_release(answer);
        free(read);
        return;
    }
    if (!call_share_take(call, SHARE_QUERY_BYTES, answer->len, 0, reader_room(call->parts->reader) + answer->len) &&
        reader_is_crowded(call->parts->reader)) {
        http_exchange_on_closed(call->x, NULL, NULL);
        reply_overloaded(call->x, "You have too many large responses in progress: try again when they are complete");
        reader_answer_release(answer);
        free(read);
        return;
    }
    char index[24];
    (void)snprintf(index, sizeof index, "%" PRIu64, answer->index);
    const struct http_field fields[] = {{"Content-Type", read->type}, {"Conclave-Index", index}};
    read->answer = answer;
    read->begun_ms = clock_mono_ms();
    if (!strcmp(call->request->method, "HEAD")) read->sent = answer->len;
    http_stream_begin(call->x, 200, fields, call->index ? 2 : 1);
    on_drained(read);
}

void call_answer(struct call *call, const struct question *question) {
    struct question restricted = *question;
    const struct question *q = &restricted;
    question_restrict(&restricted, call->caller);
    if (question_is_short(q, call->lead->state) && answer_now(call, q)) return;
    struct long_read *read = calloc(1, sizeof *read);
    if (read) {
        queue_init(&read->on_list);
        read->call = *call;
        read->type = answer_type(q);
        read->leader_only = !call->index && q->kind < QUESTION_AGENT_ROWS;
        read->request = reader_ask(call->parts->reader, q, on_answer, read);
    }
    if (!read || !read->request) {
        free(read);
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    http_exchange_on_closed(call->x, on_closed, read);
}

int answers_new(uv_loop_t *loop, struct answers **ret) {
    struct answers *a = calloc(1, sizeof *a);
    if (!a) return ERR_NOMEM;
    a->idle.data = a;
    queue_init(&a->ready);
    CHECK(uv_idle_init(loop, &a->idle) == 0);
    *ret = a;
    return 0;
}

static void on_idle_closed(uv_handle_t *handle) {
    free(handle->data);
}

void answers_close(struct answers *a) {
    uv_close((uv_handle_t *)&a->idle, on_idle_closed);
}

struct question *call_question(const struct call *call, enum question_kind kind, struct question *ret) {
    const struct api_args *args = call->args;
    *ret = (struct question){.kind = kind,
                             .by_agent = *args->agent || *args->machine,
                             .by_framework = *args->framework != '\0',
                             .by_task = *args->task != '\0',
                             .live = args->live,
                             .order = args->machine_order.index,
                             .sort = args->kind.index,
                             .copies = args->copies || args->waiting,
                             .details = args->details,
                             .offset = args->offset,
                             .limit = args->limit};
    (void)snprintf(ret->agent, sizeof ret->agent, "%s", *args->agent ? args->agent : args->machine);
    (void)snprintf(ret->framework, sizeof ret->framework, "%s", args->framework);
    (void)snprintf(ret->task, sizeof ret->task, "%s", args->task);
    (void)snprintf(ret->search, sizeof ret->search, "%s", args->search);
    (void)snprintf(ret->service, sizeof ret->service, "%s", args->service);
    (void)snprintf(ret->role, sizeof ret->role, "%s", args->role);
    (void)snprintf(ret->source, sizeof ret->source, "%s", args->source);
    (void)snprintf(ret->zone, sizeof ret->zone, "%s", args->zone);
    return ret;
}

void call_answer_kind(struct call *call, enum question_kind kind) {
    struct question q;
    call_answer(call, call_question(call, kind, &q));
}
