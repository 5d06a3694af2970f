/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/listings.h"

#include <stdlib.h>

static void first_begin(struct agent_process *a);

static void first_drop(struct agent_process *a) {
    struct listing *l = a->listings;
    a->listings = l->next;
    inventory_done(&l->inventory);
    buf_done(&l->response.body);
    free(l);
}

static void on_work(uv_work_t *work) {
    struct listing *l = work->data;
    l->write(l);
}

static void on_worked(uv_work_t *work, int status) {
    struct listing *l = work->data;
    struct agent_process *a = l->agent;
    (void)status; /* nobody cancels it */
    if (l->call.type)
        operator_response_send(&l->call, &l->response);
    else
        http_reply_buffer(l->call.x, "application/json", &l->response.body);
    first_drop(a);
    first_begin(a);
}

static bool listing_begin(struct agent_process *a, struct listing *l) {
    if (a->stopping || !inventory_take(&l->inventory, &a->store, engine_tasks(a->engine), &a->scope.groups))
        return false;
    buf_init(&l->response.body, OPERATOR_ANSWER_BYTES_MAX);
    json_writer_init(&l->json, &l->response.body);
    if (l->call.type) (void)operator_response_begin(&l->call, &l->response);
    if (l->begin) l->begin(l, a);
    return uv_queue_work(&a->loop, &l->work, on_work, on_worked) == 0;
}

static void first_begin(struct agent_process *a) {
    while (a->listings && !listing_begin(a, a->listings)) {
        http_reply_text(a->listings->call.x, 503, "The agent is stopping, or short of memory: ask again later");
        first_drop(a);
    }
}

void listing_ask(struct agent_process *a, const struct listing *wanted) {
    struct listing **last = &a->listings;
    unsigned waiting = 0;
    for (; *last; last = &(*last)->next)
        waiting++;
    struct listing *l = waiting < LISTINGS_MAX ? malloc(sizeof *l) : NULL;
    if (!l) {
        http_reply_text(wanted->call.x, 503, "Too many requests wait for this agent's containers: ask again later");
        return;
    }
    *l = *wanted;
    l->agent = a;
    l->work.data = l;
    *last = l;
    if (waiting == 0) first_begin(a);
}
