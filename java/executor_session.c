/* SPDX-License-Identifier: Apache-2.0 */
#include "executor_session.h"

#include <stdlib.h>
#include <sys/random.h>

#include "base/clock.h"
#include "exchange.h"
#include "messages.h"
#include "note.h"

#define ANSWER_MS          30000
#define REPEATED_BYTES_MAX (1u << 20) /* The agent refuses a larger update, perhaps by closing the connection. */
#define RETRY_MS           250
#define RECOVERY_MS        900000 /* The executor shuts down after this long without an agent. */

/* Types and field numbers of mesos.v1.executor.Call. */
enum { TYPE_SUBSCRIBE = 1, TYPE_UPDATE = 2, TYPE_MESSAGE = 3 };
enum {
    FIELD_EXECUTOR = 1,
    FIELD_FRAMEWORK = 2,
    FIELD_TYPE = 3,
    FIELD_SUBSCRIBE = 4,
    FIELD_UPDATE = 5,
    FIELD_MESSAGE = 6
};
enum { FIELD_DATA = 2, STATUS_TIME = 6 };

struct executor_session {
    struct driver *driver;
    executor_listener listener;
    void *ctx;
    struct address agent;
    struct endpoint endpoint;
    struct exchange stream;
    struct buf ids;   /* the fields that every call has */
    struct buf tasks; /* the body of the next SUBSCRIBE: tasks without an acknowledged update */
    struct call_queue calls;
    bool subscribed;
    uint64_t away_since_ms, subscribe_due_ms, send_due_ms;
};

static struct buf call_finish(struct buf body, uint32_t field, uint64_t type) {
    pb_wrap(&body, 0, field);
    pb_put_number(&body, FIELD_TYPE, type);
    return body;
}

struct buf executor_call_update(struct span status) {
    struct buf body = message_new();
    uint8_t uuid[16] = {0};
    if (getrandom(uuid, sizeof uuid, 0) != (ssize_t)sizeof uuid) body.failed = true;
    uuid[6] = (uuid[6] & 0x0f) | 0x40; /* version 4 of RFC 4122 */
    uuid[8] = (uuid[8] & 0x3f) | 0x80;
    pb_copy(&body, status, PB_BIT(STATUS_UUID) | PB_BIT(STATUS_TIME));
    pb_put(&body, STATUS_UUID, (struct span){uuid, sizeof uuid});
    pb_put_double(&body, STATUS_TIME, (double)clock_wall_ms() / 1000);
    pb_wrap(&body, 0, ONLY_FIELD);
    return call_finish(body, FIELD_UPDATE, TYPE_UPDATE);
}

struct buf executor_call_message(struct span data) {
    struct buf body = message_new();
    pb_put(&body, FIELD_DATA, data);
    return call_finish(body, FIELD_MESSAGE, TYPE_MESSAGE);
}

/* ---- calls ---- */

static int post(struct executor_session *s, struct exchange *x, const struct buf *call, struct err *err) {
    uint64_t deadline_ms = clock_mono_ms() + ANSWER_MS;
    struct buf body = message_new();
    (void)buf_append(&body, s->ids.data, s->ids.len);
    (void)buf_append(&body, call->data, call->len);
    int rc = exchange_open(x, &s->agent, deadline_ms, err);
    if (rc == 0) rc = exchange_send(x, NULL, span_of_buf(&body), deadline_ms, err);
    buf_done(&body);
    return rc;
}

/* If the outcome is not known, an update is sent again, because the agent knows its uuid. A message is dropped. */
static void call_send(struct executor_session *s) {
    const struct buf *call = &s->calls.first->bytes;
    struct exchange x;
    struct err err = {0};
    exchange_init(&x, &s->endpoint);
    int status = post(s, &x, call, &err);
    if (status == 0) status = exchange_finish(&x, clock_mono_ms() + ANSWER_MS, &err);
    if (status > 0) (void)exchange_describe(&x, &err);
    exchange_close(&x);
    bool repeatable = pb_number(span_of_buf(call), FIELD_TYPE) == TYPE_UPDATE && call->len <= REPEATED_BYTES_MAX;
    if (status == 503 || (status < 0 && repeatable)) {
        s->send_due_ms = clock_mono_ms() + RETRY_MS;
        return;
    }
    if (status != 202) note("The agent did not take a call of the executor: %s", err.text);
    struct buf done = call_queue_pop(&s->calls);
    buf_done(&done);
}

/* ---- events ---- */

/* The driver is aborted only after the last callback, so that it still takes the updates which that sends. */
static void tell(struct executor_session *s, enum executor_event type, struct span body) {
    if (!driver_callback_begin(s->driver, false)) return;
    s->listener(s->ctx, type, body);
    driver_callback_end(s->driver);
    if (type == EXECUTOR_SHUTDOWN || type == EXECUTOR_ERROR) driver_abort(s->driver);
}

static void fail(struct executor_session *s, const char *text) {
    struct buf body = message_new();
    note("%s", text);
    pb_put(&body, ONLY_FIELD, span_of_text(text));
    tell(s, EXECUTOR_ERROR, span_of_buf(&body));
    buf_done(&body);
}

/* Only the required fields are kept, so that the SUBSCRIBE stays small. */
static void task_remember(struct executor_session *s, struct span task) {
    size_t start = s->tasks.len;
    pb_put(&s->tasks, TASK_NAME, span_of_text(""));
    pb_put(&s->tasks, TASK_ID, pb_get(task, TASK_ID));
    pb_put(&s->tasks, TASK_AGENT, pb_get(task, TASK_AGENT));
    pb_wrap(&s->tasks, start, ONLY_FIELD);
}

static void task_forget(struct executor_session *s, struct span id) {
    struct buf others = message_new();
    for (struct span rest = span_of_buf(&s->tasks), task; pb_next(&rest, ONLY_FIELD, &task);)
        if (!span_equal(pb_get(task, TASK_ID), id)) pb_put(&others, ONLY_FIELD, task);
    buf_done(&s->tasks);
    s->tasks = others;
}

static void event_take(struct executor_session *s, struct span event) {
    static const uint32_t body_fields[EXECUTOR_SHUTDOWN + 1] = {
        [EXECUTOR_SUBSCRIBED] = 2, [EXECUTOR_ACKNOWLEDGED] = 3, [EXECUTOR_LAUNCH] = 4,
        [EXECUTOR_KILL] = 5,       [EXECUTOR_MESSAGE] = 6,      [EXECUTOR_ERROR] = 7};
    uint64_t type = event_type_of(event);
    if (type == EXECUTOR_LAUNCH_GROUP)
        fail(s, "MesosExecutorDriver cannot run a task group: launch the tasks one by one");
    if (type < EXECUTOR_SUBSCRIBED || type > EXECUTOR_SHUTDOWN) return;
    struct span body = pb_get(event, body_fields[type]);
    if (type == EXECUTOR_SUBSCRIBED) s->subscribed = true;
    if (type == EXECUTOR_LAUNCH) task_remember(s, pb_get(body, ONLY_FIELD));
    if (type == EXECUTOR_ACKNOWLEDGED)
        task_forget(s, pb_get(body, ONLY_FIELD));
    else
        tell(s, (enum executor_event)type, body);
}

static void stream_lost(struct executor_session *s, const char *why) {
    exchange_close(&s->stream);
    s->subscribe_due_ms = clock_mono_ms() + RETRY_MS;
    if (!s->subscribed) return;
    note("The executor has lost its agent, and subscribes again: %s", why);
    s->subscribed = false;
    s->away_since_ms = clock_mono_ms();
    tell(s, EXECUTOR_DISCONNECTED, (struct span){0});
}

static void stream_open(struct executor_session *s) {
    struct buf call = message_new();
    struct err err = {0};
    (void)buf_append(&call, s->tasks.data, s->tasks.len);
    call = call_finish(call, FIELD_SUBSCRIBE, TYPE_SUBSCRIBE);
    s->subscribe_due_ms = clock_mono_ms() + ANSWER_MS;
    if (post(s, &s->stream, &call, &err) != 0) stream_lost(s, err.text);
    buf_done(&call);
}

/* Returns whether there was an event. */
static bool stream_read(struct executor_session *s) {
    struct span event;
    struct err err = {0};
    int rc = s->stream.channel.poll.fd < 0 ? ERR_TIMEOUT : exchange_next_record(&s->stream, &event, &err);
    if (rc == 0)
        event_take(s, event);
    else if (rc != ERR_TIMEOUT)
        stream_lost(s, err.text);
    return rc == 0;
}

/* ---- the session ---- */

/* Returns false when the session is over. */
static bool step(struct executor_session *s) {
    struct driver_mail mail = driver_mail_take(s->driver);
    uint64_t now = clock_mono_ms();
    while (mail.calls.first)
        call_queue_push(&s->calls, call_queue_pop(&mail.calls));
    if (mail.calls.overflowed || s->calls.overflowed) {
        fail(s, "More than 128 MiB of the executor's calls wait for the agent");
        return false;
    }
    if (!s->subscribed && now - s->away_since_ms > RECOVERY_MS) {
        tell(s, EXECUTOR_SHUTDOWN, (struct span){0});
        return false;
    }
    if (!s->calls.first && mail.status != DRIVER_RUNNING) return false;
    if (!s->calls.first) driver_mail_done(s->driver);
    if (!s->subscribed && now >= s->subscribe_due_ms) stream_open(s);
    bool sends = s->subscribed && s->calls.first && now >= s->send_due_ms;
    if (sends) call_send(s);
    if (stream_read(s) || sends) return true;
    struct pollfd fds[] = {{.fd = driver_mail_fd(s->driver), .events = POLLIN}, s->stream.channel.poll};
    (void)poll_until(fds, 2, s->subscribed && !s->calls.first ? UINT64_MAX : now + RETRY_MS);
    return true;
}

static void id_put(struct buf *out, uint32_t field, const char *id) {
    size_t start = out->len;
    pb_put(out, ONLY_FIELD, span_of_text(id));
    pb_wrap(out, start, field);
}

static int configure(struct executor_session *s, struct err *err) {
    const char *agent = getenv("MESOS_AGENT_ENDPOINT"), *token = getenv("MESOS_EXECUTOR_AUTHENTICATION_TOKEN");
    const char *framework = getenv("MESOS_FRAMEWORK_ID"), *executor = getenv("MESOS_EXECUTOR_ID");
    endpoint_init_plain(&s->endpoint, "/api/v1/executor");
    if (!agent || !framework || !executor)
        return err_set(err, ERR_INVALID,
                       "MESOS_AGENT_ENDPOINT, MESOS_FRAMEWORK_ID or MESOS_EXECUTOR_ID is not set: let an agent start "
                       "this executor");
    if (token) (void)buf_printf(&s->endpoint.headers, "Authorization: Bearer %s\r\n", token);
    id_put(&s->ids, FIELD_EXECUTOR, executor);
    id_put(&s->ids, FIELD_FRAMEWORK, framework);
    return address_parse(agent, 0, 0, &s->agent, err);
}

void executor_session_run(struct driver *driver, executor_listener listener, void *ctx) {
    struct executor_session s = {.driver = driver,
                                 .listener = listener,
                                 .ctx = ctx,
                                 .ids = message_new(),
                                 .tasks = message_new(),
                                 .away_since_ms = clock_mono_ms()};
    struct err err = {0};
    exchange_init(&s.stream, &s.endpoint);
    bool goes_on = configure(&s, &err) == 0;
    if (!goes_on) fail(&s, err.text);
    while (goes_on)
        goes_on = step(&s);
    exchange_close(&s.stream);
    endpoint_done(&s.endpoint);
    call_queue_clear(&s.calls);
    buf_done(&s.ids);
    buf_done(&s.tasks);
}
