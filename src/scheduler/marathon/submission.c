/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/marathon/submission.h"

#include <stdio.h>
#include <stdlib.h>

#include "scheduler/marathon/planned.h"

#define HERE_BYTES       (16u << 10) /* that the state thread reads itself, in a few milliseconds at most */
#define DEFINITION_BYTES 2048        /* that the defaults of an app are worth */

static void body_drop(struct submission *s) {
    json_decref(s->body);
    s->body = NULL;
    s->d.group = NULL;
    group_done(&s->group);
}

struct remains {
    uv_work_t request;
    json_t *body, *briefs;
    struct group group;
};

static void remains_drop(uv_work_t *request) {
    struct remains *remains = (struct remains *)request;
    json_decref(remains->body);
    json_decref(remains->briefs);
    group_done(&remains->group);
}

static void remains_dropped(uv_work_t *request, int status) {
    (void)status; /* nobody cancels it */
    free(request);
}

/* To free a large body takes as long as to parse it. */
static void body_drop_aside(struct submission *s) {
    struct remains *remains = malloc(sizeof *remains);
    if (!remains) return;
    *remains = (struct remains){.body = s->body, .briefs = json_array(), .group = s->group};
    for (struct planned *p = s->d.planned; p < s->d.planned + s->d.count; p++) {
        (void)json_array_append_new(remains->briefs, p->brief); /* which frees it if it fails */
        p->brief = NULL;
    }
    if (uv_queue_work(s->aside.call.parts->loop, &remains->request, remains_drop, remains_dropped)) {
        json_decref(remains->briefs);
        free(remains);
        return;
    }
    s->body = NULL;
    s->group = (struct group){0};
}

static void release(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    if (s->large) body_drop_aside(s);
    deploy_done(&s->d);
    body_drop(s);
    json_decref(s->ids);
}

static void order(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    planned_order(&s->d, s->ids);
    json_decref(s->ids);
    s->ids = NULL;
}

static void ordered(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    deploy_resume(&s->d);
    deploy_end(&s->d);
}

static void define(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    planned_define(&s->d);
    body_drop(s);
}

static void defined(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    deploy_resume(&s->d);
    if (deploy_is_refused(&s->d) || s->d.report.faults.count) {
        deploy_end(&s->d);
        return;
    }
    s->ids = planned_have_dependencies(&s->d) ? deploy_ids(&s->d) : NULL;
    aside_run(aside, s->ids != NULL, order, ordered);
}

static void parse(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    const struct http_request *r = aside->call.request;
    s->body = value_read(r->body, r->body_len, APP_TEXT_MAX, &s->d.report);
    if (s->body && s->prepare) s->prepare(s);
}

static void parsed(struct aside *aside) {
    struct submission *s = (struct submission *)aside;
    if (!s->body) {
        reply_faults(aside->call.x, &s->d.report);
        return;
    }
    s->collect(s);
    size_t bytes = aside->call.request->body_len + s->d.stored_bytes + DEFINITION_BYTES * s->d.definitions;
    if (s->d.definitions)
        aside_run(aside, bytes > HERE_BYTES, define, defined);
    else
        deploy_end(&s->d);
}

void submission_begin(const struct call *call, const char *id, void (*prepare)(struct submission *s),
                      void (*collect)(struct submission *s)) {
    struct submission *s = aside_new(call, sizeof *s, CALL_ANSWER_MAX);
    if (!s) return;
    s->aside.release = release;
    s->prepare = prepare;
    s->collect = collect;
    (void)snprintf(s->id, sizeof s->id, "%s", id);
    deploy_init(&s->d, &s->aside.call);
    s->large = call->request->body_len > HERE_BYTES;
    aside_run(&s->aside, s->large, parse, parsed);
}
