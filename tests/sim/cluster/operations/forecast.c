/* SPDX-License-Identifier: Apache-2.0
 * The reader's thread is not simulated, so the real forecast of a roll is computed on the leader's own state. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/operations/roll/plan.h"
#include "scheduler/reader/answer.h"
#include "upkeep.h"

__typeof__(roll_forecast_ask) __wrap_roll_forecast_ask;
__typeof__(reader_forget) __real_reader_forget, __wrap_reader_forget;
__typeof__(reader_answer_release) __real_reader_answer_release, __wrap_reader_answer_release;

struct forecast_request {
    const struct master_parts *parts;
    reader_done done; /* NULL: the request was withdrawn */
    void *ctx;
};

static void forecast_answer(void *request) {
    const struct forecast_request r = *(struct forecast_request *)request;
    const struct question question = {.kind = QUESTION_ROLL, .encoding = ENCODING_JSON};
    const struct soft_sources sources = {.lead = r.parts->lead,
                                         .sessions = r.parts->sessions,
                                         .agents = r.parts->agents,
                                         .offers = r.parts->offers,
                                         .planning = r.parts->planning};
    struct soft soft;
    struct buf body;
    free(request);
    if (r.done == NULL) return;
    CHECK(soft_begin(&soft, &sources, answer_parts(&question)) == 0);
    (void)soft_more(&soft, &sources, UINT64_MAX);
    buf_init(&body, 1u << 20);
    answer_write(&question, &(struct view){.state = r.parts->lead->state, .soft = &soft}, &body);
    r.done(r.ctx, 0, NULL, &(struct reader_answer){.data = body.data, .len = body.len});
    buf_done(&body);
    soft_done(&soft);
}

struct reader_request *__wrap_roll_forecast_ask(const struct master_parts *parts, reader_done done, void *ctx) {
    struct forecast_request *r = malloc(sizeof *r);
    CHECK(r != NULL);
    *r = (struct forecast_request){parts, done, ctx};
    world_soon(shim_host, 5 * MS, forecast_answer, r);
    return (struct reader_request *)r;
}

/* All other questions of mode q are short (failover.c), and never reach the reader. */
void __wrap_reader_forget(struct reader_request *request) {
    if (shim_host->c->upkeep != NULL)
        ((struct forecast_request *)request)->done = NULL;
    else
        __real_reader_forget(request);
}

void __wrap_reader_answer_release(struct reader_answer *answer) {
    if (shim_host->c->upkeep == NULL) __real_reader_answer_release(answer);
}
