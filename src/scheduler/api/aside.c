/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/aside.h"
#include "scheduler/api/changes/resend.h"
#include "scheduler/api/write_gate.h"
#include "scheduler/node/write_window.h"

#include <stdlib.h>

#define ACTIVE_MAX 2
#define COST_MIN   (32u << 10) /* a small body can also take long, or produce a large command */

struct large_calls {
    uv_loop_t *loop;
    struct queue waiting;
    unsigned active;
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

void *aside_new(const struct call *call, size_t size, size_t arena_max) {
    struct aside *aside = calloc(1, size);
    if (!aside) {
        reply_unavailable(call->x, "Out of memory");
        return NULL;
    }
    aside->call = *call;
    aside->call.arena = &aside->arena;
    aside->request.data = aside;
    arena_init(&aside->arena, arena_max);
    return aside;
}

static void run_end(struct aside *aside) {
    if (--aside->runs > 0) return;
    if (aside->release) aside->release(aside);
    arena_done(&aside->arena);
    free(aside);
}

static void window_leave(const struct aside *aside) {
    write_window_leave(leader_write_window(aside->call.lead), aside->cost);
    write_gate_wake(aside->call.modules->write_gate);
}

static void on_work(uv_work_t *request) {
    struct aside *aside = request->data;
    aside->work(aside);
}

static void begin_next(struct large_calls *large);

static void on_worked(uv_work_t *request, int status) {
    struct aside *aside = request->data;
    const struct leader *lead = aside->call.lead;
    (void)status; /* nobody cancels it */
    window_leave(aside);
    aside->call.modules->large_calls->active--;
    begin_next(aside->call.modules->large_calls);
    bool leads = lead->current && !replica_handing_over(lead->replica);
    if (!leads && aside->redirects)
        call_reply_elsewhere(&aside->call);
    else if (!leads)
        reply_proposal_refused(aside->call.x, ERR_NOT_LEADER);
    else if (!resend_serve(&aside->call)) /* Another attempt may have been proposed in the meantime. */
        aside->finish(aside);
    run_end(aside);
}

static void begin_next(struct large_calls *large) {
    while (large->active < ACTIVE_MAX && !queue_empty(&large->waiting)) {
        struct aside *aside = QUEUE_ENTRY(large->waiting.next, struct aside, on_list);
        queue_remove(&aside->on_list);
        http_exchange_on_closed(aside->call.x, NULL, NULL);
        large->active++;
        if (uv_queue_work(large->loop, &aside->request, on_work, on_worked)) {
            on_work(&aside->request);
            on_worked(&aside->request, 0);
        }
    }
}

/* The server counts a body only while its connection lasts. So a call that waits without one must not keep its body. */
static void on_closed(void *ctx) {
    struct aside *aside = ctx;
    queue_remove(&aside->on_list);
    window_leave(aside);
    run_end(aside);
}

void aside_run(struct aside *aside, bool large, aside_step work, aside_step finish) {
    aside->runs++;
    if (!large) {
        work(aside);
        finish(aside);
        run_end(aside);
        return;
    }
    aside->work = work;
    aside->finish = finish;
    size_t bytes = aside->call.request->body_len;
    aside->cost = write_cost(bytes > COST_MIN ? bytes : COST_MIN);
    write_window_enter(leader_write_window(aside->call.lead), aside->cost);
    queue_push(&aside->call.modules->large_calls->waiting, &aside->on_list);
    http_exchange_on_closed(aside->call.x, on_closed, aside);
    begin_next(aside->call.modules->large_calls);
}
