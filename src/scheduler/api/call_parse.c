/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/call_parse.h"

#include "scheduler/api/aside.h"
#include "scheduler/frameworks/validate.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define ARENA_MAX (32u << 20) /* memory of one message */
#define HERE_MAX  (64u << 10) /* bytes of a body that is parsed at once: less than a millisecond */
/* The largest change of an operator, a schedule of 2,000 windows, takes a third of it. */
#define BODY_ARENA_MAX (4u << 20)

struct parse {
    struct aside aside;
    enum encoding encoding;
    call_parsed on_parsed;
    Mesos__V1__Scheduler__Call *message;
    int rc;
    struct err err;
    void (*next)(struct call *call, void *ctx), (*release)(void *ctx), *ctx; /* of call_continue */
};

bool call_is_large(const struct call *call) {
    return call->request->body_len > HERE_MAX;
}

static void parse(struct aside *aside) {
    struct parse *p = (struct parse *)aside;
    const ProtobufCMessageDescriptor *type = &mesos__v1__scheduler__call__descriptor;
    const struct http_request *r = aside->call.request;
    ProtobufCMessage *message = NULL;
    p->rc = p->encoding == ENCODING_JSON
                ? json_parse(type, r->body, r->body_len, &aside->arena, &message, &p->err)
                : protobuf_parse(type, r->body, r->body_len, 0, &aside->arena, &message, &p->err);
    p->message = (Mesos__V1__Scheduler__Call *)message;
    if (p->rc == 0) p->rc = validate_call(p->message, &p->err);
}

static void finish(struct aside *aside) {
    struct parse *p = (struct parse *)aside;
    if (p->rc)
        call_reply_text(&aside->call, p->rc == ERR_LIMIT ? 413 : p->rc == ERR_NOMEM ? 503 : 400, p->err.text);
    else
        p->on_parsed(&aside->call, p->message, &aside->arena);
}

void call_parse(const struct call *call, enum encoding encoding, call_parsed on_parsed) {
    struct parse *p = aside_new(call, sizeof *p, ARENA_MAX);
    if (!p) return;
    p->aside.redirects = true;
    p->encoding = encoding;
    p->on_parsed = on_parsed;
    aside_run(&p->aside, call_is_large(call), parse, finish);
}

static void nothing_do(struct aside *aside) {
    (void)aside;
}

static void next_call(struct aside *aside) {
    struct parse *p = (struct parse *)aside;
    p->next(&aside->call, p->ctx);
}

static void release_call(struct aside *aside) {
    struct parse *p = (struct parse *)aside;
    p->release(p->ctx);
}

void call_continue(struct call *call, void (*next)(struct call *call, void *ctx), void (*release)(void *ctx),
                   void *ctx) {
    struct parse *p = (struct parse *)call; /* The call is the first member of its aside. */
    p->next = next;
    p->release = release;
    p->ctx = ctx;
    p->aside.release = release_call;
    aside_run(&p->aside, true, nothing_do, next_call);
}

struct body {
    struct aside aside;
    const ProtobufCMessageDescriptor *type;
    bool exact;
    body_parsed on_parsed;
    ProtobufCMessage *message;
    int rc;
    struct err err;
};

static void body_parse(struct aside *aside) {
    struct body *b = (struct body *)aside;
    const struct http_request *r = aside->call.request;
    b->rc =
        (b->exact ? json_parse_exact : json_parse)(b->type, r->body, r->body_len, &aside->arena, &b->message, &b->err);
}

static void body_finish(struct aside *aside) {
    struct body *b = (struct body *)aside;
    if (b->rc == ERR_LIMIT)
        call_reply_text(&aside->call, 413, "The request body has too many values: split it into several requests");
    else if (b->rc)
        call_reply_text(&aside->call, 400, b->err.text);
    else
        b->on_parsed(&aside->call, b->message);
}

void call_parse_json(const struct call *call, bool exact, body_parsed on_parsed) {
    struct body *b = aside_new(call, sizeof *b, BODY_ARENA_MAX);
    if (!b) return;
    b->type = call->operation->request;
    b->exact = exact;
    b->on_parsed = on_parsed;
    aside_run(&b->aside, call_is_large(call), body_parse, body_finish);
}
