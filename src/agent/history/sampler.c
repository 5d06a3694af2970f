/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/sampler.h"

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
    sampler_done done;
    void *ctx;
};

struct sampler {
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

static void next_start(struct sampler *s);

/* ---- rounds ---- */

static void round_work(uv_work_t *work) {
    struct sampler *s = work->data;
    const struct disk_room disk = disk_room_of(s->work_fd);
    struct buf records;
    struct err err = {0};
    buf_init(&records, RECORDS_MAX);
    round_measure(s->round, s->before, s->work_fd, &disk, s->start_s, &records);
    s->failure = (struct err){0};
    if (records.len && history_store_add(s->store, s->start_s, &records, &disk, &s->omitted, &err)) s->failure = err;
    buf_done(&records);
}

static void changes_log(struct sampler *s) {
    if (s->failure.code && !s->was_failing)
        log_event(LOG_WARN, "history_not_written", "%s; new usage samples are kept in memory", s->failure.text);
    if (!s->failure.code && s->was_failing) log_event(LOG_INFO, "history_written", "usage samples are stored again");
    if (s->omitted && !s->was_omitting)
        log_event(LOG_WARN, "history_series_omitted", "%zu services exceed their role's share of the usage history",
                  s->omitted);
    s->was_failing = s->failure.code != 0;
    s->was_omitting = s->omitted > 0;
}

static void round_done(uv_work_t *work, int status) {
    struct sampler *s = work->data;
    (void)status; /* Nobody cancels it. */
    s->is_working = false;
    service_totals_add(&s->totals, s->round);
    changes_log(s);
    round_free(s->before);
    s->before = s->round;
    s->round = NULL;
    next_start(s);
}

static void round_start(struct sampler *s) {
    s->is_due = false;
    s->round = round_new(&s->sources);
    if (!s->round) return;
    s->round_mono_ms = clock_mono_ms();
    s->start_s = s->interval > 0 ? (s->interval - 1) * HISTORY_INTERVAL_S : 0;
    s->is_working = true;
    const int rc = uv_queue_work(s->loop, &s->work, round_work, round_done);
    CHECK(rc == 0);
}

/* The timer may fire a moment early, and then fires again. */
static void on_timer(uv_timer_t *timer) {
    struct sampler *s = timer->data;
    const uint64_t now_ms = clock_wall_ms();
    (void)uv_timer_start(timer, on_timer, USAGE_INTERVAL_MS - now_ms % USAGE_INTERVAL_MS, 0);
    if (now_ms / USAGE_INTERVAL_MS == s->interval) return;
    s->interval = now_ms / USAGE_INTERVAL_MS;
    s->is_due = !s->round_mono_ms || clock_mono_ms() - s->round_mono_ms >= INTERVAL_MIN_MS;
    next_start(s);
}

/* ---- queries ---- */

static struct request *request_take(struct sampler *s) {
    struct request *request = QUEUE_ENTRY(s->waiting.next, struct request, in_waiting);
    queue_remove(&request->in_waiting);
    s->waiting_count--;
    return request;
}

static void request_end(struct request *request, bool has_response) {
    request->done(request->ctx, has_response ? &request->response : NULL);
    buf_done(&request->response);
    free(request);
}

static void query_work(uv_work_t *work) {
    struct sampler *s = work->data;
    history_query_run(s->store, &s->request->query, &s->request->response);
}

static void query_done(uv_work_t *work, int status) {
    struct sampler *s = work->data;
    (void)status;
    request_end(s->request, !s->request->response.failed);
    s->request = NULL;
    s->is_working = false;
    next_start(s);
}

static void next_start(struct sampler *s) {
    if (s->is_working || s->is_closing) return;
    if (s->is_due) round_start(s);
    if (s->is_working || s->waiting_count == 0) return;
    s->request = request_take(s);
    s->is_working = true;
    const int rc = uv_queue_work(s->loop, &s->work, query_work, query_done);
    CHECK(rc == 0);
}

bool sampler_ask(struct sampler *s, const struct history_query *query, sampler_done done, void *ctx) {
    struct request *request = !s->is_closing && s->waiting_count < QUERIES_MAX ? malloc(sizeof *request) : NULL;
    if (!request) return false;
    *request = (struct request){.query = *query, .done = done, .ctx = ctx};
    buf_init(&request->response, RESPONSE_MAX);
    queue_push(&s->waiting, &request->in_waiting);
    s->waiting_count++;
    next_start(s);
    return true;
}

const struct service_totals *sampler_totals(const struct sampler *s) {
    return &s->totals;
}

struct sampler *sampler_open(uv_loop_t *loop, int work_fd, const struct round_sources *sources) {
    struct sampler *s = calloc(1, sizeof *s);
    if (!s) return NULL;
    s->store = history_store_new(work_fd);
    if (!s->store) {
        free(s);
        return NULL;
    }
    s->loop = loop;
    s->work_fd = work_fd;
    s->sources = *sources;
    queue_init(&s->waiting);
    (void)uv_timer_init(loop, &s->timer);
    s->timer.data = s->work.data = s;
    (void)uv_timer_start(&s->timer, on_timer, 0, 0);
    return s;
}

void sampler_close(struct sampler *s) {
    s->is_closing = true;
    uv_close((uv_handle_t *)&s->timer, NULL);
    while (s->waiting_count > 0)
        request_end(request_take(s), false);
}

void sampler_free(struct sampler *s) {
    CHECK(s->is_closing && !s->is_working);
    service_totals_done(&s->totals);
    round_free(s->before);
    history_store_free(s->store);
    free(s);
}
