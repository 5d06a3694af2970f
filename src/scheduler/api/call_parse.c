/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/call_parse.h"

#include <stdlib.h>

#include "scheduler/frameworks/validate.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define ARENA_MAX  (32u << 20) /* memory of one message */
#define HERE_MAX   (64u << 10) /* bytes of a body that is parsed at once: less than a millisecond */
#define ACTIVE_MAX 2

struct large_calls {
    uv_loop_t *loop;
    struct queue waiting;
    unsigned active;
};

struct parse {
    struct queue on_list;
    uv_work_t work;
    struct call call;
    enum encoding encoding;
    call_parsed on_parsed;
    struct arena arena;
    Mesos__V1__Scheduler__Call *message;
    int rc;
    struct err err;
};

struct large_calls *large_calls_new(uv_loop_t *loop) {
    struct large_calls *large = calloc(1, sizeof *large);
    if (!large) return NULL;
    large->loop = loop;
    queue_init(&large->waiting);
    return large;
}

void large_calls_free(struct large_calls *large) {
    free(large);
}

/* On any thread. */
static void parse(struct parse *p) {
    const ProtobufCMessageDescriptor *type = &mesos__v1__scheduler__call__descriptor;
    const struct http_request *r = p->call.request;
    ProtobufCMessage *message = NULL;
    p->rc = p->encoding == ENCODING_JSON ? json_parse(type, r->body, r->body_len, &p->arena, &message, &p->err)
                                         : protobuf_parse(type, r->body, r->body_len, 0, &p->arena, &message, &p->err);
    p->message = (Mesos__V1__Scheduler__Call *)message;
    if (p->rc == 0) p->rc = validate_call(p->message, &p->err);
}

static void finish(struct parse *p) {
    if (p->rc)
        call_reply_text(&p->call, p->rc == ERR_LIMIT ? 413 : p->rc == ERR_NOMEM ? 503 : 400, p->err.text);
    else
        p->on_parsed(&p->call, p->message, &p->arena);
    arena_done(&p->arena);
}

static void on_work(uv_work_t *work) {
    parse(work->data);
}

static void begin_next(struct large_calls *large);

static void on_worked(uv_work_t *work, int status) {
    struct parse *p = work->data;
    const struct leader *lead = p->call.lead;
    (void)status; /* nobody cancels it */
    p->call.modules->large_calls->active--;
    begin_next(p->call.modules->large_calls);
    if (lead->current && !replica_handing_over(lead->replica)) {
        finish(p);
    } else {
        call_reply_elsewhere(&p->call);
        arena_done(&p->arena);
    }
    free(p);
}

static void begin_next(struct large_calls *large) {
    while (large->active < ACTIVE_MAX && !queue_empty(&large->waiting)) {
        struct parse *p = QUEUE_ENTRY(large->waiting.next, struct parse, on_list);
        queue_remove(&p->on_list);
        http_exchange_on_closed(p->call.x, NULL, NULL);
        large->active++;
        if (uv_queue_work(large->loop, &p->work, on_work, on_worked)) {
            on_work(&p->work);
            on_worked(&p->work, 0);
        }
    }
}

/* The server counts a body only while its connection lasts. So a call that waits without one must not keep its body. */
static void on_closed(void *ctx) {
    struct parse *p = ctx;
    queue_remove(&p->on_list);
    arena_done(&p->arena);
    free(p);
}

void call_parse(const struct call *call, enum encoding encoding, call_parsed on_parsed) {
    if (call->request->body_len <= HERE_MAX) {
        struct parse here = {.call = *call, .encoding = encoding, .on_parsed = on_parsed};
        arena_init(&here.arena, ARENA_MAX);
        parse(&here);
        finish(&here);
        return;
    }
    struct parse *p = malloc(sizeof *p);
    if (!p) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    *p = (struct parse){.call = *call, .encoding = encoding, .on_parsed = on_parsed};
    p->call.arena = NULL; /* it ends with the handler */
    p->work.data = p;
    arena_init(&p->arena, ARENA_MAX);
    queue_push(&call->modules->large_calls->waiting, &p->on_list);
    http_exchange_on_closed(call->x, on_closed, p);
    begin_next(call->modules->large_calls);
}
