/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/history.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/queue.h"

#define QUERIES_MAX     64
#define RECORDS_MAX     (64u << 20)
#define RESPONSE_MAX    (32u << 20)
#define INTERVAL_MIN_MS 1000 /* The kernel's counters are too coarse for less. */

struct request {
    struct queue in_waiting;
    struct history_query query;
    struct buf response;
    history_done done;
    void *ctx;
};

struct history {
    uv_loop_t *loop;
    int work_fd;
    struct round_sources sources;
    uv_timer_t timer;
    struct service_totals totals;
    struct queue waiting;
    size_t waiting_count;
    uint64_t interval, round_mono_ms; /* of the last round: the wall clock in intervals, and when it began */
    bool is_due, is_working, is_closing;
    bool was_failing, was_omitting;

    /* While a job runs, the pool owns the rest. */
    uv_work_t work;
    struct history_store *store;
    struct request *request;
    struct round *round, *before;
    uint64_t start_s;
    size_t omitted;
    struct err failure;
};

static void next_start(struct history *h);

/* ---- rounds ---- */

static void round_work(uv_work_t *work) {
    struct history *h = work->data;
    const struct disk_room disk = disk_room_of(h->work_fd);
    struct buf records;
    struct err err = {0};
    buf_init(&records, RECORDS_MAX);
    round_measure(h->round, h->before, h->work_fd, &disk, h->start_s, &records);
    h->failure = (struct err){0};
    if (records.len && history_store_add(h->store, h->start_s, &records, &disk, &h->omitted, &err)) h->failure = err;
    buf_done(&records);
}

static void changes_log(struct history *h) {
    if (h->failure.code && !h->was_failing)
        log_event(LOG_WARN, "history_not_written", "%s; new usage samples are kept in memory", h->failure.text);
    if (!h->failure.code && h->was_failing) log_event(LOG_INFO, "history_written", "usage samples are stored again");
    if (h->omitted && !h->was_omitting)
        log_event(LOG_WARN, "history_series_omitted", "%zu services exceed their role's share of the usage history",
                  h->omitted);
    h->was_failing = h->failure.code != 0;
    h->was_omitting = h->omitted > 0;
}

static void round_done(uv_work_t *work, int status) {
    struct history *h = work->data;
    (void)status; /* Nobody cancels it. */
    h->is_working = false;
    service_totals_add(&h->totals, h->round);
    changes_log(h);
    round_free(h->before);
    h->before = h->round;
    h->round = NULL;
    next_start(h);
}

static void round_start(struct history *h) {
    h->is_due = false;
    h->round = round_new(&h->sources);
    if (!h->round) return;
    h->round_mono_ms = clock_mono_ms();
    h->start_s = h->interval > 0 ? (h->interval - 1) * HISTORY_INTERVAL_S : 0;
    h->is_working = true;
    const int rc = uv_queue_work(h->loop, &h->work, round_work, round_done);
    CHECK(rc == 0);
}

/* The timer may fire a moment early, and then fires again. */
static void on_timer(uv_timer_t *timer) {
    struct history *h = timer->data;
    const uint64_t now_ms = clock_wall_ms();
    (void)uv_timer_start(timer, on_timer, USAGE_INTERVAL_MS - now_ms % USAGE_INTERVAL_MS, 0);
    if (now_ms / USAGE_INTERVAL_MS == h->interval) return;
    h->interval = now_ms / USAGE_INTERVAL_MS;
    h->is_due = !h->round_mono_ms || clock_mono_ms() - h->round_mono_ms >= INTERVAL_MIN_MS;
    next_start(h);
}

/* ---- queries ---- */

static struct request *request_take(struct history *h) {
    struct request *request = QUEUE_ENTRY(h->waiting.next, struct request, in_waiting);
    queue_remove(&request->in_waiting);
    h->waiting_count--;
    return request;
}

static void request_end(struct request *request, bool has_response) {
    request->done(request->ctx, has_response ? &request->response : NULL);
    buf_done(&request->response);
    free(request);
}

static void query_work(uv_work_t *work) {
    struct history *h = work->data;
    history_query_run(h->store, &h->request->query, &h->request->response);
}

static void query_done(uv_work_t *work, int status) {
    struct history *h = work->data;
    (void)status;
    request_end(h->request, !h->request->response.failed);
    h->request = NULL;
    h->is_working = false;
    next_start(h);
}

static void next_start(struct history *h) {
    if (h->is_working || h->is_closing) return;
    if (h->is_due) round_start(h);
    if (h->is_working || h->waiting_count == 0) return;
    h->request = request_take(h);
    h->is_working = true;
    const int rc = uv_queue_work(h->loop, &h->work, query_work, query_done);
    CHECK(rc == 0);
}

bool history_ask(struct history *h, const struct history_query *query, history_done done, void *ctx) {
    struct request *request = !h->is_closing && h->waiting_count < QUERIES_MAX ? malloc(sizeof *request) : NULL;
    if (!request) return false;
    *request = (struct request){.query = *query, .done = done, .ctx = ctx};
    buf_init(&request->response, RESPONSE_MAX);
    queue_push(&h->waiting, &request->in_waiting);
    h->waiting_count++;
    next_start(h);
    return true;
}

const struct service_totals *history_totals(const struct history *h) {
    return &h->totals;
}

struct history *history_open(uv_loop_t *loop, int work_fd, const struct round_sources *sources) {
    struct history *h = calloc(1, sizeof *h);
    if (!h) return NULL;
    h->store = history_store_new(work_fd);
    if (!h->store) {
        free(h);
        return NULL;
    }
    h->loop = loop;
    h->work_fd = work_fd;
    h->sources = *sources;
    queue_init(&h->waiting);
    (void)uv_timer_init(loop, &h->timer);
    h->timer.data = h->work.data = h;
    (void)uv_timer_start(&h->timer, on_timer, 0, 0);
    return h;
}

void history_close(struct history *h) {
    h->is_closing = true;
    uv_close((uv_handle_t *)&h->timer, NULL);
    while (h->waiting_count > 0)
        request_end(request_take(h), false);
}

void history_free(struct history *h) {
    CHECK(h->is_closing && !h->is_working);
    service_totals_done(&h->totals);
    round_free(h->before);
    history_store_free(h->store);
    free(h);
}
