/* SPDX-License-Identifier: Apache-2.0
 * Plans, starts and reports drills. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/drills/admission.h"
#include "scheduler/drills/report.h"
#include "wire/protobuf.h"

void serve_list_drills(struct call *call) {
    const struct state *state = call->lead->state;
    Conclave__DrillApi__Drills list = CONCLAVE__DRILL_API__DRILLS__INIT;
    for (const struct drill *d = state_drill_latest(state); d; d = state_drill(state, d->number - 1))
        FIELD_APPEND(call->arena, &list, drills, drill_report_brief(d, call->arena));
    reply_message(call->x, &list.base);
}

void serve_get_drill(struct call *call) {
    const struct drill *drill = state_drill(call->lead->state, call->args->number);
    if (drill)
        reply_message(call->x, &drill_report(drill, call->arena)->base);
    else
        call_reply_format(call, 404, "Drill %" PRIu64 " was not found; see conclave drill ls", call->args->number);
}

struct drill_call { /* waits for the reader's survey */
    struct call call;
    struct arena arena;
    const Conclave__DrillApi__Request *request;
    struct reader_request *survey;
    uint32_t kind;
    uint64_t term;
};

static void drill_call_free(void *ctx) {
    struct drill_call *c = ctx;
    if (c->survey) reader_forget(c->survey);
    arena_done(&c->arena);
    free(c);
}

static void drill_start(struct drill_call *c, const Conclave__Drill__Survey *survey) {
    const struct call *call = &c->call;
    Conclave__DrillApi__Started started = CONCLAVE__DRILL_API__STARTED__INIT;
    DrillReport *plan = survey->plan;
    drill_admit(drills_host(call->parts->drills), c->request, survey, &c->arena);
    if (call->args->dry_run) {
        started.plan = plan;
        reply_message(call->x, &started.base);
    } else if (plan->refusal) {
        call_reply_format(call, 409, "Cannot start the drill: %s", plan->refusal);
    } else {
        const ProtobufCBinaryData packed = builder_pack(&c->arena, &plan->base);
        call_propose(call,
                     COMMAND(drill_begin, .kind = c->kind, .target = plan->target, .n_agents = survey->n_agents,
                             .agents = survey->agents, .duration_ms = plan->duration_ms,
                             .user = (char *)call->principal, .plan = packed),
                     NULL);
    }
}

static void on_survey(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct drill_call *c = ctx;
    const struct call *call = &c->call;
    const Conclave__Drill__Survey *survey =
        rc ? NULL : protobuf_load(&conclave__drill__survey__descriptor, answer->data, answer->len, &c->arena);
    if (rc == 0) reader_answer_release(answer);
    c->survey = NULL;
    http_exchange_on_closed(call->x, NULL, NULL);
    if (!call->lead->current || call->lead->term != c->term)
        call_reply_elsewhere(call);
    else if (!survey)
        reply_unavailable(call->x, rc ? why : "Out of memory");
    else if (!survey->plan)
        call_reply_format(call, 404, "No active %s '%s' was found; see conclave agent ls", c->request->kind,
                          c->request->target ? c->request->target : "");
    else
        drill_start(c, survey);
    drill_call_free(c);
}

static void survey_ask(struct drill_call *c) {
    struct question question;
    struct err err = {0};
    if (drill_question_make(c->request, &question, &err)) {
        call_reply_text(&c->call, 400, err.text);
        return;
    }
    c->kind = question.drill_kind;
    c->survey = reader_ask(c->call.parts->reader, &question, on_survey, c);
    if (!c->survey) reply_unavailable(c->call.x, "Out of memory");
}

void serve_start_drill(struct call *call) {
    struct drill_call *c = malloc(sizeof *c);
    CHECK(c);
    *c = (struct drill_call){.call = *call, .term = call->lead->term};
    arena_init(&c->arena, DRILL_ARENA_BYTES);
    c->call.arena = &c->arena;
    c->request = call_body_or_reply(&c->call);
    if (c->request) survey_ask(c);
    if (c->survey)
        http_exchange_on_closed(call->x, drill_call_free, c);
    else
        drill_call_free(c);
}
