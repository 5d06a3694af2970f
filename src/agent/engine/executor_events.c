/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/executors_private.h"
#include "base/clock.h"
#include "mesos/v1/executor.pb-c.h"

#define EVENT_BYTES_MAX   (4u << 20)
#define BACKLOG_BYTES_MAX (1u << 20)

static void on_closed(void *ctx) {
    struct executor *x = ctx;
    x->stream = NULL;
    x->waiting_since_ms = clock_mono_ms();
}

static void on_drained(void *ctx) {
    const struct executors *all = ctx;
    all->options.on_due(all->options.ctx);
}

void executor_stream_open(struct executor *x, struct http_exchange *exchange, enum encoding encoding) {
    const struct http_field type = {"Content-Type", encoding_type(encoding)};
    executor_stream_close(x);
    http_stream_begin(exchange, 200, &type, 1);
    http_exchange_on_closed(exchange, on_closed, x);
    x->stream = exchange;
    x->encoding = encoding;
}

void executor_stream_close(struct executor *x) {
    if (!x->stream) return;
    http_stream_end(x->stream);
    on_closed(x);
}

bool executor_stream_ready(struct executor *x) {
    if (!x->stream) return false;
    if (http_stream_backlog(x->stream) <= BACKLOG_BYTES_MAX) return true;
    http_stream_on_drained(x->stream, on_drained, x->all);
    return false;
}

struct message_writer *executor_event_begin(const struct executor *x, const char *type, struct executor_event *ret) {
    buf_init(&ret->record, EVENT_BYTES_MAX);
    message_begin(&ret->writer, &mesos__v1__executor__event__descriptor, x->encoding, &ret->record);
    message_open_type(&ret->writer, type);
    return &ret->writer;
}

/* An event that cannot be sent ends the stream. The next SUBSCRIBE shows what the executor has missed. */
void executor_event_send(struct executor *x, struct executor_event *event) {
    message_end_record(&event->writer);
    if (x->stream && (event->record.failed || http_stream_chunk(x->stream, event->record.data, event->record.len) != 0))
        executor_stream_close(x);
    buf_done(&event->record);
}

void executor_event_bare(struct executor *x, const char *type) {
    struct executor_event event;
    (void)executor_event_begin(x, type, &event);
    executor_event_send(x, &event);
}
