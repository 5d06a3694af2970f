/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/recorder.h"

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
    recorder_done done;
    void *ctx;
};

struct recorder {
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

static void next_start(struct recorder *r);

/* ---- rounds ---- */

static void round_work(uv_work_t *work) {
    struct recorder *r = work->data;
    const struct disk_room disk = disk_room_of(r->work_fd);
    struct buf records;
    struct err err = {0};
    buf_init(&records, RECORDS_MAX);
    round_measure(r->round, r->before, r->work_fd, &disk, r->start_s, &records);
    r->failure = (struct err){0};
    if (records.len && history_store_add(r->store, r->start_s, &records, &disk, &r->omitted, &err)) r->failure = err;
    buf_done(&records);
}

static void changes_log(struct recorder *r) {
    if (r->failure.code && !r->was_failing)
        log_event(LOG_WARN, "history_not_written", "%s; new usage samples are kept in memory", r->failure.text);
    if (!r->failure.code && r->was_failing) log_event(LOG_INFO, "history_written", "usage samples are stored again");
    if (r->omitted && !r->was_omitting)
        log_event(LOG_WARN, "history_series_omitted", "%zu services exceed their role's share of the usage history",
                  r->omitted);
    r->was_failing = r->failure.code != 0;
    r->was_omitting = r->omitted > 0;
}

static void round_done(uv_work_t *work, int status) {
    struct recorder *r = work->data;
    (void)status; /* Nobody cancels it. */
    r->is_working = false;
    service_totals_add(&r->totals, r->round);
    changes_log(r);
    round_free(r->before);
    r->before = r->round;
    r->round = NULL;
    next_start(r);
}

static void round_start(struct recorder *r) {
    r->is_due = false;
    r->round = round_new(&r->sources);
    if (!r->round) return;
    r->round_mono_ms = clock_mono_ms();
    r->start_s = r->interval > 0 ? (r->interval - 1) * HISTORY_INTERVAL_S : 0;
    r->is_working = true;
    const int rc = uv_queue_work(r->loop, &r->work, round_work, round_done);
    CHECK(rc == 0);
}

/* The timer may fire a moment early, and then fires again. */
static void on_timer(uv_timer_t *timer) {
    struct recorder *r = timer->data;
    const uint64_t now_ms = clock_wall_ms();
    (void)uv_timer_start(timer, on_timer, USAGE_INTERVAL_MS - now_ms % USAGE_INTERVAL_MS, 0);
    if (now_ms / USAGE_INTERVAL_MS == r->interval) return;
    r->interval = now_ms / USAGE_INTERVAL_MS;
    r->is_due = !r->round_mono_ms || clock_mono_ms() - r->round_mono_ms >= INTERVAL_MIN_MS;
    next_start(r);
}

/* ---- queries ---- */

static struct request *request_take(struct recorder *r) {
    struct request *request = QUEUE_ENTRY(r->waiting.next, struct request, in_waiting);
    queue_remove(&request->in_waiting);
    r->waiting_count--;
    return request;
}

static void request_end(struct request *request, bool has_response) {
    request->done(request->ctx, has_response ? &request->response : NULL);
    buf_done(&request->response);
    free(request);
}

static void query_work(uv_work_t *work) {
    struct recorder *r = work->data;
    history_query_run(r->store, &r->request->query, &r->request->response);
}

static void query_done(uv_work_t *work, int status) {
    struct recorder *r = work->data;
    (void)status;
    request_end(r->request, !r->request->response.failed);
    r->request = NULL;
    r->is_working = false;
    next_start(r);
}

static void next_start(struct recorder *r) {
    if (r->is_working || r->is_closing) return;
    if (r->is_due) round_start(r);
    if (r->is_working || r->waiting_count == 0) return;
    r->request = request_take(r);
    r->is_working = true;
    const int rc = uv_queue_work(r->loop, &r->work, query_work, query_done);
    CHECK(rc == 0);
}

bool recorder_ask(struct recorder *r, const struct history_query *query, recorder_done done, void *ctx) {
    struct request *request = !r->is_closing && r->waiting_count < QUERIES_MAX ? malloc(sizeof *request) : NULL;
    if (!request) return false;
    *request = (struct request){.query = *query, .done = done, .ctx = ctx};
    buf_init(&request->response, RESPONSE_MAX);
    queue_push(&r->waiting, &request->in_waiting);
    r->waiting_count++;
    next_start(r);
    return true;
}

const struct service_totals *recorder_totals(const struct recorder *r) {
    return &r->totals;
}

struct recorder *recorder_open(uv_loop_t *loop, int work_fd, const struct round_sources *sources) {
    struct recorder *r = calloc(1, sizeof *r);
    if (!r) return NULL;
    r->store = history_store_new(work_fd);
    if (!r->store) {
        free(r);
        return NULL;
    }
    r->loop = loop;
    r->work_fd = work_fd;
    r->sources = *sources;
    queue_init(&r->waiting);
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r->work.data = r;
    (void)uv_timer_start(&r->timer, on_timer, 0, 0);
    return r;
}

void recorder_close(struct recorder *r) {
    r->is_closing = true;
    uv_close((uv_handle_t *)&r->timer, NULL);
    while (r->waiting_count > 0)
        request_end(request_take(r), false);
}

void recorder_free(struct recorder *r) {
    CHECK(r->is_closing && !r->is_working);
    service_totals_done(&r->totals);
    round_free(r->before);
    history_store_free(r->store);
    free(r);
}
