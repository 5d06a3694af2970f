/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/frameworks/sessions_private.h"
#include "wire/json.h"
#include "wire/protobuf.h"
#include "wire/recordio.h"

#define STREAM_FRAMING 16u /* bytes of a chunk besides its record */

static int encode_event(const Mesos__V1__Scheduler__Event *event, enum encoding encoding, struct buf *message,
                        struct buf *record) {
    buf_clear(message);
    buf_clear(record);
    int rc = encoding == ENCODING_JSON ? json_print(&event->base, 0, message) : protobuf_print(&event->base, message);
    return rc ? rc : recordio_append(record, message->data, message->len);
}

/* Encodes an event into s->record. */
static int session_encode(struct session *session, const Mesos__V1__Scheduler__Event *event) {
    struct sessions *s = session->owner;
    int rc = encode_event(event, session->encoding, &s->message, &s->record);
    if (rc)
        log_event(LOG_ERROR, "event_not_sent", "framework=%" PRIu32 " type=%d why=%s", session->framework,
                  (int)event->type, err_text(rc));
    return rc;
}

/* Returns how many bytes may wait for one reader. All streams share that memory, so with many streams it is less. */
static size_t backlog_max(const struct sessions *s) {
    size_t bytes = s->lead->stream_bytes, most = SESSIONS_BACKLOG_MAX;
    if (bytes && bytes / (s->count + 1) < most) most = bytes / (s->count + 1);
    return most < SESSIONS_BACKLOG_LEAST ? SESSIONS_BACKLOG_LEAST : most;
}

/* Sends s->record as one chunk. ERR_BUSY: too many bytes wait for the reader. */
static int session_write(struct session *session, bool heartbeat) {
    struct sessions *s = session->owner;
    if (!http_stream_has_room(session->x, s->record.len + STREAM_FRAMING, backlog_max(s))) {
        session->full = true;
        http_stream_on_drained(session->x, session_on_drained, session);
        return ERR_BUSY;
    }
    (void)http_stream_chunk(session->x, s->record.data, s->record.len); /* if the peer has gone, `closed` is called */
    s->events_sent++;
    if (heartbeat) {
        session->last_beat_ms = clock_mono_ms();
        session->last_event_ms = 0;
    } else {
        session->last_event_ms = clock_mono_ms();
    }
    return 0;
}

int session_send(struct session *session, const Mesos__V1__Scheduler__Event *event) {
    if (session->full) return ERR_BUSY;
    int rc = session_encode(session, event);
    return rc ? rc : session_write(session, event->type == EVENT(HEARTBEAT));
}

void session_send_heartbeat(struct session *session) {
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    event.has_type = 1;
    event.type = EVENT(HEARTBEAT);
    (void)session_send(session, &event); /* a full stream has other signs of life */
}

int session_send_status(struct session *session, Mesos__V1__TaskStatus *status) {
    Mesos__V1__Scheduler__Event__Update update = MESOS__V1__SCHEDULER__EVENT__UPDATE__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    if (!status) return ERR_LIMIT;
    update.status = status;
    event.has_type = 1;
    event.type = EVENT(UPDATE);
    event.update = &update;
    return session_send(session, &event);
}

int session_send_operation_status(struct session *session, Mesos__V1__OperationStatus *status) {
    Mesos__V1__Scheduler__Event__UpdateOperationStatus update =
        MESOS__V1__SCHEDULER__EVENT__UPDATE_OPERATION_STATUS__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    if (!status) return ERR_LIMIT;
    update.status = status;
    event.has_type = 1;
    event.type = EVENT(UPDATE_OPERATION_STATUS);
    event.update_operation_status = &update;
    return session_send(session, &event);
}

int session_send_operation(struct session *session, const struct note *note) {
    Mesos__V1__OperationID id = MESOS__V1__OPERATION_ID__INIT;
    Mesos__V1__AgentID agent = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__OperationStatus status = MESOS__V1__OPERATION_STATUS__INIT;
    id.value = (char *)note->task_id;
    agent.value = (char *)note->agent_id;
    status.operation_id = &id;
    status.agent_id = note->agent_id ? &agent : NULL;
    status.state = (Mesos__V1__OperationState)note->state;
    status.message = (char *)note->message;
    return session_send_operation_status(session, &status);
}

int session_send_rescind(struct session *session, uint64_t number) {
    char id[128], master[96];
    leader_master_id(session->owner->lead, master, sizeof master);
    (void)snprintf(id, sizeof id, "%s-O%" PRIu64, master, number);
    Mesos__V1__OfferID offer_id = MESOS__V1__OFFER_ID__INIT;
    Mesos__V1__Scheduler__Event__Rescind rescind = MESOS__V1__SCHEDULER__EVENT__RESCIND__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    offer_id.value = id;
    rescind.offer_id = &offer_id;
    event.has_type = 1;
    event.type = EVENT(RESCIND);
    event.rescind = &rescind;
    return session_send(session, &event);
}

int session_send_message(struct session *session, const struct task *executor, ProtobufCBinaryData data) {
    Mesos__V1__AgentID agent = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__ExecutorID id = MESOS__V1__EXECUTOR_ID__INIT;
    Mesos__V1__Scheduler__Event__Message message = MESOS__V1__SCHEDULER__EVENT__MESSAGE__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    agent.value = state_agent(session->owner->lead->state, executor->agent)->id;
    id.value = executor->name;
    message.agent_id = &agent;
    message.executor_id = &id;
    message.data = data;
    event.has_type = 1;
    event.type = EVENT(MESSAGE);
    event.message = &message;
    return session_send(session, &event);
}

int session_send_failure(struct session *session, const struct note *note) {
    const struct agent *record = state_agent(session->owner->lead->state, (uint32_t)note->number);
    Mesos__V1__ExecutorID executor = MESOS__V1__EXECUTOR_ID__INIT;
    Mesos__V1__AgentID id = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__Scheduler__Event__Failure failure = MESOS__V1__SCHEDULER__EVENT__FAILURE__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    if (!record) return 0; /* it was forgotten while the note waited */
    id.value = record->id;
    failure.agent_id = &id;
    executor.value = (char *)note->task_id;
    failure.executor_id = note->task_id ? &executor : NULL;
    failure.has_status = note->task_id != NULL;
    failure.status = note->reason;
    event.has_type = 1;
    event.type = EVENT(FAILURE);
    event.failure = &failure;
    return session_send(session, &event);
}

int session_send_offers(struct session *session, struct offer *const *offers, size_t count) {
    struct sessions *s = session->owner;
    if (session->full) return ERR_BUSY;
    struct arena arena;
    arena_init(&arena, SESSION_ARENA_MAX);
    Mesos__V1__Scheduler__Event__Offers body = MESOS__V1__SCHEDULER__EVENT__OFFERS__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    body.offers = arena_alloc(&arena, count * sizeof *body.offers);
    int rc = body.offers ? 0 : ERR_LIMIT;
    while (rc == 0 && body.n_offers < count) {
        Mesos__V1__Offer *offer = event_offer(s->lead, offers[body.n_offers], &arena);
        if (offer)
            body.offers[body.n_offers++] = offer;
        else
            rc = ERR_LIMIT;
    }
    event.has_type = 1;
    event.type = EVENT(OFFERS);
    event.offers = &body;
    if (rc == 0) rc = session_encode(session, &event);
    if (rc == 0 && count > 1 && s->record.len > SESSIONS_BACKLOG_MAX) rc = ERR_LIMIT; /* in parts it fits */
    if (rc == 0) rc = session_write(session, false);
    arena_done(&arena);
    return rc;
}

void session_send_greeting(struct session *session, const struct framework *f) {
    struct arena arena;
    arena_init(&arena, SESSION_ARENA_MAX);
    Mesos__V1__Scheduler__Event__Subscribed subscribed = MESOS__V1__SCHEDULER__EVENT__SUBSCRIBED__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    subscribed.framework_id = event_framework_id(f->id, &arena);
    subscribed.has_heartbeat_interval_seconds = 1;
    subscribed.heartbeat_interval_seconds = SESSIONS_HEARTBEAT_MS / 1000.0;
    subscribed.master_info = event_master_info(session->owner->lead, &arena);
    event.has_type = 1;
    event.type = EVENT(SUBSCRIBED);
    event.subscribed = &subscribed;
    if (subscribed.framework_id && subscribed.master_info) (void)session_send(session, &event);
    arena_done(&arena);
}

void stream_error(struct http_exchange *x, enum encoding encoding, struct buf *message, struct buf *record,
                  const char *why) {
    Mesos__V1__Scheduler__Event__Error error = MESOS__V1__SCHEDULER__EVENT__ERROR__INIT;
    Mesos__V1__Scheduler__Event event = MESOS__V1__SCHEDULER__EVENT__INIT;
    error.message = (char *)why;
    event.has_type = 1;
    event.type = EVENT(ERROR);
    event.error = &error;
    if (encode_event(&event, encoding, message, record) == 0) (void)http_stream_chunk(x, record->data, record->len);
}

void stream_begin(struct http_exchange *x, enum encoding encoding, const char *stream_id, const char *masters) {
    const struct http_field fields[] = {
        {"Content-Type", encoding_content_type(encoding)},
        {"Mesos-Stream-Id", stream_id},
        {"Cache-Control", "no-cache"},
        {"Conclave-Masters", masters}, /* left out if NULL */
    };
    http_stream_begin(x, 200, fields, sizeof fields / sizeof fields[0] - !masters);
}
