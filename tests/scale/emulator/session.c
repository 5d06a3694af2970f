/* SPDX-License-Identifier: Apache-2.0 */
#include "session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/http_client.h"
#include "net/net_stream.h"
#include "wire/protobuf.h"
#include "wire/recordio.h"

#define PATH       "/api/v1/scheduler"
#define PROTOBUF   "application/x-protobuf"
#define RETRY_MS   100 /* on average, between two masters that are asked */
#define SILENCE_MS 120000
#define BYTES_MAX  (256u << 20)

struct calls {               /* one connection; it frees itself */
    struct session *session; /* NULL: it is closing */
    struct net_stream stream;
    uv_connect_t connect;
    struct net_task flush;
    bool open;
    struct buf out, in;
};

struct session {
    Mesos__V1__FrameworkInfo *info;
    Mesos__V1__FrameworkID id;
    session_event on_event;
    void *ctx;
    size_t master; /* that is asked */
    uv_timer_t timer;
    struct http_client *stream;
    struct recordio_decoder records;
    char stream_id[48]; /* "": it is not subscribed */
    struct calls *calls;
};

struct session_counts session_counts;

/* ---- calls ---- */

static void calls_close(struct calls *c) {
    if (!c || !c->session) return;
    c->session->calls = NULL;
    c->session = NULL;
    net_task_cancel(&c->flush);
    net_stream_close(&c->stream);
}

static void calls_flush(struct net_task *task) {
    struct calls *c = QUEUE_ENTRY(task, struct calls, flush);
    if (c->session && c->open && !net_stream_sending(&c->stream)) net_stream_send(&c->stream, &c->out);
}

/* Returns the length of the first answer, or 0 if it is not whole. */
static size_t answer_take(const char *at, size_t len) {
    static const char key[] = "\r\nContent-Length: ";
    const char *end = memmem(at, len, "\r\n\r\n", 4);
    if (!end) return 0;
    const char *length = memmem(at, (size_t)(end - at), key, strlen(key));
    size_t whole = (size_t)(end + 4 - at) + (length ? strtoul(length + strlen(key), NULL, 10) : 0);
    if (whole > len) return 0;
    if (strncmp(at, "HTTP/1.1 202", 12) != 0) session_counts.refusals++;
    return whole;
}

static void on_received(struct net_stream *stream, const uint8_t *data, size_t len) {
    struct calls *c = QUEUE_ENTRY(stream, struct calls, stream);
    size_t done = 0;
    CHECK(buf_append(&c->in, data, len) == 0);
    for (size_t n; (n = answer_take((const char *)c->in.data + done, c->in.len - done));)
        done += n;
    buf_consume(&c->in, done);
}

static void on_ended(struct net_stream *stream, int status) {
    (void)status;
    calls_close(QUEUE_ENTRY(stream, struct calls, stream));
}

static void on_sent(struct net_stream *stream) {
    calls_flush(&QUEUE_ENTRY(stream, struct calls, stream)->flush);
}

static void on_closed(struct net_stream *stream) {
    struct calls *c = QUEUE_ENTRY(stream, struct calls, stream);
    buf_done(&c->out);
    buf_done(&c->in);
    free(c);
}

static void on_connected(uv_connect_t *connect, int status) {
    struct calls *c = QUEUE_ENTRY(connect, struct calls, connect);
    if (!c->session || status || net_stream_read(&c->stream, true)) {
        calls_close(c);
        return;
    }
    c->open = true;
    (void)uv_tcp_nodelay(&c->stream.tcp, 1); /* Like real frameworks, it waits for a leader that is far behind. */
    calls_flush(&c->flush);
}

static void calls_open(struct session *s) {
    static const struct net_stream_events events = {on_received, on_ended, on_sent, on_closed};
    struct sockaddr_storage to;
    struct calls *c = s->calls = must_alloc(sizeof *c);
    c->session = s;
    buf_init(&c->out, BYTES_MAX);
    buf_init(&c->in, BYTES_MAX);
    net_task_init(&c->flush, calls_flush);
    CHECK(address_to_sockaddr(&emulator.https[s->master], &to, NULL) == 0);
    CHECK(net_stream_init(&c->stream, emulator.net, &events) == 0);
    if (uv_tcp_connect(&c->connect, &c->stream.tcp, (const struct sockaddr *)&to, on_connected)) calls_close(c);
}

void session_call(struct session *s, Mesos__V1__Scheduler__Call *call) {
    if (*s->stream_id && !s->calls) calls_open(s);
    struct calls *c = s->calls;
    if (!c) return;
    call->framework_id = &s->id;
    call->has_type = 1;
    (void)buf_printf(&c->out,
                     "POST " PATH " HTTP/1.1\r\nHost: %s\r\nContent-Type: " PROTOBUF "\r\nMesos-Stream-Id: %s\r\n"
                     "Content-Length: %zu\r\n\r\n",
                     emulator.https[s->master].host, s->stream_id, protobuf_c_message_get_packed_size(&call->base));
    CHECK(protobuf_print(&call->base, &c->out) == 0);
    net_defer(emulator.net, &c->flush);
}

/* ---- the stream ---- */

static void subscribed_take(struct session *s, const char *id) {
    if (!s->id.value) s->id.value = must_copy(id);
    s->info->id = &s->id;
    (void)snprintf(s->stream_id, sizeof s->stream_id, "%s", http_client_header(s->stream, "Mesos-Stream-Id"));
    session_counts.subscribed++;
}

static void on_piece(void *ctx, const uint8_t *data, size_t len) {
    struct session *s = ctx;
    struct recordio_record record;
    struct err err = {0};
    int rc;
    while ((rc = recordio_decode(&s->records, &data, &len, &record, &err)) == 1) {
        struct arena arena;
        arena_init(&arena, BYTES_MAX);
        const Mesos__V1__Scheduler__Event *event =
            protobuf_load(&mesos__v1__scheduler__event__descriptor, record.data, record.len, &arena);
        if (!event) die(s->info->name, "an event is malformed");
        if (event->error) die(s->info->name, event->error->message);
        if (event->subscribed) subscribed_take(s, event->subscribed->framework_id->value);
        s->on_event(s->ctx, event, &arena);
        arena_done(&arena);
    }
    if (rc) die(s->info->name, err.text);
    http_client_resume(s->stream);
}

static void subscribe(uv_timer_t *timer);

static void on_stream_end(void *ctx, const struct http_client_answer *answer) {
    struct session *s = ctx;
    const char *location = answer->status == 307 ? http_client_header(s->stream, "Location") : NULL;
    char text[ADDRESS_TEXT_MAX];
    uint64_t wait_ms = rng_between(&emulator.rng, RETRY_MS / 2, RETRY_MS * 3 / 2);
    if (answer->status >= 400 && answer->status < 500) {
        (void)snprintf(text, sizeof text, "%.*s", (int)answer->body_len, (const char *)answer->body);
        die(s->info->name, text);
    }
    if (*s->stream_id) session_counts.subscribed--, session_counts.streams_lost++;
    *s->stream_id = '\0';
    calls_close(s->calls);
    recordio_decoder_done(&s->records);
    s->master = (s->master + 1) % emulator.master_count;
    for (size_t i = 0; location && i < emulator.master_count; i++)
        if (strstr(location, address_format(&emulator.https[i], text))) s->master = i, wait_ms = 0;
    CHECK(uv_timer_start(&s->timer, subscribe, wait_ms, 0) == 0);
}

static void subscribe(uv_timer_t *timer) {
    static const struct http_field fields[] = {{"Content-Type", PROTOBUF}, {"Accept", PROTOBUF}};
    struct session *s = timer->data;
    Mesos__V1__Scheduler__Call call = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Subscribe body = MESOS__V1__SCHEDULER__CALL__SUBSCRIBE__INIT;
    char address[ADDRESS_TEXT_MAX];
    struct buf packed;
    body.framework_info = s->info;
    call.framework_id = s->info->id;
    call.has_type = 1;
    call.type = CALL(SUBSCRIBE);
    call.subscribe = &body;
    buf_init(&packed, 65536);
    CHECK(protobuf_print(&call.base, &packed) == 0);
    const struct http_client_request request = {.address = address_format(&emulator.https[s->master], address),
                                                .method = "POST",
                                                .target = PATH,
                                                .fields = fields,
                                                .field_n = sizeof fields / sizeof *fields,
                                                .body = packed.data,
                                                .body_len = packed.len,
                                                .timeout_ms = SILENCE_MS,
                                                .answer_bytes_max = BYTES_MAX,
                                                .piece = on_piece};
    recordio_decoder_init(&s->records, BYTES_MAX);
    CHECK((s->stream = http_client_start(emulator.net, &request, on_stream_end, s)));
    buf_done(&packed);
}

struct session *session_open(Mesos__V1__FrameworkInfo *info, session_event on_event, void *ctx) {
    struct session *s = must_alloc(sizeof *s);
    *s = (struct session){.info = info, .id = MESOS__V1__FRAMEWORK_ID__INIT, .on_event = on_event, .ctx = ctx};
    CHECK(uv_timer_init(&emulator.loop, &s->timer) == 0);
    s->timer.data = s;
    CHECK(uv_timer_start(&s->timer, subscribe, 0, 0) == 0);
    return s;
}
