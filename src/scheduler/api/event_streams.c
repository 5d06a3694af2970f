/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/event_streams.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/api/access.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/now_line.h"
#include "scheduler/events/cursor.h"

#define TURN_US       1000 /* of work, then the loop goes on */
#define PAUSE_BUSY_MS 5    /* between two turns while a reader is behind */
#define PAUSE_IDLE_MS 25
#define HEARTBEAT_MS  2000
#define BACKLOG_BYTES (64u << 10) /* a reader for whom this much waits is passed over */
#define LINES_BYTES   (1u << 20)

struct stream {
    struct queue in_turn;
    struct event_streams *all;
    struct http_exchange *x;
    const struct caller *caller;
    struct event_cursor cursor;
    uint64_t told_ms;    /* when it last got a line with a position */
    uint64_t now_number; /* of the last line `now` that it got */
};

struct event_streams {
    struct master_parts *parts;
    struct queue turns; /* struct stream.in_turn; the first is served next */
    unsigned count;
    bool stopped;
    uv_timer_t timer;
    struct now_line now;
    struct buf lines; /* scratch */
};

static void stream_free(void *ctx) {
    struct stream *s = ctx;
    queue_remove(&s->in_turn);
    s->all->count--;
    free(s);
}

/* Adds the lines that do not come from the log. */
static void stream_extras(struct stream *s, uint64_t now_ms, struct buf *lines) {
    struct now_line *now = &s->all->now;
    if (lines->len == 0 && now_ms - s->told_ms >= HEARTBEAT_MS)
        event_cursor_heartbeat(&s->cursor, s->all->parts->lead->leader_id, lines);
    if (lines->len > 0) s->told_ms = now_ms;
    if (!s->cursor.query.now) return;
    now_line_refresh(now, now_ms);
    const struct buf *text = caller_may(s->caller, RIGHT_VIEW) ? &now->text : &now->without_alarms;
    if (s->now_number != now->number) (void)buf_append(lines, text->data, text->len);
    s->now_number = now->number;
}

/* Does one step, which may end and free the stream. Returns whether it has more to do. */
static bool stream_serve(struct stream *s, uint64_t now_ms) {
    struct buf *lines = &s->all->lines;
    if (http_stream_backlog(s->x) >= BACKLOG_BYTES && !http_stream_has_room(s->x, 1, BACKLOG_BYTES)) return false;
    buf_clear(lines);
    enum event_step step = event_cursor_step(&s->cursor, &s->all->parts->events, lines);
    if (s->cursor.started && s->cursor.query.follow) stream_extras(s, now_ms, lines);
    if (lines->failed || (lines->len > 0 && http_stream_chunk(s->x, lines->data, lines->len) != 0))
        http_abort(s->x); /* going on would leave a gap */
    else if (step == EVENT_STEP_END)
        http_stream_end(s->x);
    else
        return step == EVENT_STEP_MORE;
    stream_free(s);
    return false;
}

static void on_turn(uv_timer_t *timer) {
    struct event_streams *all = timer->data;
    uint64_t now_ms = clock_mono_ms(), until_us = clock_mono_us() + TURN_US;
    unsigned due = all->count; /* streams that may have something to do */
    while (due > 0 && clock_mono_us() < until_us) {
        struct stream *s = QUEUE_ENTRY(all->turns.next, struct stream, in_turn);
        queue_remove(&s->in_turn);
        queue_push(&all->turns, &s->in_turn);
        due = stream_serve(s, now_ms) ? all->count : due - 1;
    }
    if (all->count > 0) CHECK(uv_timer_start(timer, on_turn, due > 0 ? PAUSE_BUSY_MS : PAUSE_IDLE_MS, 0) == 0);
}

/* Another principal may have used an id or a name before. So events count only from the record's creation on. */
static bool is_visible(const void *ctx, const struct cluster_event *event) {
    const struct stream *s = ctx;
    const struct state *state = s->all->parts->lead->state;
    const char *framework = event->texts[EVENT_FRAMEWORK], *name = event->texts[EVENT_SERVICE];
    if (framework) {
        const struct framework *f = state_framework_by_id(state, framework);
        return f && f->registered_wall_ms <= event->wall_ms && caller_sees_framework(s->caller, f);
    }
    if (!name)
        return event->type != EVENT_config_changed && event->type != EVENT_role_changed &&
               event->type < EVENT_volume_created;
    const struct service *service = state_service_by_name(state, name);
    return service && service->created_wall_ms <= event->wall_ms &&
           caller_sees_framework(s->caller, state_framework(state, service->framework));
}

static void stream_open(struct event_streams *all, const struct call *call, const struct event_query *query) {
    static const struct http_field fields[] = {
        {"Content-Type", "application/x-ndjson"}, {"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}};
    struct stream *s = malloc(sizeof *s);
    if (!s) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    *s = (struct stream){.all = all, .x = call->x, .caller = call->caller, .now_number = all->now.number};
    event_cursor_init(&s->cursor, query, &all->parts->events, call->lead->config->replica.node_id,
                      state_incarnation(call->lead->state));
    if (!caller_may(s->caller, RIGHT_VIEW)) {
        s->cursor.query.visible = is_visible;
        s->cursor.query.visible_ctx = s;
    }
    queue_push(&all->turns, &s->in_turn);
    if (all->count++ == 0) CHECK(uv_timer_start(&all->timer, on_turn, PAUSE_BUSY_MS, 0) == 0);
    http_exchange_on_closed(s->x, stream_free, s);
    http_stream_begin(s->x, 200, fields, sizeof fields / sizeof *fields);
}

void serve_stream_events(struct call *call) {
    struct event_streams *all = call->modules->event_streams;
    unsigned max = call_streams_max(call, EVENT_STREAMS_MAX);
    struct event_query query;
    struct err err;
    if (event_query_parse(call->request->query, http_query_get, &query, &err) != 0)
        call_reply_text(call, 400, err.text);
    else if (all->stopped || call->parts->applied.entry == 0)
        reply_unavailable(call->x, "This master is starting or stopping: try another master");
    else if (all->count >= max || !call_share_take(call, SHARE_EVENT_STREAMS, 1, all->count, max))
        reply_unavailable(call->x, "This master has too many event stream clients: try another master");
    else
        stream_open(all, call, &query);
}

struct event_streams *event_streams_new(struct master_parts *parts, struct http_server *server) {
    struct event_streams *all = calloc(1, sizeof *all);
    CHECK(all && uv_timer_init(parts->loop, &all->timer) == 0);
    all->parts = parts;
    all->timer.data = all;
    queue_init(&all->turns);
    now_line_init(&all->now, parts, server);
    buf_init(&all->lines, LINES_BYTES);
    return all;
}

void event_streams_stop(struct event_streams *all) {
    all->stopped = true;
    for (struct queue *at = all->turns.next, *next; at != &all->turns; at = next) {
        struct stream *s = QUEUE_ENTRY(at, struct stream, in_turn);
        next = at->next;
        http_abort(s->x);
        stream_free(s);
    }
    now_line_done(&all->now);
    buf_done(&all->lines);
}

static void on_timer_closed(uv_handle_t *timer) {
    free(timer->data);
}

void event_streams_close(struct event_streams *all) {
    CHECK(all->stopped);
    uv_close((uv_handle_t *)&all->timer, on_timer_closed);
}
